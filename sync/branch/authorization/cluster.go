package authorization

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/rules"
)

// A clusterVerdict says how far one cluster and its rules are authorized.
type clusterVerdict struct {
	result
	judgedRules result
	// wanted is the head's version, and entry is the one to save.
	wanted Version
	entry  Entry
}

// A past is what is known of a cluster before a pass.
type past struct {
	// start is its last authorized version, and judgedRules the result for the rules that it had then.
	start       versionAt
	judgedRules result
	entry       Entry
	// stored is what its state store has. It is zero if there is nothing, or if start does not rest on it.
	stored Stored
	// claimed is a document in a store that only the head names. The author may have written it, so it can only add needs.
	claimed Stored
}

// judgeCluster finds the last authorized version of a cluster, and stores it. paths are those that the head reads the cluster from.
func (p *Pass) judgeCluster(ctx context.Context, wanted Version, paths []string) clusterVerdict {
	name := wanted.Cluster.Name
	entry := p.record.Entries[name]
	if p.startErr != nil {
		return p.postpone(wanted, past{judgedRules: p.judgedRules}, p.startErr)
	}
	if p.needsNoWalk(wanted, paths) {
		accepted := p.accept(wanted)
		return clusterVerdict{result: accepted, judgedRules: p.judgedRules, wanted: wanted, entry: p.advanceEntry(entry, accepted)}
	}

	before, err := p.findPast(ctx, wanted.Cluster)
	if err != nil {
		return p.postpone(wanted, before, err)
	}

	judged := p.judgeSince(ctx, before, wanted, paths)
	verdict := clusterVerdict{result: judged, judgedRules: before.judgedRules, wanted: wanted, entry: before.entry}
	if before.entry.MayExist {
		verdict = p.checkExisting(ctx, verdict, paths)
	}
	if verdict.refusal.isSet() {
		verdict.result = keepGrowth(verdict)
	}

	verdict.entry = p.advanceEntry(verdict.entry, verdict.result)
	if verdict.judgedRules.refusal.isSet() && verdict.entry.HeldSince.IsZero() {
		verdict.entry.HeldSince = cmp.Or(before.entry.HeldSince, time.Now().UTC().Truncate(time.Second))
	}

	// A verdict that is not stored would be lost with this process, after its manifests were applied.
	serial, err := p.store(ctx, before, verdict)
	if err != nil {
		return p.postpone(wanted, before, err)
	}

	// While the cluster has rules of its own, each pass must begin at those.
	if verdict.judgedRules.newest().Rules == p.RulesText {
		verdict.entry.Serial = max(verdict.entry.Serial, serial)
	}
	return verdict
}

// needsNoWalk reports whether a version is authorized without a request: it has never had rules, or it is stored
// already. [Check.Verify] finds a document that this process has not seen.
func (p *Pass) needsNoWalk(wanted Version, paths []string) bool {
	entry := p.record.Entries[wanted.Cluster.Name]
	known := p.check.findKnown(wanted.Cluster.Name)

	switch {
	case known.isStale:
		return false
	case known.Serial == 0:
		return entry.Serial == 0 && !p.judgedRules.hasRules()
	}
	isStored := known.Serial <= entry.Serial && known.Identity == wanted.identity() && known.Rules == p.RulesText
	return isStored && entry.HeldSince.IsZero() && !p.hasCommitsFor(paths, entry.Commit)
}

// postpone returns the verdict for a cluster that cannot be judged now.
func (p *Pass) postpone(wanted Version, before past, err error) clusterVerdict {
	waiting := result{reached: []versionAt{before.start}, refusal: refusal{commit: p.head, err: err}}
	return clusterVerdict{result: waiting, judgedRules: before.judgedRules, wanted: wanted, entry: before.entry}
}

