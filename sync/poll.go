package sync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/promotion"
)

// poll fetches the head of the branch, and returns the clusters whose manifests have changed. An error comes from Git.
func (s *controller) poll(ctx context.Context) ([]string, error) {
	commit, err := s.cfg.Repository.Head(ctx)
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Error("cannot poll the repository", "error", err)
		}
		return nil, err
	}
	changed, refused := s.advanceHead(ctx, commit)
	if ctx.Err() == nil {
		s.cfg.OnVerdict(ctx, headVerdict{
			commit:  commit.Hash,
			refused: refused,
			invalid: s.findUnreportedProblems(),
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
func (s *controller) findUnreportedProblems() condition.Condition {
	if why := s.cfg.Promotion.CurrentRulebook().InvalidReason(); why.Code != "" {
		return why
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	hasCluster := map[string]bool{}
	for _, m := range s.clusters {
		hasCluster[m.unit] = true
	}
	var problems []desired.Problem
	for _, path := range slices.Sorted(maps.Keys(s.units)) {
		if !hasCluster[path] {
			problems = append(problems, s.units[path].Errors()...)
		}
	}
	if len(problems) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(problems))
}

// advanceHead makes a commit the controller's head, the commit that it applies, and returns the clusters that need a reconcile.
// If the commit's signature is refused or it cannot be read, refused says why.
func (s *controller) advanceHead(ctx context.Context, commit gitrepo.Commit) (changed []string, refused condition.Condition) {
	s.mu.Lock()
	alreadySeen := commit.Hash == s.head.Hash
	s.mu.Unlock()
	if alreadySeen {
		return s.rereadIfNeeded(ctx), refused
	}
	commit, refused = s.admitHead(ctx, commit)
	if commit.Hash == "" {
		return s.rereadIfNeeded(ctx), refused
	}
	book, unreadable := s.readRules(ctx, commit)
	if unreadable.Code != "" {
		return nil, unreadable
	}
	changed, unreadable = s.acceptCommit(ctx, commit, book)
	if unreadable.Code != "" {
		return nil, unreadable
	}
	return changed, refused
}

// rereadIfNeeded reads the manifests of the current head again if kops could not be run on its templates. It returns the
// clusters that need a reconcile.
func (s *controller) rereadIfNeeded(ctx context.Context) []string {
	s.mu.Lock()
	head := s.head
	retry := false
	for _, u := range s.units {
		retry = retry || u.Retry
	}
	s.mu.Unlock()
	if !retry || head.Hash == "" {
		return nil
	}
	changed, _ := s.acceptCommit(ctx, head, s.cfg.Promotion.CurrentRulebook()) // after a failure, the manifests stay invalid
	return changed
}

// acceptCommit reads the manifests of a commit, reports their problems, and makes the commit the controller's head. It returns
// the sorted names of the clusters that need a reconcile. If the commit cannot be read, it returns why instead.
func (s *controller) acceptCommit(ctx context.Context, commit gitrepo.Commit, book promotion.Rulebook) (changed []string, unreadable condition.Condition) {
	var unmanaged []promotion.Cluster
	units, err := s.manifests.At(commit.Hash, book.Rules.StateStore)
	if err == nil {
		unmanaged, err = s.readUnmanagedClusters(commit.Hash, book, units)
	}
	if ctx.Err() != nil {
		return nil, unreadable // templates whose expansion was interrupted are not invalid
	}
	if err != nil {
		return nil, s.reportUnreadable(ctx, commit.Hash, err)
	}
	s.mu.Lock()
	old := s.units
	s.mu.Unlock()
	if old == nil && commit.Previous != "" {
		// The commit that the previous process saw last shows which manifests were removed while no service ran. The error is
		// ignored, because that commit may no longer exist.
		old, _ = s.manifests.At(commit.Previous, book.Rules.StateStore)
	}
	s.mu.Lock()
	members := s.clustersToManage(units)
	s.mu.Unlock()
	s.reportManifests(ctx, commit.Hash, old, units, members)
	s.cfg.OnHead(commit, units, slices.Sorted(maps.Keys(members)))

	s.mu.Lock()
	changed = s.replaceClusters(units, members)
	before := s.cfg.Promotion.CurrentRulebook()
	s.units = units
	changed = append(changed, s.acceptRules(commit, book, unmanaged)...)
	s.markAffected(changed, before, book)
	s.head = commit
	s.mu.Unlock()
	s.postRollUp(ctx)
	slices.Sort(changed)
	return slices.Compact(changed), unreadable
}

// reportUnreadable logs and posts why the manifests of a commit cannot be read, and returns that as a condition.
func (s *controller) reportUnreadable(ctx context.Context, commit string, err error) condition.Condition {
	s.cfg.Log.Error("cannot read the manifests", "commit", commit, "error", err)
	name := "quorate/manifests"
	why := condition.Of(condition.CommitUnreadable, "why", err)
	if errors.Is(err, gitrepo.ErrPathMissing) {
		name = s.rollUpContext() // this summary status is replaced once --path is corrected
		why = condition.Of(condition.FolderMissing, "path", s.cfg.Path)
	}
	s.postFailure(ctx, commit, name, commitstatus.Error, why)
	return why
}

const manifestsPrefix = "quorate/manifests/"

// manifestsContext returns the context of the commit status for the manifests at a path.
func manifestsContext(path string) string { return manifestsPrefix + statusContext(path) }

// reportManifests posts a status for each unit that is invalid or has become valid again. It also reports the clusters whose
// manifests were removed.
func (s *controller) reportManifests(ctx context.Context, commit string, old, units map[string]manifests.Unit, members map[string]managedCluster) {
	for _, path := range slices.Sorted(maps.Keys(units)) {
		status := commitstatus.Status{Commit: commit, Context: manifestsContext(path), State: commitstatus.Success, Description: "the manifests are valid"}
		if refused := units[path].Errors(); len(refused) > 0 {
			status.State, status.Description = commitstatus.Failure, commitstatus.Describe(condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(refused)))
			for _, p := range refused {
				s.cfg.Log.Error("problem", "at", p.String())
			}
		} else if len(old[path].Errors()) == 0 {
			continue // it is still valid, so there is nothing new to post
		}
		s.postStatus(ctx, status)
	}
	current := manifests.Clusters(units)
	before := manifests.Clusters(old)
	s.mu.Lock()
	for name, m := range s.clusters {
		if _, described := before[name]; !described {
			before[name] = m.want // its manifests were invalid, or could not be read
		}
	}
	s.mu.Unlock()
	paths := manifests.Paths(old)
	for name, c := range before {
		_, described := current[name]
		next, stillManaged := members[name]
		stillManaged = stillManaged && !errors.Is(next.skipErr, errManifestGone)
		invalid := slices.ContainsFunc(paths[name], func(path string) bool { return len(units[path].Errors()) > 0 }) // invalid manifests may still describe the cluster
		if !described && !stillManaged && !invalid {
			s.startRemovalReport(ctx, commit, c)
		}
	}
}

// replaceClusters replaces the set of managed clusters, and returns the names of those whose manifests are new or changed. A
// running reconcile finishes with the manifests that it started with, and another follows it. The caller must hold s.mu.
func (s *controller) replaceClusters(units map[string]manifests.Unit, members map[string]managedCluster) []string {
	var changed []string
	clusters := map[string]*managedCluster{}
	for name, next := range members {
		m, known := s.clusters[name]
		if !known {
			m = &managedCluster{}
		}
		filesChanged := m.unit != next.unit || s.units[next.unit].Hash != units[next.unit].Hash
		validityChanged := (m.skipErr == nil) != (next.skipErr == nil)
		if !known || filesChanged || validityChanged {
			changed = append(changed, name)
		}
		m.want = next.want
		m.unit = next.unit
		m.skipErr = next.skipErr
		m.filesHash = units[next.unit].Hash
		clusters[name] = m
		s.scheduleDrift(name, m.want.Policy.DriftSchedule)
	}
	for name := range s.clusters {
		if clusters[name] == nil {
			s.forgetCluster(name)
		}
	}
	s.clusters = clusters
	maps.DeleteFunc(s.inventory, func(name string, _ inventoryEntry) bool { return clusters[name] == nil })
	s.saveInventory()
	return changed
}

// scheduleDrift sets a cluster's own cron schedule for drift checks. If cron is empty or invalid, the cluster is checked together
// with all others.
func (s *controller) scheduleDrift(cluster, cron string) {
	if err := s.cfg.Schedule.SetDriftSchedule(cluster, cron); err != nil {
		s.cfg.Log.Error("drift is checked with that of all others", "cluster", cluster, "error", err)
	}
}

// statusContext turns a path into a part of a status context, which must not contain spaces or unprintable characters.
func statusContext(path string) string {
	if path == "" || path == "." {
		return "root"
	}
	return strings.Map(func(r rune) rune {
		if r == ' ' || !printable.IsPrintable(r) {
			return '_'
		}
		return r
	}, path)
}
