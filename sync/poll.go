package sync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reporting"
)

// A poller reads new commits into the set of managed clusters.
type poller struct {
	cfg       controllerConfig
	set       *clusterSet
	gate      *headGate
	reporter  *reporting.Reporter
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
		p.cfg.Subscriber.onVerdict(ctx, headVerdict{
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
		return nil, p.reporter.ReportUnreadable(ctx, commit.Hash, err)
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
	p.reporter.ReportManifests(ctx, commit.Hash, old, units)
	p.reportRemovals(ctx, commit.Hash, old, units, members)
	p.cfg.Subscriber.onHead(commit, units, slices.Sorted(maps.Keys(members)))

	p.set.mu.Lock()
	changed = p.set.replaceClusters(units, members)
	before := p.cfg.Promotion.CurrentRulebook()
	p.set.units = units
	unblocked := p.acceptRules(commit, book, unmanaged)
	changed = append(changed, unblocked...)
	p.reporter.SetHead(commit.Hash, p.set.describeMembers(changed, before, book))
	p.set.head = commit
	p.set.mu.Unlock()

	p.reporter.PostRollUp(ctx)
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

// enforcementTimeout bounds the question to the Git host whether it enforces approvals.
const enforcementTimeout = 10 * time.Second

// readRules reads the rules of a commit, and posts a status if they are invalid, have changed, or ask for approvals that may not be
// enforced. If they cannot be read right now, it returns why. The caller must then not accept the commit yet.
func (p *poller) readRules(ctx context.Context, commit gitrepo.Commit) (promotion.Rulebook, condition.Condition) {
	book, err := p.cfg.Promotion.Read(commit.Hash)
	if err != nil {
		return promotion.Rulebook{}, p.reporter.ReportUnreadableRules(ctx, commit.Hash, err)
	}
	for _, problem := range book.Problems {
		p.cfg.Log.Error("the rules are invalid", "at", problem.String())
	}

	var unenforced condition.Condition
	if book.Rules.HasApprovals() {
		limited, cancel := context.WithTimeout(ctx, enforcementTimeout)
		unenforced = p.cfg.Backend.checkEnforcement(limited)
		cancel()
	}

	p.reporter.ReportRules(ctx, commit.Hash, book, unenforced)
	return book, condition.Condition{}
}

// acceptRules gives the rules and the clusters of a newly read commit to the evaluator of quorate.yaml. It returns the clusters
// that may no longer have to wait. The caller must hold p.set.mu.
func (p *poller) acceptRules(commit gitrepo.Commit, book promotion.Rulebook, unmanaged []promotion.Cluster) []string {
	var clusters []promotion.Cluster
	for name, managed := range p.set.clusters {
		if managed.skipErr == nil {
			clusters = append(clusters, promotion.Cluster{
				Name:          name,
				Path:          managed.want.File,
				Digest:        managed.want.SpecDigest,
				UnsizedDigest: managed.want.UnsizedDigest,
			})
		}
	}

	for path, unit := range p.set.units {
		if len(unit.Errors()) > 0 {
			clusters = append(clusters, describeInvalidUnit(path, unit))
		}
	}
	return p.cfg.Promotion.SetHead(commit, book, append(clusters, unmanaged...))
}

// describeInvalidUnit returns a placeholder cluster for a folder or file of invalid manifests. Clusters that must change after it
// then keep waiting.
func describeInvalidUnit(path string, unit manifests.Unit) promotion.Cluster {
	file := unit.Errors()[0].File
	if unit.Template != nil {
		file = unit.Template.Config // the problem may be in a shared file, which is in no environment
	}
	return promotion.Cluster{Name: path, Path: file, ReadError: "its manifests have problems"}
}

// readUnmanagedClusters returns the clusters outside the service's folder, so that the rules do not take their environments for
// empty. own are the units, each a folder or file of manifests, inside the folder. It adds an error to each of them that
// duplicates a cluster outside.
func (p *poller) readUnmanagedClusters(
	commit string, book promotion.Rulebook, own map[string]manifests.Unit,
) ([]promotion.Cluster, error) {
	folder := p.cfg.Path
	isStandalone := p.cfg.Shard == "" && book.Text == ""
	if folder == "" || isStandalone {
		return nil, nil
	}

	units, err := p.repoManifests.At(commit, book.Rules.StateStore)
	if err != nil {
		return nil, fmt.Errorf("read the clusters outside of %s: %w", folder, err)
	}

	var unmanaged []promotion.Cluster
	for unitPath, unit := range units {
		switch {
		case unitPath == folder || strings.HasPrefix(unitPath, folder+"/"):
			refuseDuplicates(own, unit.Duplicates)
		case len(unit.Errors()) > 0:
			placeholder := describeInvalidUnit(unitPath, unit)
			placeholder.Unmanaged = true
			unmanaged = append(unmanaged, placeholder)
		default:
			for _, cluster := range unit.Clusters {
				unmanaged = append(unmanaged, promotion.Cluster{
					Name:      cluster.Name,
					Path:      cluster.File,
					Unmanaged: true,
				})
			}
		}
	}
	return unmanaged, nil
}

// refuseDuplicates adds an error to each own unit that names one of the duplicated clusters. This keeps a shard from applying a
// copy of another shard's manifests to that shard's cluster.
func refuseDuplicates(own map[string]manifests.Unit, duplicates map[string]desired.Problem) {
	for _, name := range slices.Sorted(maps.Keys(duplicates)) {
		for unitPath, unit := range own {
			if _, refused := unit.Duplicates[name]; !refused && slices.Contains(unit.Names, name) {
				own[unitPath] = unit.WithConflicts(duplicates[name])
			}
		}
	}
}

// reportRemovals reports the clusters whose manifests a commit has removed. members are the clusters to manage from now on.
func (p *poller) reportRemovals(
	ctx context.Context, commit string, old, units map[string]manifests.Unit, members map[string]managedCluster,
) {
	before := manifests.Clusters(old)
	p.set.mu.Lock()
	for name, managed := range p.set.clusters {
		if _, described := before[name]; !described {
			before[name] = managed.want // its manifests were invalid, or could not be read
		}
	}
	p.set.mu.Unlock()

	current := manifests.Clusters(units)
	oldPaths := manifests.Paths(old)
	isInvalid := func(path string) bool { return len(units[path].Errors()) > 0 }
	for name, cluster := range before {
		if _, described := current[name]; described {
			continue
		}
		if next, isMember := members[name]; isMember && !errors.Is(next.skipErr, errManifestGone) {
			continue
		}
		if slices.ContainsFunc(oldPaths[name], isInvalid) {
			continue // invalid manifests may still describe the cluster
		}
		p.reporter.StartRemovalReport(ctx, commit, cluster)
	}
}