// findPast returns where a cluster was last authorized. Its state store decides, unless the service knows of something newer.
func (p *Pass) findPast(ctx context.Context, wanted desired.Cluster) (past, error) {
	name := wanted.Name
	before := past{judgedRules: p.judgedRules, entry: p.record.Entries[name]}
	if before.entry.Commit == "" {
		entry, err := p.findEntry(ctx, name)
		if err != nil {
			return before, err
		}
		before.entry = entry
	}

	own, err := p.readEntry(name, before.entry)
	if err != nil {
		return before, err
	}
	before.start = own
	if own.Cluster.Name != "" {
		before.entry = before.entry.withVersion(own.Version, own.commit)
	}

	location, isTrusted := before.entry.locate(name), true
	if location.ConfigBase == "" {
		location, isTrusted = wanted, p.trustsStore(wanted) || p.check.cfg.IsCommand
	}
	if location.ConfigBase == "" {
		return before, nil // the plan reports that there is no state store
	}
	stored, err := p.check.load(ctx, location)
	if err != nil {
		return before, err
	}
	p.check.remember(name, stored)

	// A cluster that was deleted has no past. One that still exists is found in AWS.
	start := stored.readVersionAt(name)
	isDeleted := start.Cluster.Policy.Deletion && before.entry.Identity == ""
	switch {
	case stored.Serial == 0 || isDeleted:
	case !isTrusted:
		before.claimed = stored
	case stored.Serial > before.entry.Serial:
		before.start, before.stored, before.judgedRules = start, stored, p.judgeRulesOf(ctx, stored)
		before.entry.Commit, before.entry.Identity = cmp.Or(stored.Commit, before.entry.Commit), stored.Identity
		before.entry.Region, before.entry.ConfigBase, before.entry.MayExist = location.Region, location.ConfigBase, false
	case stored.Identity == before.entry.Identity:
		before.start, before.stored = start, stored
		before.start.commit = before.entry.Commit
	}
	return before, nil
}

// judgeRulesOf judges the head's rules from those that a cluster has stored. Say that one commit moves the cluster to another
// repository, and leaves quorate.yaml behind. The service there has never known any rules.
func (p *Pass) judgeRulesOf(ctx context.Context, stored Stored) result {
	if i := slices.IndexFunc(p.judgedRules.reached, func(at versionAt) bool { return at.Rules == stored.Rules }); i >= 0 {
		judged := p.judgedRules
		judged.reached = judged.reached[i:]
		return judged
	}

	judged, _ := p.judgedRulesSince.get([2]string{stored.RulesCommit, stored.Rules}, func() (result, error) {
		return p.judgeRules(ctx, Entry{Commit: stored.RulesCommit, Identity: stored.Rules}), nil
	})
	return judged
}

// trustsStore reports whether an authorized file under approvals names the state store of a cluster that the service does not know.
// Otherwise its author could name a bucket of their own, and put a verdict or a confirmation there.
func (p *Pass) trustsStore(cluster desired.Cluster) bool {
	for name, entry := range p.record.Entries {
		_, file, _ := strings.Cut(entry.Identity, " ")
		if entry.ConfigBase != "" && entry.locate(name).StateStore() == cluster.StateStore() && len(p.Rules.EnvironmentFor(file).Approvals) > 0 {
			return true
		}
	}
	return p.Rules.StateStore == cluster.StateStore()
}

// judgeSince walks from a cluster's past to the head.
func (p *Pass) judgeSince(ctx context.Context, before past, wanted Version, paths []string) result {
	if claimed := before.claimed; claimed.Serial != 0 {
		told := past{start: claimed.readVersionAt(wanted.Cluster.Name), judgedRules: before.judgedRules, stored: claimed}
		if judged := p.judgeSince(ctx, told, wanted, paths); judged.refusal.isSet() {
			return result{reached: []versionAt{before.start}, refusal: judged.refusal}
		}
	}

	isSame := before.start.isUnknown && before.entry.Identity == wanted.identity()
	if isSame || !before.judgedRules.hasApprovals() {
		return p.accept(wanted)
	}

	w := walk{
		Pass: p, key: wanted.Cluster.Name, authorizedRules: before.judgedRules.reached,
		paths: append(slices.Clip(paths), folderOf(before.start.Cluster.File)),
		used:  before.entry.Used, usedHeads: before.stored.Used, approved: before.stored.Approved,
	}
	return w.run(ctx, before.start, wanted)
}

// unknownPast begins the reason for a cluster that needs every approval.
const unknownPast = "the cluster exists, and nothing records what was authorized for it, so "

// checkExisting completes the verdict for a cluster that was judged as a new one. If AWS has it, its past is unknown. It is then
// adopted with an empty plan, and any other plan needs every approval.
func (p *Pass) checkExisting(ctx context.Context, asNew clusterVerdict, paths []string) clusterVerdict {
	verdict := asNew
	verdict.entry.MayExist = false
	if !asNew.judgedRules.hasApprovals() {
		return verdict
	}

	// Say that the reviewers have approved the release of such a cluster. Their plan has shown all of its manifests.
	unknown := past{start: versionAt{commit: p.record.Head, isUnknown: true}, judgedRules: asNew.judgedRules}
	if asNew.refusal.isSet() {
		if !p.check.Baseline()[asNew.wanted.Cluster.Name].IsUnknown {
			return asNew
		}
		if verdict.result = p.judgeSince(ctx, unknown, asNew.wanted, paths); !verdict.refusal.isSet() {
			return verdict
		}
	} else {
		changes, err := p.check.cfg.ChangesExisting(ctx, asNew.wanted.Cluster)
		if err != nil {
			asNew.refusal = refusal{commit: p.head, err: fmt.Errorf("find out whether the cluster exists: %w", err)}
			return asNew
		}
		if changes {
			verdict.result = p.judgeSince(ctx, unknown, asNew.wanted, paths)
		}
		if !verdict.refusal.isSet() {
			return verdict
		}
	}

	verdict.entry, verdict.settled, verdict.pulls = asNew.entry, asNew.settled, asNew.pulls
	if verdict.refusal.missing != "" {
		verdict.refusal.missing = unknownPast + verdict.refusal.missing
	}
	return verdict
}

