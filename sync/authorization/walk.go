package authorization

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/rules"
)

// A result says how far a cluster, or the rules, are authorised.
type result struct {
	// reached has the authorised versions, oldest first. It is never empty.
	reached []point
	// refusal is set unless the last is that of the head.
	refusal refusal
	// entry is the one to save.
	entry Entry
}

func (r result) newest() point { return r.reached[len(r.reached)-1] }

// A refusal is why a commit is not authorised: it lacks approvals, or err keeps that from being known.
type refusal struct {
	commit  string
	missing string
	err     error
}

func (r refusal) isSet() bool { return r.commit != "" }

func (r refusal) describeWait() condition.Condition {
	return condition.Of(condition.ApprovalsUnchecked, "commit", printable.ShortHash(r.commit), "why", r.err)
}

// accept returns the result for a head that is authorised.
func (p *Pass) accept(entry Entry, reached ...point) result {
	used := entry.Used[max(0, len(entry.Used)-maxUsed):]
	return result{reached: reached, entry: Entry{Commit: p.head, Identity: reached[len(reached)-1].identity(), Used: used}}
}

// A walk goes through the versions of one cluster, or of the rules.
type walk struct {
	*Pass
	key    string
	points []point
	// reached has the indexes of the authorised points.
	reached []int
	entry   Entry
	// credits are the differences that have passed since the last authorised point, oldest first.
	credits []credit
	// lastMade has, by the digest of an edit, the index of the last point that makes it.
	lastMade map[string]int
}

// A credit is a merge that has passed by itself, behind one that did not. Say Ann's approved upgrade is merged just after Eve's push.
// Once that push is reverted, all that is left is the upgrade, and it must not need its approvals again.
type credit struct {
	// to is the index of the point at which it ends.
	to    int
	edits []manifest.Edit
	// subjects are what was approved, and pulls where.
	subjects []rules.Subject
	pulls    []int
}

// redeem returns the pull requests of the credits, if they add up to the difference between two versions, and cover its risks. What was
// free may have been reverted since. What was approved must be there in full.
func (w *walk) redeem(before, after Version, subjects []rules.Subject) (pulls []int, isCovered bool) {
	net := ListEdits(before, after)
	isKept := func(edit manifest.Edit) bool {
		return slices.ContainsFunc(net, func(other manifest.Edit) bool {
			common := min(len(edit.Path), len(other.Path))
			return slices.Equal(edit.Path[:common], other.Path[:common])
		})
	}

	var replayed any = before.fields()
	for _, earned := range w.credits {
		for _, edit := range earned.edits {
			if len(earned.pulls) > 0 || isKept(edit) {
				replayed = edit.Apply(replayed)
			}
		}
		subjects = lists.Subtract(subjects, earned.subjects)
		pulls = append(pulls, earned.pulls...)
	}

	remaining := manifest.Edit{Old: replayed, New: after.fields()}.Leaves(manifest.Fields)
	return pulls, len(subjects) == 0 && len(remaining) == 0
}

// walk returns the last authorised version on the way to wanted. A version is authorised if the difference from an authorised one
// needs nothing, or had its approvals. That one is usually the one before. It is an earlier one after a revert of what was held, and after a rebase,
// whose commits were approved together.
func (p *Pass) walk(ctx context.Context, key string, authorized point, wanted Version, paths []string) result {
	w := walk{Pass: p, key: key, reached: []int{0}, entry: p.entryOf(key)}
	w.entry.Used = slices.Clone(w.entry.Used)
	if !authorized.isLost && len(ListEdits(authorized.Version, wanted)) == 0 && !p.hasCommitsFor(paths, authorized.commit) {
		authorized.Version = wanted
		return p.accept(w.entry, authorized)
	}

	var why refusal
	w.points, why.err = p.listPoints(key, authorized, wanted, paths)
	if why.err != nil {
		why.commit = p.head
		return result{reached: []point{authorized}, refusal: why, entry: w.entry}
	}

	w.lastMade = map[string]int{}
	for to := 1; to < len(w.points); to++ {
		for _, edit := range ListEdits(w.points[to-1].Version, w.points[to].Version) {
			w.lastMade[manifest.Digest(edit)] = to
		}
	}

	for to := 1; to < len(w.points); to++ {
		watchdog.Heartbeat(ctx)
		switch latest := w.reach(ctx, to); {
		case !latest.isSet():
			why = refusal{}
		case !why.isSet() || latest.err != nil:
			why = latest
		}
	}

	judged := result{refusal: why, entry: w.entry}
	for _, i := range w.reached {
		judged.reached = append(judged.reached, w.points[i])
	}
	if !why.isSet() {
		return p.accept(w.entry, judged.reached...)
	}

	if why.err == nil && judged.entry.HeldSince.IsZero() {
		judged.entry.HeldSince = time.Now().UTC().Truncate(time.Second)
	}
	return judged
}

