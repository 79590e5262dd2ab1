package authorization

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// mergeIndexTime is how long a Git host may take to associate a commit with the pull request that merged it.
const mergeIndexTime = time.Hour

// A Pass judges one head: first its rules, because they say how its manifests are read, and then its clusters.
type Pass struct {
	// Rules are the last authorized ones, and RulesText is their file. RulesHold is set if the head has others.
	Rules     rules.Rules
	RulesText string
	RulesHold condition.Condition

	check  *Check
	head   string
	record Record
	// applied is the argument of [Check.Begin].
	applied map[string]string
	// startErr is set if it is unknown where the branch was last authorized.
	startErr error
	// judgedRules is the result for the service's rules. headRules are the head's, or nil if they are invalid or headErr is set.
	judgedRules result
	headRules   *Version
	headErr     error

	// The clusters of a pass share these answers.
	ranges           memo[string, commitRange]
	namedPulls       memo[string, int]
	judgedRulesSince memo[[2]string, result]
}

// Begin judges the rules of a head. applied has the commit that the service has last applied to each cluster, as far as it knows.
func (c *Check) Begin(ctx context.Context, head string, applied map[string]string) *Pass {
	p := &Pass{check: c, head: head, applied: applied, record: Record{Head: c.record.Head, Entries: maps.Clone(c.record.Entries)}}
	p.headRules, p.headErr = p.readRules(head)
	if p.record.Head == "" {
		p.record, p.startErr = p.findStart(ctx)
	}

	entry := p.record.Entries[RulesKey]
	if p.startErr == nil {
		p.judgedRules = p.judgeRules(ctx, entry)
	} else {
		p.judgedRules = result{reached: []versionAt{{Version: *cmp.Or(p.headRules, &Version{})}}}
	}

	p.RulesText = p.judgedRules.newest().Rules
	p.Rules = p.judgedRules.newest().parseRules()
	switch why := p.judgedRules.refusal; {
	case why.err != nil:
		p.RulesHold = why.describeWait()
	case why.isSet():
		p.RulesHold = condition.Of(condition.RulesNotApproved, "commit", printable.ShortHash(why.commit), "why", why.missing)
	}

	p.record.Entries[RulesKey] = p.advanceEntry(entry, p.judgedRules)
	return p
}

// judgeRules walks from authorized rules to those of the head. Invalid rules are not judged: they block every change by themselves.
func (p *Pass) judgeRules(ctx context.Context, from Entry) result {
	start := versionAt{Version: Version{Rules: from.Identity}, commit: from.Commit}
	switch {
	case p.headErr != nil:
		return result{reached: []versionAt{start}, refusal: refusal{commit: p.head, err: p.headErr}}
	case p.headRules == nil:
		return result{reached: []versionAt{start}, settled: start}
	}

	w := walk{Pass: p, key: RulesKey, paths: []string{rules.File}, used: from.Used}
	return w.run(ctx, start, *p.headRules)
}

// advanceEntry returns the entry that follows a result.
func (p *Pass) advanceEntry(entry Entry, judged result) Entry {
	if settled := judged.settled; settled.commit != "" && !settled.isUnknown {
		entry = entry.withVersion(settled.Version, settled.commit)
	}
	for _, pull := range judged.pulls {
		entry.Used = keepLast(append(slices.Clip(entry.Used), pull.Number))
	}

	switch why := judged.refusal; {
	case !why.isSet():
		entry.HeldSince = time.Time{}
	case why.err == nil && entry.HeldSince.IsZero():
		entry.HeldSince = time.Now().UTC().Truncate(time.Second)
	}
	return entry
}