// addFreeGrowth returns the authorized manifests with the workers that wanted adds, unless those need an approval.
func addFreeGrowth(inForce rules.Rules, authorized, wanted desired.Cluster) desired.Cluster {
	growth := rules.ClusterChange{Path: authorized.File, Risks: []diff.Risk{diff.RiskInPlace}}
	if len(inForce.RequiredApprovals(rules.Proposal{Changes: []rules.ClusterChange{growth}})) > 0 {
		return authorized
	}
	return authorized.WithAtLeast(wanted.WorkerSizes())
}

// keepGrowth makes the workers that are added during a hold part of what is authorized. Otherwise a push could take them away again,
// and count as no change.
//
// A maxSize that only the refused merge has raised is left out. It launches no node, and the revert of that merge must end the hold.
func keepGrowth(verdict clusterVerdict) result {
	judged, newest := verdict.result, verdict.newest()
	if newest.Cluster.Name == "" {
		return judged
	}

	before := newest.Cluster.WorkerSizes()
	sizes := addFreeGrowth(verdict.judgedRules.newest().parseRules(), newest.Cluster, verdict.wanted.Cluster).WorkerSizes()
	maps.DeleteFunc(sizes, func(group string, size desired.Size) bool {
		hasPassed := slices.ContainsFunc(judged.waiting, func(m passedMerge) bool { return slices.Contains(m.grown, group) })
		return size == before[group] || (size.Min == before[group].Min && !hasPassed)
	})
	if len(sizes) == 0 {
		return judged
	}

	newest.Cluster = newest.Cluster.WithAtLeast(sizes)
	judged.reached, judged.settled = append(slices.Clip(judged.reached), newest), newest
	return judged
}

// store writes a verdict to the cluster's state store, unless that has it. It returns the serial, which is zero if there is no document.
func (p *Pass) store(ctx context.Context, before past, verdict clusterVerdict) (serial int64, _ error) {
	settled := verdict.settled
	isKnown := settled.Cluster.ConfigBase != "" && !verdict.entry.MayExist
	isNeeded := before.stored.Serial != 0 || before.entry.Serial != 0 || verdict.judgedRules.hasRules()
	if !isKnown || !isNeeded || p.check.cfg.OnlyMonitors() {
		return before.stored.Serial, nil
	}

	// Say that a commit puts dev's configBase inside prod's. Its reconcile refuses that, and nothing must have been written there.
	isNewPlace := before.stored.Serial == 0 || before.entry.ConfigBase != settled.Cluster.ConfigBase
	if isNewPlace && p.check.cfg.HasClaimConflict(ctx, settled.Cluster) {
		return before.stored.Serial, nil
	}

	next := before.stored.withVersion(settled.Version, settled.commit)
	inForce := verdict.judgedRules.newest()
	next.Rules, next.RulesCommit = inForce.Rules, inForce.commit
	for _, pull := range verdict.pulls {
		next.Used = keepLast(append(slices.Clip(next.Used), pull.Head))
	}
	if verdict.refusal.err == nil {
		next.Approved = nil
		for _, waiting := range verdict.waiting {
			next.Approved = keepLast(append(next.Approved, waiting.approved...))
		}
	}
	if before.stored.Serial != 0 && next.says(before.stored) {
		return before.stored.Serial, nil
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	name := settled.Cluster.Name
	seen := max(p.check.findKnown(name).Serial, before.entry.Serial)
	next.Serial = nextSerial(seen)

	// A store that the cluster leaves must not go on authorizing the manifests from before.
	locations := []desired.Cluster{settled.Cluster}
	if old := before.entry.locate(name); old.ConfigBase != settled.Cluster.ConfigBase && before.stored.Serial != 0 {
		locations = append(locations, old)
	}
	for _, location := range locations {
		store, err := p.check.cfg.ClusterStore(ctx, location)
		if err == nil {
			err = overwrite(ctx, store, next, seen)
		}
		if err != nil {
			return 0, err
		}
	}

	p.check.remember(name, next)
	return next.Serial, nil
}
