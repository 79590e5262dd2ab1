package authorization

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// mergeIndexTime is how long a Git host may take to associate a commit with the pull request that merged it.
const mergeIndexTime = time.Hour

// A Pass judges one head: first its rules, because they say how its manifests are read, and then its clusters.
type Pass struct {
	// Rules are the last authorised ones, and RulesText is their file. RulesHold is set if the head has others.
	Rules     rules.Rules
	RulesText string
	RulesHold condition.Condition

	check  *Check
	head   string
	record Record
	// startErr is set if it is unknown where the branch was last authorised.
	startErr error
	// book is the result for the rules, and headRules the text of the head's, if they are valid.
	book      result
	headRules string
	// changed has the files that the commits since a commit have changed, as a []string.
	changed sync.Map
}

// Begin judges the rules of a head.
func (c *Check) Begin(ctx context.Context, head string) *Pass {
	p := &Pass{check: c, head: head, record: Record{Head: c.record.Head, Entries: maps.Clone(c.record.Entries)}}
	if p.record.Head == "" {
		p.record, p.startErr = p.findStart(ctx)
	}

	entry := p.record.Entries[RulesKey]
	authorized := point{Version: Version{Rules: entry.Identity}, commit: entry.Commit}
	p.book = result{reached: []point{authorized}, entry: entry}

	wanted, isValid, err := p.readRules(head)
	switch {
	case p.startErr != nil:
		p.book.reached[0].Version = wanted
	case err != nil:
		p.book.refusal = refusal{commit: head, err: err}
	case isValid:
		p.headRules = wanted.Rules
		p.book = p.walk(ctx, RulesKey, authorized, wanted, []string{rules.File})
	}

	p.RulesText = p.book.newest().Rules
	p.Rules = p.book.newest().parseRules()
	switch why := p.book.refusal; {
	case why.err != nil:
		p.RulesHold = why.describeWait()
	case why.isSet():
		p.RulesHold = condition.Of(condition.RulesNotApproved, "commit", printable.ShortHash(why.commit), "why", why.missing)
	}

	p.record.Entries[RulesKey] = p.book.entry
	return p
}

