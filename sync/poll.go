package sync

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/promotion"
)

// A poller reads new commits into the set of managed clusters.
type poller struct {
	cfg       controllerConfig
	set       *clusterSet
	gate      *headGate
	poster    *statusPoster
	reporter  *commitReporter
	manifests *manifests.Reader
	// repoManifests reads the manifests of the whole repository, to find the clusters outside Path.
	repoManifests *manifests.Reader
}

// poll fetches the head of the branch, and returns the clusters whose manifests have changed. An error comes from Git.
func (p *poller) poll(ctx context.Context) ([]string, error) {
	commit, err := p.cfg.Repository.Head(ctx)
	if err != nil {
		if ctx.Err() == nil {
			p.cfg.Log.Error("cannot poll the repository", "error", err)
		}
		return nil, err
	}

	changed, refused := p.advanceHead(ctx, commit)
	if ctx.Err() == nil {
		p.cfg.OnVerdict(ctx, headVerdict{
			commit:  commit.Hash,
			refused: refused,
			invalid: p.findUnreportedProblems(),
		})
	}
	return changed, nil
}

// A headVerdict says what is wrong with the head of the branch, apart from what the reconciles of its clusters report.
type headVerdict struct {
	commit string
	// refused is why nothing of the commit is applied.
	refused condition.Condition
	// invalid describes the errors in quorate.yaml, and in the manifests of clusters that are not managed yet.
	invalid condition.Condition
}

// findUnreportedProblems returns a condition for the errors that are in the status of no cluster, or zero if there are none.
func (p *poller) findUnreportedProblems() condition.Condition {
	if why := p.cfg.Promotion.CurrentRulebook().InvalidReason(); why.IsSet() {
		return why
	}

	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	hasCluster := map[string]bool{}
	for _, managed := range p.set.clusters {
		hasCluster[managed.unit] = true
	}

	var problems []desired.Problem
	for _, path := range slices.Sorted(maps.Keys(p.set.units)) {
		if !hasCluster[path] {
			problems = append(problems, p.set.units[path].Errors()...)
		}
	}
	if len(problems) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(problems))
}

// advanceHead makes a commit the controller's head, the commit that it applies, and returns the clusters that need a reconcile.
// If the commit's signature is refused or it cannot be read, refused says why.
func (p *poller) advanceHead(ctx context.Context, commit gitrepo.Commit) (changed []string, refused condition.Condition) {
	current := p.set.headHash()
	if commit.Hash == current {
		return p.rereadIfNeeded(ctx), condition.Condition{}
	}

	commit, refused = p.gate.admitHead(ctx, commit)
	if refused.IsSet() && current == "" {
		// A service that starts on a refused head still needs manifests to repair its clusters.
		commit = p.gate.lastTrusted()
	}
	if commit.Hash == "" {
		return p.rereadIfNeeded(ctx), refused
	}

	book, unreadable := p.readRules(ctx, commit)
	if unreadable.IsSet() {
		return nil, unreadable
	}
	changed, unreadable = p.acceptCommit(ctx, commit, book)
	if unreadable.IsSet() {
		return nil, unreadable
	}
	return changed, refused
}

// rereadIfNeeded reads the manifests of the current head again if kops could not be run on its templates. It returns the
// clusters that need a reconcile.
func (p *poller) rereadIfNeeded(ctx context.Context) []string {
	p.set.mu.Lock()
	head := p.set.head
	retry := false
	for _, unit := range p.set.units {
		retry = retry || unit.Retry
	}
	p.set.mu.Unlock()
	if !retry || head.Hash == "" {
		return nil
	}

	changed, _ := p.acceptCommit(ctx, head, p.cfg.Promotion.CurrentRulebook()) // after a failure, the manifests stay invalid
	return changed
}

// acceptCommit reads the manifests of a commit, reports their problems, and makes the commit the controller's head. It returns
// the sorted names of the clusters that need a reconcile. If the commit cannot be read, it returns why instead.
func (p *poller) acceptCommit(
	ctx context.Context, commit gitrepo.Commit, book promotion.Rulebook,
) (changed []string, unreadable condition.Condition) {
	units, unmanaged, err := p.readManifests(commit.Hash, book)
	if ctx.Err() != nil {
		return nil, condition.Condition{} // templates whose expansion was interrupted are not invalid
	}
	if err != nil {
		return nil, p.reporter.reportUnreadable(ctx, commit.Hash, err)
	}

	p.set.mu.Lock()
	old := p.set.units
	p.set.mu.Unlock()
	if old == nil && commit.Previous != "" {
		// The commit that the previous process saw last shows which manifests were removed while no service ran. The error is
		// ignored, because that commit may no longer exist.
		old, _ = p.manifests.At(commit.Previous, book.Rules.StateStore)
	}

	p.set.mu.Lock()
	members := p.set.clustersToManage(units)
	p.set.mu.Unlock()
	p.reporter.reportManifests(ctx, commit.Hash, old, units)
	p.reporter.reportRemovals(ctx, commit.Hash, old, units, members)
	p.cfg.OnHead(commit, units, slices.Sorted(maps.Keys(members)))

	p.set.mu.Lock()
	changed = p.set.replaceClusters(units, members)
	before := p.cfg.Promotion.CurrentRulebook()
	p.set.units = units
	unblocked := p.acceptRules(commit, book, unmanaged)
	changed = append(changed, unblocked...)
	p.set.markAffected(changed, before, book) // it needs the previous head
	p.set.head = commit
	p.set.mu.Unlock()

	p.reporter.postRollUp(ctx)
	slices.Sort(changed)
	return slices.Compact(changed), condition.Condition{}
}

// readManifests returns the units in the service's folder by path, and the clusters outside that folder.
func (p *poller) readManifests(commit string, book promotion.Rulebook) (map[string]manifests.Unit, []promotion.Cluster, error) {
	units, err := p.manifests.At(commit, book.Rules.StateStore)
	if err != nil {
		return nil, nil, err
	}
	unmanaged, err := p.readUnmanagedClusters(commit, book, units)
	if err != nil {
		return nil, nil, err
	}
	return units, unmanaged, nil
}
