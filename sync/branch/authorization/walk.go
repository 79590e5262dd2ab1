package authorization

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/rules"
)

// A result says how far a cluster, or the rules, are authorized.
type result struct {
	// reached has the authorized versions, oldest first. It is never empty.
	reached []versionAt
	// settled is the one among them to store, or zero. Free commits before a refused one are not settled: they may be the first of a
	// rebase, whose pull request the Git host only names at a later poll.
	settled versionAt
	// refusal is set unless the last is that of the head.
	refusal refusal
	// pulls are the pull requests whose approvals have counted.
	pulls []approvedMerge
	// waiting are the merges that have passed by themselves, behind one that has not.
	waiting []passedMerge
}

func (r result) newest() versionAt { return r.reached[len(r.reached)-1] }

// hasApprovals reports whether any of the rules that a result has reached asks for approvals.
func (r result) hasApprovals() bool {
	return slices.ContainsFunc(r.reached, func(at versionAt) bool { return at.parseRules().HasApprovals() })
}

// hasRules reports whether a result has reached any quorate.yaml.
func (r result) hasRules() bool {
	return slices.ContainsFunc(r.reached, func(at versionAt) bool { return at.Rules != "" })
}

// A refusal is why a commit is not authorized: it lacks approvals, or err keeps that from being known.
type refusal struct {
	commit  string
	missing string
	err     error
}

func (r refusal) isSet() bool { return r.commit != "" }

func (r refusal) describeWait() condition.Condition {
	return condition.Of(condition.ApprovalsUnchecked, "commit", printable.ShortHash(r.commit), "why", awscall.Explain(r.err))
}

// A passedMerge is a difference that needed nothing, or had its approvals.
type passedMerge struct {
	edits []manifest.Edit
	// subjects are what was approved, and approved says where. Both are empty if it was free.
	subjects []rules.Subject
	approved []approvedMerge
	// grown are the groups whose maxSize it raises.
	grown []string
}

// accept returns the result for a head that is authorized.
func (p *Pass) accept(wanted Version) result {
	at := versionAt{Version: wanted, commit: p.head}
	return result{reached: []versionAt{at}, settled: at}
}

// A walk goes through the merges of one cluster, or of the rules.
type walk struct {
	*Pass
	key string
	// paths are those that the version is read from.
	paths []string
	// authorizedRules has those of the cluster, oldest first. It is empty for a walk of the rules themselves.
	authorizedRules []versionAt
	// used and usedHeads are the pull requests that have counted before. approved are verdicts of earlier passes.
	used      []int
	usedHeads []string
	approved  []approvedMerge

	result
	merges []merge
	// assessed has the risks that kops has found, by the identities of two versions.
	assessed map[[2]string]Assessment
}

// run returns the last authorized version on the way from start to wanted.
//
// A merge passes if it needs nothing, or if that very difference had its approvals. Behind one that fails, a version is authorized if
// its difference from the last authorized one passes, as after a revert or an approved release.
func (w *walk) run(ctx context.Context, start versionAt, wanted Version) result {
	w.result = result{reached: []versionAt{start}, settled: start}
	if !start.isUnknown && len(ListEdits(start.Version, wanted)) == 0 && !w.hasCommitsFor(w.paths, start.commit) {
		return w.accept(wanted)
	}

	// Most commits need no approval, and then the Git host is not asked.
	var err error
	w.merges, err = w.listChanges(start, wanted)
	if err == nil && !w.areFree(ctx, start) {
		w.merges, err = w.joinByPull(ctx, w.merges)
	}
	if err != nil {
		w.refusal = refusal{commit: w.head, err: err}
		return w.result
	}

	var refused []refusedMerge
	for i, m := range w.merges {
		watchdog.Heartbeat(ctx)
		waited := len(w.waiting)
		passed, why := w.judgeNext(ctx, m, w.merges[i+1:])
		if why.isSet() {
			refused = append(refused, refusedMerge{merge: m, why: why, passesAlone: len(w.waiting) > waited})
			continue
		}

		counted := len(w.pulls)
		for _, part := range append(w.waiting, passed) {
			w.pulls = append(w.pulls, lists.Subtract(part.approved, w.pulls)...)
		}
		w.reached = append(w.reached, versionAt{Version: m.after, commit: m.commit, isMerged: len(m.sides) > 0})
		if len(w.pulls) > counted || w.key == RulesKey {
			w.settled = w.newest()
		}
		refused, w.waiting = nil, nil
	}

	if len(refused) > 0 {
		w.refusal = blame(refused, ListEdits(w.newest().Version, wanted))
		return w.result
	}
	w.reached[len(w.reached)-1].Version = wanted // it may differ in comments
	w.settled = versionAt{Version: wanted, commit: w.head}
	return w.result
}

// A refusedMerge is one after which the version is not authorized.
type refusedMerge struct {
	merge
	why refusal
	// passesAlone is set if it only waits for an earlier one.
	passesAlone bool
}