// reach authorises a point, or returns why the difference from the newest authorised one does not pass.
func (w *walk) reach(ctx context.Context, to int) (why refusal) {
	for _, from := range slices.Backward(w.listStarts()) {
		judged := w.judge(ctx, from, to)
		if judged.isSet() {
			if !why.isSet() || judged.err != nil {
				why = judged.refusal
			}
			continue
		}

		// The entry does not follow a version that was free. It may be the first commit of a rebase, whose pull request the Git host
		// only names at a later poll.
		if len(judged.pulls) > 0 || w.key == RulesKey {
			w.entry = Entry{Commit: w.points[to].commit, Identity: w.points[to].identity(), Used: append(w.entry.Used, judged.pulls...)}
		}
		w.reached = append(w.reached, to)
		w.credits = nil
		return refusal{}
	}

	why.err = cmp.Or(why.err, w.takeBackRebase(ctx, to))

	// A rebase adds several commits, which pass only together.
	for from := to - 1; from > w.reached[len(w.reached)-1] && to-from <= maxRebased; from-- {
		alone := w.judge(ctx, from, to)
		why.err = cmp.Or(why.err, alone.err)
		if !alone.isSet() {
			w.credits = append(slices.DeleteFunc(w.credits, func(earned credit) bool { return earned.to > from }), alone.credit)
			break
		}
	}
	return why
}

// listStarts returns the authorised points at which a merge may have begun. None begins before a merge that had its approvals.
func (w *walk) listStarts() []int {
	approved := slices.IndexFunc(w.reached, func(i int) bool { return w.points[i].commit == w.entry.Commit })
	return w.reached[max(0, approved, len(w.reached)-maxRebased):]
}

// newQuery describes the difference between two points, apart from its needs.
func (w *walk) newQuery(from, to int) Query {
	after := w.points[to]
	edits := ListEdits(w.points[from].Version, after.Version)

	// Say a push opens SSH, is reverted together with a new tag, and another push opens it again. The pull request that releases the
	// second has shown the same difference as the first. If the first used that approval up, the cluster would stay held.
	isMadeAgain := len(edits) > 0 && lists.Every(edits, func(edit manifest.Edit) bool { return w.lastMade[manifest.Digest(edit)] > to })
	returns := slices.ContainsFunc(w.points[to+1:], func(later point) bool { return later.identity() == after.identity() })

	query := Query{
		Key:     w.key,
		Digest:  manifest.Digest(edits...),
		Head:    w.head,
		Commits: after.merges,
		Recurs:  isMadeAgain || returns,
		Used:    w.entry.Used,
	}
	if from < w.reached[len(w.reached)-1] {
		query.FirstCommits = w.points[from+1].merges
	}
	return query
}

// takeBackRebase makes the first commits of a rebase fail with its last. Say a pull request raises maxSize, and then opens SSH. If the
// first commit stayed authorised, the revert of the pull request would lower maxSize, and be held too.
func (w *walk) takeBackRebase(ctx context.Context, to int) error {
	starts := w.listStarts()
	for _, from := range slices.Backward(starts[:len(starts)-1]) {
		isOne, err := w.check.cfg.Reviews.IsOneMerge(ctx, w.newQuery(from, to))
		if isOne {
			w.reached = w.reached[:slices.Index(w.reached, from)+1]
		}
		if isOne || err != nil {
			return err
		}
	}
	return nil
}