// Finish judges the valid clusters among the units of the head. It returns the holds by cluster name, and the record of what is
// authorized, which the caller must save. The record is nil if the pass could not advance it.
func (p *Pass) Finish(ctx context.Context, units map[string]manifests.Unit) (_ map[string]Hold, record *Record) {
	verdicts := p.judgeClusters(ctx, units)
	if ctx.Err() != nil {
		return nil, nil
	}
	for name, verdict := range verdicts {
		if verdict.entry.Commit != "" {
			p.record.Entries[name] = verdict.entry
		}
	}

	rulesErr := p.storeRulesOfInvalid(ctx, units, verdicts)

	holds := map[string]Hold{}
	baseline := p.listMissing(verdicts)
	mustRetry := p.judgedRules.refusal.err != nil || rulesErr != nil
	for name, verdict := range verdicts {
		if hold, isHeld := p.describeHold(verdict); isHeld {
			holds[name] = hold
		}

		mustRetry = mustRetry || verdict.refusal.err != nil || verdict.judgedRules.refusal.err != nil
		if verdict.refusal.missing != "" {
			baseline[name] = Base{Version: verdict.newest().Version, IsHeld: true, IsUnknown: verdict.newest().isUnknown}
		}
	}

	isInvalid := p.headRules == nil && p.RulesText != "" && !p.RulesHold.IsSet()
	if isInvalid || p.judgedRules.refusal.missing != "" {
		baseline[RulesKey] = Base{Version: p.judgedRules.newest().Version, IsHeld: !isInvalid}
	}

	c := p.check
	isHolding := len(holds) > 0 || p.RulesHold.IsSet()
	c.scheduleNext(p.head, isHolding, mustRetry)
	c.headRules, c.holds = p.headRules, holds

	if p.startErr == nil {
		p.record.Head = p.head
		c.record = p.record
		record = &Record{Head: p.head, Entries: maps.Clone(p.record.Entries)}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.baseline = baseline
	maps.DeleteFunc(c.known, func(name string, _ knownStore) bool { return verdicts[name].wanted.Cluster.Name == "" })
	if !isHolding {
		clear(c.withoutPull)
	}
	return holds, record
}

// scheduleNext notes when a head is to be judged again. A hold is checked less and less often, for as long as the Git host may be slow.
func (c *Check) scheduleNext(head string, isHolding, mustRetry bool) {
	if c.head != head {
		c.head, c.headSince = head, time.Now()
	}

	switch age := time.Since(c.headSince); {
	case mustRetry:
		c.dueAt = time.Now()
	case isHolding && age < mergeIndexTime:
		c.dueAt = time.Now().Add(age / 10)
	default:
		c.dueAt = time.Time{}
	}
}

// judgeClusters returns the verdict for each valid cluster among the units.
func (p *Pass) judgeClusters(ctx context.Context, units map[string]manifests.Unit) map[string]clusterVerdict {
	verdicts := map[string]clusterVerdict{}
	var mu sync.Mutex
	var tasks errgroup.Group
	tasks.SetLimit(max(1, p.check.cfg.Parallel))

	for path, unit := range units {
		if len(unit.Errors()) > 0 {
			continue
		}

		for _, cluster := range unit.Clusters {
			tasks.Go(func() error {
				verdict := p.judgeCluster(ctx, Version{Cluster: cluster, Files: unit.Files}, append([]string{path}, unit.Inputs...))
				mu.Lock()
				defer mu.Unlock()
				verdicts[cluster.Name] = verdict
				return nil
			})
		}
	}
	_ = tasks.Wait() // errors are in the verdicts
	return verdicts
}

// storeRulesOfInvalid gives the authorized rules to the clusters whose manifests are invalid at the head. Otherwise a typo in one would
// keep a new freeze from reaching the commands that are run for it from an older clone.
func (p *Pass) storeRulesOfInvalid(ctx context.Context, units map[string]manifests.Unit, verdicts map[string]clusterVerdict) (failed error) {
	for name, entry := range p.record.Entries {
		_, file, _ := strings.Cut(entry.Identity, " ")
		_, isJudged := verdicts[name]
		isInvalid := func(path string) bool {
			return len(units[path].Errors()) > 0 && containsAny([]string{path}, []string{file})
		}
		if isJudged || entry.ConfigBase == "" || !p.judgedRules.hasRules() || !slices.ContainsFunc(slices.Collect(maps.Keys(units)), isInvalid) {
			continue
		}

		before, err := p.findPast(ctx, entry.locate(name))
		if err == nil {
			unchanged := result{reached: []versionAt{before.start}, settled: before.start, waiting: []passedMerge{{approved: before.stored.Approved}}}
			before.entry.Serial, err = p.store(ctx, before, clusterVerdict{result: unchanged, judgedRules: before.judgedRules, entry: before.entry})
		}

		switch {
		case err != nil:
			p.check.cfg.Log.Warn("cannot store the rules with a cluster", "cluster", name, "error", err)
			failed = err
		case before.entry.Serial > entry.Serial && before.judgedRules.newest().Rules == p.RulesText:
			p.record.Entries[name] = before.entry
		}
	}
	return failed
}

// describeHold returns the hold of a cluster that lacks approvals, or whose rules do.
func (p *Pass) describeHold(verdict clusterVerdict) (Hold, bool) {
	authorized, wanted := verdict.newest(), verdict.wanted.Cluster
	inForce := verdict.judgedRules.newest().parseRules()
	environment := inForce.EnvironmentFor(cmp.Or(authorized.Cluster.File, wanted.File))

	// The new rules may have a freeze, so the old ones are not enough to go on with.
	why, since := verdict.refusal, verdict.entry.HeldSince
	if edit := verdict.judgedRules.refusal; edit.isSet() && len(environment.Approvals) > 0 && (edit.err == nil || !why.isSet()) {
		edit.missing = "it edits " + rules.File + ", " + edit.missing
		if why.missing != "" {
			edit.missing += "; for the manifests of commit " + printable.ShortHash(why.commit) + ", " + why.missing
		}
		why, since = edit, cmp.Or(p.record.Entries[RulesKey].HeldSince, since)
	}
	if !why.isSet() {
		return Hold{}, false
	}

	hold := Hold{Commit: authorized.commit, wanted: verdict.wanted, confirmIn: verdict.entry.locate(wanted.Name)}
	if hold.confirmIn.ConfigBase == "" && p.trustsStore(wanted) {
		hold.confirmIn = wanted
	}
	if authorized.Cluster.Name != "" {
		hold.Cluster = addFreeGrowth(inForce, authorized.Cluster, wanted).WithPauseOf(wanted)
	}

	if why.err != nil {
		hold.Reason = why.describeWait()
	} else {
		hold.id = releaseID(verdict.wanted, *cmp.Or(p.headRules, &Version{Rules: verdict.judgedRules.newest().Rules}), p.check.findKnown(wanted.Name).Serial)
		hold.Reason = condition.Of(condition.NotApproved, "commit", printable.ShortHash(why.commit), "why", why.missing, "id", hold.id).
			WithSince(since)
	}
	return hold, true
}

// listMissing returns the last authorized versions of the clusters that the head lacks, or has with invalid manifests. It drops the
// entries that no longer protect anything.
func (p *Pass) listMissing(verdicts map[string]clusterVerdict) Baseline {
	baseline := Baseline{}
	last := p.check.Baseline()
	for name, entry := range p.record.Entries {
		if _, isWanted := verdicts[name]; isWanted || name == RulesKey || !p.Rules.HasApprovals() {
			continue
		}

		authorized := last[name].Version
		if authorized.identity() != entry.Identity {
			read, err := p.readEntry(name, entry)
			if err != nil {
				p.check.cfg.Log.Warn("cannot read the last authorized manifests", "cluster", name, "commit", entry.Commit, "error", err)
				continue
			}
			authorized = read.Version
		}

		switch {
		case entry.Identity == "", authorized.Cluster.Policy.Deletion:
			delete(p.record.Entries, name)
		case authorized.Cluster.Name != "":
			baseline[name] = Base{Version: authorized}
		}
	}
	return baseline
}