// blame returns the refusal to report: one that leaves the verdict open, or else that of the first merge which has not been reverted.
// held are the edits that are not authorized.
func blame(refused []refusedMerge, held []manifest.Edit) refusal {
	if i := slices.IndexFunc(refused, func(r refusedMerge) bool { return r.why.err != nil }); i >= 0 {
		return refused[i].why
	}

	for _, r := range refused {
		stands := slices.ContainsFunc(ListEdits(r.before, r.after), func(edit manifest.Edit) bool { return overlaps(edit, held) })
		if stands && !r.passesAlone {
			return r.why
		}
	}
	return refused[len(refused)-1].why
}

// overlaps reports whether one of the others is of the same field as an edit, of a part of it, or of its parent.
func overlaps(edit manifest.Edit, others []manifest.Edit) bool {
	return slices.ContainsFunc(others, func(other manifest.Edit) bool {
		common := min(len(edit.Path), len(other.Path))
		return slices.Equal(edit.Path[:common], other.Path[:common])
	})
}

// areFree reports whether none of the commits needs an approval by itself.
func (w *walk) areFree(ctx context.Context, start versionAt) bool {
	return !start.isUnknown && lists.Every(w.merges, func(m merge) bool {
		needs, mayNeed, err := w.listNeeds(ctx, versionAt{Version: m.before}, m)
		return err == nil && len(needs)+len(mayNeed) == 0
	})
}

// judgeNext decides whether the version after a merge is authorized. later are the merges that follow.
func (w *walk) judgeNext(ctx context.Context, m merge, later []merge) (passedMerge, refusal) {
	newest := w.newest()

	// A pull request that changes the version counts at its own merge. Say that its comment has shown the same difference as an earlier
	// push has made. That push would use the approval up, and the pull request itself would be held.
	used := w.listUsed()
	for _, other := range later {
		if other.pull != 0 && other.pull != m.pull {
			used = append(used, other.pull)
		}
	}

	// Say that Ann's approved upgrade is merged just after Eve's push. Once that push is reverted, all that is left is the upgrade, and
	// it must not need its approvals again.
	if isBehind := newest.isUnknown || len(ListEdits(newest.Version, m.before)) > 0; isBehind {
		alone, aloneWhy := w.judgeAlone(ctx, m, later, used)
		if !aloneWhy.isSet() {
			w.waiting = append(w.waiting, alone)
		}

		passed, why := w.judge(ctx, newest, m, later, used, w.waiting)
		if why.isSet() {
			why.err = cmp.Or(why.err, aloneWhy.err)
		}
		return passed, why
	}

	passed, why := w.judgeAlone(ctx, m, later, used)
	if !why.isSet() || m.pull != 0 || w.settled.identity() == newest.identity() {
		return passed, why
	}

	// The Git host may not have indexed a rebase yet, whose first commits were free. The comment on its pull request has shown the sum.
	sum, sumWhy := w.judge(ctx, w.settled, m, later, used, nil)
	if !sumWhy.isSet() && len(sum.approved) > 0 {
		return sum, refusal{}
	}
	why.err = cmp.Or(why.err, sumWhy.err)
	return passedMerge{}, why
}

// listUsed returns the pull requests that must not count again.
func (w *walk) listUsed() []int {
	used := slices.Clone(w.used)
	for _, pull := range w.pulls {
		used = append(used, pull.Number)
	}
	for _, waiting := range w.waiting {
		for _, pull := range waiting.approved {
			used = append(used, pull.Number)
		}
	}
	return used
}

// judgeAlone decides on the difference that one merge has made.
//
// A merge commit without a pull request may bring some. Say that Ann runs git pull in a stale clone, and pushes. The merges that
// her colleagues have made meanwhile are then in her second parent.
func (w *walk) judgeAlone(ctx context.Context, m merge, later []merge, used []int) (passedMerge, refusal) {
	before := versionAt{Version: m.before}
	passed, why := w.judge(ctx, before, m, later, used, nil)
	if !why.isSet() || m.pull != 0 {
		return passed, why
	}

	var parts []passedMerge
	for _, side := range m.sides {
		brought, err := w.listSide(ctx, m.parent, side)
		why.err = cmp.Or(why.err, err)

		for i, other := range brought {
			watchdog.Heartbeat(ctx)
			part, partWhy := w.judgeAlone(ctx, other, slices.Concat(brought[i+1:], later), used)
			why.err = cmp.Or(why.err, partWhy.err)
			if partWhy.isSet() {
				continue
			}

			parts = append(parts, part)
			for _, pull := range part.approved {
				used = append(slices.Clip(used), pull.Number)
			}
		}
	}

	if len(parts) > 0 {
		if sum, sumWhy := w.judge(ctx, before, m, later, used, parts); !sumWhy.isSet() {
			return sum, refusal{}
		}
	}
	return passedMerge{}, why
}

