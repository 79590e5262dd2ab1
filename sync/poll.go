package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/authorization"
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
	// approvals is nil for a service that only plans.
	approvals *authorization.Check

	// headBook has the rules that the head has, and accepted what may be applied of it.
	headBook promotion.Rulebook
	accepted authorizedHead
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
	if why := p.accepted.rulesHold; why.Who.IsPerson() {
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
	isDue := p.approvals != nil && p.approvals.IsDue(ctx)
	current := p.set.headHash()
	if commit.Hash == current {
		return p.rereadIfNeeded(ctx, isDue), condition.Condition{}
	}

	commit, refused = p.gate.admitHead(ctx, commit)
	if refused.IsSet() && current == "" {
		// A service that starts on a refused head still needs manifests to repair its clusters.
		commit = p.gate.lastTrusted()
	}
	if commit.Hash == "" {
		return p.rereadIfNeeded(ctx, isDue), refused
	}

	book, err := p.cfg.Promotion.Read(commit.Hash)
	if err != nil {
		return nil, p.reporter.ReportUnreadableRules(ctx, commit.Hash, err)
	}

	head, err := p.readAuthorized(ctx, commit.Hash, book)
	if ctx.Err() != nil {
		return nil, condition.Condition{} // templates whose expansion was interrupted are not invalid
	}
	if err != nil {
		p.reportRules(ctx, commit.Hash, authorizedHead{book: book})
		return nil, p.reporter.ReportUnreadable(ctx, commit.Hash, err)
	}

	p.headBook = book
	p.reportRules(ctx, commit.Hash, head)
	return p.acceptCommit(ctx, commit, head), refused
}

// rereadIfNeeded reads the current head again if kops could not be run on its templates, or if the check of its approvals is due. It
// returns the clusters that need a reconcile.
func (p *poller) rereadIfNeeded(ctx context.Context, isDue bool) []string {
	p.set.mu.Lock()
	commit := p.set.head
	retry := false
	for _, unit := range p.set.units {
		retry = retry || unit.Retry
	}
	p.set.mu.Unlock()
	if commit.Hash == "" || (!retry && !isDue) {
		return nil
	}

	head, err := p.readAuthorized(ctx, commit.Hash, p.headBook)
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		p.reporter.ReportUnreadable(ctx, commit.Hash, err) // the manifests stay as they were
		return nil
	case !retry && head.hasSameHolds(p.accepted):
		return nil
	}

	commit.Previous = "" // what has changed since then is reported already
	p.reportRules(ctx, commit.Hash, head)
	return p.acceptCommit(ctx, commit, head)
}

// acceptCommit reports the problems of a commit's manifests, and makes it the controller's head. It returns the sorted names of the
// clusters that need a reconcile.
func (p *poller) acceptCommit(ctx context.Context, commit gitrepo.Commit, head authorizedHead) (changed []string) {
	book, units := head.book, head.units
	p.accepted = head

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
	p.set.applyHolds(members, head.holds)
	p.set.mu.Unlock()
	p.reporter.ReportManifests(ctx, commit.Hash, old, units)
	p.reportRemovals(ctx, commit.Hash, old, units, members)
	p.cfg.Subscriber.onHead(commit, units, slices.Sorted(maps.Keys(members)))

	p.set.mu.Lock()
	changed = p.set.replaceClusters(units, members)
	before := p.cfg.Promotion.CurrentRulebook()
	p.set.units = units
	unblocked := p.acceptRules(commit, book, head.unmanaged)
	changed = append(changed, unblocked...)
	p.reporter.SetHead(commit.Hash, p.set.describeMembers(changed, before, book))
	p.set.head = commit
	p.set.mu.Unlock()

	p.reporter.PostRollUp(ctx)
	slices.Sort(changed)
	return slices.Compact(changed)
}

// readManifests returns the units in the service's folder by path, and the clusters outside that folder.
func (p *poller) readManifests(commit string, book promotion.Rulebook) (map[string]manifests.Unit, []promotion.Cluster, error) {
	units, err := p.manifests.At(commit, book.Rules.StateStore)
	if err != nil {
		return nil, nil, err
	}
	refuseUncovered(units, book.Rules)

	unmanaged, err := p.readUnmanagedClusters(commit, book, units)
	if err != nil {
		return nil, nil, err
	}
	return units, unmanaged, nil
}

// enforcementTimeout bounds the question to the Git host whether it enforces approvals.
const enforcementTimeout = 10 * time.Second

// reportRules posts a status if the rules of a commit are invalid, are not authorised, or have changed. Only then, and after a start, is
// the Git host asked whether it enforces their approvals.
func (p *poller) reportRules(ctx context.Context, commit string, head authorizedHead) {
	book := head.book
	for _, problem := range book.Problems {
		p.cfg.Log.Error("the rules are invalid", "at", problem.String())
	}
	if head.rulesHold.IsSet() {
		p.reporter.ReportHeldRules(ctx, commit, head.rulesHold)
		return
	}

	isNew := book.Text != p.cfg.Promotion.CurrentRulebook().Text || p.accepted.rulesHold.IsSet()
	var unenforced condition.Condition
	if isNew && book.Rules.HasApprovals() {
		limited, cancel := context.WithTimeout(ctx, enforcementTimeout)
		unenforced = p.cfg.Backend.checkEnforcement(limited)
		cancel()
	}
	p.reporter.ReportRules(ctx, commit, book, isNew, unenforced)
}

// acceptRules gives the rules and the clusters of a newly read commit to the evaluator of quorate.yaml. It returns the clusters
// that may no longer have to wait. The caller must hold p.set.mu.
func (p *poller) acceptRules(commit gitrepo.Commit, book promotion.Rulebook, unmanaged []promotion.Cluster) []string {
	var clusters []promotion.Cluster
	for name, managed := range p.set.clusters {
		// Later environments must not take the old manifests of a held cluster for a test of the head's.
		if managed.hold.Reason.IsSet() {
			path := cmp.Or(managed.want.File, manifests.Clusters(p.set.units)[name].File)
			clusters = append(clusters, promotion.Cluster{Name: name, Path: path, ReadError: "its manifests are not known to have their approvals"})
		} else if managed.skipErr == nil {
			clusters = append(clusters, promotion.Cluster{
				Name:          name,
				Path:          managed.want.File,
				Digest:        managed.want.SpecDigest,
				UnsizedDigest: managed.want.UnsizedDigest,
				Sizes:         managed.want.WorkerSizes(),
				ImageUses:     managed.want.ImageUses(),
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
				unit = unit.WithConflicts(duplicates[name])
				unit.Duplicates = map[string]desired.Problem{name: duplicates[name]}
				maps.Copy(unit.Duplicates, own[unitPath].Duplicates)
				own[unitPath] = unit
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