// A verdict is the result for one difference. It has passed unless its refusal is set.
type verdict struct {
	refusal
	credit
}

// judge decides on the difference between two points.
func (w *walk) judge(ctx context.Context, from, to int) verdict {
	before, after := w.points[from], w.points[to]
	refused := func(missing string, err error) verdict {
		return verdict{refusal: refusal{commit: after.commit, missing: missing, err: err}}
	}

	edits := ListEdits(before.Version, after.Version)
	query := w.newQuery(from, to)

	var err error
	query.Needs, query.MayNeed, err = w.listNeeds(ctx, before, after, len(edits) > 0)
	switch {
	case errors.Is(err, ErrUnrenderable):
		return refused(err.Error(), nil)
	case err != nil:
		return refused("", err)
	}

	passed := verdict{credit: credit{to: to, edits: edits}}
	for _, need := range slices.Concat(query.Needs, query.MayNeed) {
		passed.subjects = append(passed.subjects, need.Subject)
	}

	// Say an approved merge closes SSH, and a push opens it again before the next poll. Together they change nothing, and need nothing.
	newest := w.reached[len(w.reached)-1]
	if len(passed.subjects) == 0 && from < newest {
		if isOne, err := w.check.cfg.Reviews.IsOneMerge(ctx, query); !isOne {
			return refused("it takes back an authorised change", err)
		}
	}
	if len(passed.subjects) == 0 {
		return passed
	}
	if pulls, isCovered := w.redeem(before.Version, after.Version, passed.subjects); isCovered && from == newest {
		passed.pulls = pulls
		return passed
	}

	approval, err := w.check.cfg.Reviews.FindApproval(ctx, query)
	if err != nil || approval.Missing != "" {
		return refused(approval.Missing, err)
	}
	passed.pulls = []int{approval.Number}
	return passed
}

// listNeeds returns [Query.Needs] and [Query.MayNeed], by the rules that were authorised when the difference was completed.
func (w *walk) listNeeds(ctx context.Context, before, after point, differs bool) (needs, mayNeed rules.Needs, _ error) {
	if !differs {
		return nil, nil, nil
	}
	if w.key == RulesKey {
		// Rules that are not authorised themselves would let their own successor pass.
		current := w.points[w.reached[len(w.reached)-1]]
		return current.parseRules().RequiredApprovals(rules.Proposal{ChangesRules: true}), nil, nil
	}

	book := rulesAt(w.check.cfg.History, w.book.reached, cmp.Or(after.parent, after.commit))
	require := func(change rules.ClusterChange) rules.Needs {
		change.Cluster, change.Path = w.key, after.Cluster.File
		proposal := rules.Proposal{Changes: []rules.ClusterChange{change}}
		if before.Cluster.Name != "" {
			proposal.Manifests = map[string]string{w.key: before.Cluster.File}
		}
		return book.RequiredApprovals(proposal)
	}

	// kops need not run where no risk needs an approval, or for a pause.
	atMost := require(rules.ClusterChange{Risks: diff.Risks()[1:]})
	onlyPauses := before.Cluster.SpecDigest == after.Cluster.SpecDigest && before.Cluster.File == after.Cluster.File &&
		len(lists.Subtract(after.Cluster.Policy.Confirm, before.Cluster.Policy.Confirm)) == 0
	if len(atMost) == 0 || onlyPauses {
		return nil, nil, nil
	}

	var base *desired.Cluster
	if before.Cluster.Name != "" {
		base = &before.Cluster
	}
	assessed, err := w.check.cfg.Reviews.Assess(ctx, base, after.Cluster)
	if err != nil {
		return nil, nil, err
	}

	if assessed.DependsOnAWS || before.isLost {
		mayNeed = atMost
	}
	return require(assessed.ClusterChange), mayNeed, nil
}