// Finish judges the valid clusters among the units of the head, saves the record, and returns the holds by cluster name. No other
// version of a cluster than that in units is authorised by it.
func (p *Pass) Finish(ctx context.Context, units map[string]manifests.Unit) map[string]Hold {
	wanted, results := p.judgeClusters(ctx, units)
	if ctx.Err() != nil {
		return nil
	}

	holds := map[string]Hold{}
	baseline := p.listMissing(wanted)
	mustRetry := p.book.refusal.err != nil
	for name, judged := range results {
		p.record.Entries[name] = judged.entry
		if hold, isHeld := p.describeHold(judged, wanted[name], results); isHeld {
			holds[name] = hold
		}

		mustRetry = mustRetry || judged.refusal.err != nil
		if judged.refusal.missing != "" {
			baseline[name] = Base{Version: judged.newest().Version, IsHeld: true}
		}
	}
	if isInvalid := p.headRules == "" && p.RulesText != "" && !p.RulesHold.IsSet(); isInvalid || p.book.refusal.missing != "" {
		baseline[RulesKey] = Base{Version: p.book.newest().Version, IsHeld: !isInvalid}
	}

	c := p.check
	if c.head != p.head {
		c.headSince = time.Now()
	}
	c.head, c.headRules, c.holds = p.head, p.headRules, holds

	switch age := time.Since(c.headSince); {
	case mustRetry:
		c.dueAt = time.Now()
	case (len(holds) > 0 || p.RulesHold.IsSet()) && age < mergeIndexTime:
		c.dueAt = time.Now().Add(age / 10)
	default:
		c.dueAt = time.Time{}
	}

	if p.startErr == nil {
		p.record.Head = p.head
		c.record = p.record
		c.cfg.Service.SaveAuthorized(Record{Head: p.head, Entries: maps.Clone(p.record.Entries)})
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.baseline = baseline
	return holds
}

// judgeClusters returns the valid clusters among the units, and the result for each.
func (p *Pass) judgeClusters(ctx context.Context, units map[string]manifests.Unit) (map[string]desired.Cluster, map[string]result) {
	wanted, results := map[string]desired.Cluster{}, map[string]result{}
	var mu sync.Mutex
	var tasks errgroup.Group
	tasks.SetLimit(max(1, p.check.cfg.Parallel))

	for path, unit := range units {
		if len(unit.Errors()) > 0 {
			continue
		}

		for _, cluster := range unit.Clusters {
			wanted[cluster.Name] = cluster
			tasks.Go(func() error {
				judged := p.judgeCluster(ctx, cluster, append([]string{path}, unit.Inputs...))
				mu.Lock()
				defer mu.Unlock()
				results[cluster.Name] = judged
				return nil
			})
		}
	}
	_ = tasks.Wait() // errors are in the results
	return wanted, results
}

// judgeCluster finds the last authorised version of a cluster. paths are those that the head reads it from.
func (p *Pass) judgeCluster(ctx context.Context, cluster desired.Cluster, paths []string) result {
	wanted := Version{Cluster: cluster}
	entry := p.entryOf(cluster.Name)
	hasApprovals := slices.ContainsFunc(p.book.reached, func(at point) bool { return at.parseRules().HasApprovals() })

	switch {
	case p.startErr != nil:
		return result{reached: []point{{}}, refusal: refusal{commit: p.head, err: p.startErr}}
	case !hasApprovals, entry.Identity == wanted.identity() && !p.hasCommitsFor(paths, entry.Commit):
		return p.accept(entry, point{Version: wanted, commit: p.head})
	}

	authorized, err := p.readEntry(cluster.Name, entry)
	if err != nil {
		return result{reached: []point{{}}, entry: entry, refusal: refusal{commit: p.head, err: err}}
	}
	return p.walk(ctx, cluster.Name, authorized, wanted, append(paths, folderOf(authorized.Cluster.File)))
}

// entryOf returns the entry of a cluster or of the rules. A cluster without one has had no version up to the last head.
func (p *Pass) entryOf(key string) Entry {
	entry := p.record.Entries[key]
	entry.Commit = cmp.Or(entry.Commit, p.record.Head)
	return entry
}

// describeHold returns the hold of a cluster that lacks approvals, or whose rules do. results has those of all clusters.
func (p *Pass) describeHold(judged result, wanted desired.Cluster, results map[string]result) (Hold, bool) {
	authorized := judged.newest()
	environment := p.Rules.EnvironmentFor(cmp.Or(authorized.Cluster.File, wanted.File))

	// The new rules may have a freeze, so the old ones are not enough to go on with.
	why, since := judged.refusal, judged.entry.HeldSince
	if book := p.book.refusal; book.isSet() && len(environment.Approvals) > 0 && (book.err == nil || !why.isSet()) {
		book.missing = "it edits " + rules.File + ", " + book.missing
		if why.missing != "" {
			book.missing += "; for the manifests of commit " + printable.ShortHash(why.commit) + ", " + why.missing
		}
		why, since = book, p.book.entry.HeldSince
	}
	if !why.isSet() {
		return Hold{}, false
	}

	hold := Hold{Reason: why.describeWait(), Commit: authorized.commit, wanted: Version{Cluster: wanted}.identity()}
	if authorized.Cluster.Name != "" {
		hold.Cluster = authorized.Cluster.WithPauseOf(wanted)
		hold.confirmIn = authorized.Cluster
	} else if p.trustsStore(wanted, results) {
		hold.confirmIn = wanted
	}

	growth := rules.ClusterChange{Path: authorized.Cluster.File, Risks: []diff.Risk{diff.RiskInPlace}}
	if hold.Cluster.Name != "" && len(p.Rules.RequiredApprovals(rules.Proposal{Changes: []rules.ClusterChange{growth}})) == 0 {
		hold.Cluster = hold.Cluster.WithGrowthOf(wanted)
	}

	if why.err == nil {
		const effect = "apply a commit that lacks its approvals"
		hold.id = wanted.Confirmations().Request(confirm.ApplyUnapproved, effect, hold.wanted, p.headRules, confirm.TimeFact(since)).ID
		hold.Reason = condition.Of(condition.NotApproved, "commit", printable.ShortHash(why.commit), "why", why.missing, "id", hold.id).
			WithSince(since)
	}
	return hold, true
}

// trustsStore reports whether an authorised file under approvals names the state store of a new cluster. Otherwise its author could
// name a bucket of their own, and put the confirmation there.
func (p *Pass) trustsStore(cluster desired.Cluster, results map[string]result) bool {
	for _, judged := range results {
		other := judged.newest().Cluster
		if other.Name != "" && other.StateStore() == cluster.StateStore() && len(p.Rules.EnvironmentFor(other.File).Approvals) > 0 {
			return true
		}
	}
	return p.Rules.StateStore == cluster.StateStore()
}

// listMissing returns the last authorised versions of the clusters that the head lacks, or has with invalid manifests. It drops the
// entries of those that are deleted.
func (p *Pass) listMissing(wanted map[string]desired.Cluster) Baseline {
	baseline := Baseline{}
	known := p.check.Baseline()
	for name, entry := range p.record.Entries {
		if _, isWanted := wanted[name]; isWanted || name == RulesKey || !p.Rules.HasApprovals() {
			continue
		}

		authorized := known[name].Version
		if authorized.identity() != entry.Identity {
			read, err := p.readEntry(name, entry)
			if err != nil {
				p.check.cfg.Log.Warn("cannot read the last authorised manifests", "cluster", name, "commit", entry.Commit, "error", err)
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