// judge decides on the difference between a version and the result of a merge. parts are merges in between that have passed.
func (w *walk) judge(ctx context.Context, from versionAt, m merge, later []merge, used []int, parts []passedMerge) (passedMerge, refusal) {
	needs, mayNeed, err := w.listNeeds(ctx, from, m)
	if errors.Is(err, ErrUnrenderable) {
		return passedMerge{}, refusal{commit: m.commit, missing: err.Error()}
	}
	if err != nil {
		return passedMerge{}, refusal{commit: m.commit, err: err}
	}

	passed := passedMerge{edits: ListEdits(from.Version, m.after), grown: listGrown(from.Version, m.after)}
	for _, need := range slices.Concat(needs, mayNeed) {
		passed.subjects = append(passed.subjects, need.Subject)
	}
	if len(passed.subjects) == 0 {
		return passed, refusal{}
	}

	if addUpTo(parts, from.Version, m.after, passed.subjects) {
		for _, part := range parts {
			passed.approved = append(passed.approved, part.approved...)
		}
		return passed, refusal{}
	}

	digest := manifest.Digest(passed.edits...)
	if i := slices.IndexFunc(w.approved, func(a approvedMerge) bool { return a.Commit == m.commit && a.Digest == digest }); i >= 0 && !from.isUnknown {
		passed.approved = []approvedMerge{w.approved[i]}
		return passed, refusal{}
	}

	approval, err := w.check.cfg.Reviews.FindApproval(ctx, Query{
		Key: w.key, Digest: digest, Needs: needs, MayNeed: mayNeed,
		Head: w.head, Parent: m.parent, Pull: m.pull, Recurs: recurs(passed.edits, m.after, later),
		Used: used, UsedHeads: w.usedHeads,
	})
	if err != nil || approval.Missing != "" {
		return passedMerge{}, refusal{commit: m.commit, missing: approval.Missing, err: err}
	}
	passed.approved = []approvedMerge{{Commit: m.commit, Digest: digest, Number: approval.Number, Head: approval.Head}}
	return passed, refusal{}
}

// listNeeds returns [Query.Needs] and [Query.MayNeed].
func (w *walk) listNeeds(ctx context.Context, from versionAt, m merge) (needs, mayNeed rules.Needs, _ error) {
	// Rules that are not authorized themselves would let their own successor pass.
	if w.key == RulesKey {
		return listRulesNeeds(w.newest().parseRules(), from.Version, m.after), nil, nil
	}

	inForce, err := w.findRulesFor(ctx, m)
	if err != nil {
		return nil, nil, err
	}
	return listClusterNeeds(inForce, from, m.after, func() (Assessment, error) { return w.assess(ctx, from.Version, m.after) })
}

// assess runs kops once for each pair of versions.
func (w *walk) assess(ctx context.Context, from, to Version) (Assessment, error) {
	key := [2]string{from.identity(), to.identity()}
	if assessed, isKnown := w.assessed[key]; isKnown {
		return assessed, nil
	}

	assessed, err := w.check.cfg.Reviews.Assess(ctx, from.clusterOrNil(), to.Cluster)
	if err != nil {
		return Assessment{}, err
	}
	if w.assessed == nil {
		w.assessed = map[[2]string]Assessment{}
	}
	w.assessed[key] = assessed
	return assessed, nil
}

// addUpTo reports whether merges that have passed make the difference between two versions, and cover its risks. What was free may
// have been reverted since. What was approved must be there in full.
func addUpTo(parts []passedMerge, before, after Version, subjects []rules.Subject) bool {
	net := ListEdits(before, after)
	var replayed any = before.fields()
	for _, part := range parts {
		for _, edit := range part.edits {
			if len(part.approved) > 0 || overlaps(edit, net) {
				replayed = edit.Apply(replayed)
			}
		}
		subjects = lists.Subtract(subjects, part.subjects)
	}
	return len(subjects) == 0 && len(manifest.Edit{Old: replayed, New: after.fields()}.Leaves(manifest.Fields)) == 0
}

// recurs reports whether later merges lead to the same version, or make the same edits again.
//
// Say that a push opens SSH, is reverted, and another push opens it again. The pull request that releases the second has shown the same
// difference as the first. If the first used that approval up, the cluster would stay held.
func recurs(edits []manifest.Edit, version Version, later []merge) bool {
	madeAgain := map[string]bool{}
	for _, m := range later {
		if m.after.identity() == version.identity() {
			return true
		}
		for _, edit := range ListEdits(m.before, m.after) {
			madeAgain[manifest.Digest(edit)] = true
		}
	}
	return len(edits) > 0 && lists.Every(edits, func(edit manifest.Edit) bool { return madeAgain[manifest.Digest(edit)] })
}

// listGrown returns the groups of workers whose maxSize is higher in the second version.
func listGrown(before, after Version) (groups []string) {
	sizes := before.Cluster.WorkerSizes()
	for group, size := range after.Cluster.WorkerSizes() {
		if size.Max > sizes[group].Max {
			groups = append(groups, group)
		}
	}
	return groups
}
