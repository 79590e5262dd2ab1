package sync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// poll reads the head of the branch, and returns the clusters whose manifests changed. The error is Git's.
func (s *controller) poll(ctx context.Context) ([]string, error) {
	commit, err := s.cfg.Repository.Head(ctx)
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Error("cannot poll the repository", "error", err)
		}
		return nil, err
	}
	if err := s.exchangeReports(ctx); err != nil {
		return nil, err
	}
	return s.advance(ctx, commit), nil
}

// advance moves to a commit, if it may be applied.
func (s *controller) advance(ctx context.Context, commit gitrepo.Commit) []string {
	s.mu.Lock()
	unmoved := commit.Hash == s.head.Hash || commit.Hash == s.refused
	s.mu.Unlock()
	if unmoved {
		return s.rereadIfNeeded(ctx)
	}
	if was := s.rewrittenHead(commit); was != "" {
		s.reportForcePush(ctx, commit, was)
	}
	commit, apply := s.verifyCommit(ctx, commit)
	if !apply {
		return nil
	}
	book, read := s.readRules(ctx, commit)
	if !read {
		return nil
	}
	changed := s.acceptCommit(ctx, commit, book)
	if err := s.cfg.Promotion.Follow(ctx); err != nil {
		s.cfg.Log.Error("cannot tell which rules are agreed to", "commit", commit.Hash, "error", err)
	}
	return changed
}

// rereadIfNeeded reads the commit that counts once more, if another repository claimed one of its clusters or gave
// one up, or if kops could not be run on its templates.
func (s *controller) rereadIfNeeded(ctx context.Context) []string {
	s.mu.Lock()
	head := s.head
	retry := false
	for _, u := range s.units {
		retry = retry || u.Retry
	}
	s.mu.Unlock()
	if !s.cfg.Claimant.disputed() && !retry || head.Hash == "" {
		return nil
	}
	return s.acceptCommit(ctx, head, s.cfg.Promotion.Current())
}

// acceptCommit makes the manifests of a commit those that count.
func (s *controller) acceptCommit(ctx context.Context, commit gitrepo.Commit, book promotion.Rulebook) []string {
	var foreign map[string]promotion.Cluster
	units, err := s.manifests.At(commit.Hash, book.Rules.StateStore)
	if err == nil {
		foreign, err = s.readForeignClusters(commit.Hash, book, units)
	}
	if ctx.Err() != nil {
		return nil // templates whose expansion was interrupted are not invalid
	}
	if err != nil {
		s.cfg.Log.Error("cannot read the manifests", "commit", commit.Hash, "error", err)
		if errors.Is(err, gitrepo.ErrPathMissing) { // the roll-up names the shard, and is replaced once --path is corrected
			s.postFailure(ctx, commit.Hash, s.rollUpContext(), commitstatus.Error, condition.Of(condition.FolderMissing, "path", s.cfg.Path))
		} else {
			s.postFailure(ctx, commit.Hash, "quorate/manifests", commitstatus.Error, condition.Of(condition.CommitUnreadable, "why", err))
		}
		return nil
	}
	s.mu.Lock()
	old := s.units
	s.mu.Unlock()
	if old == nil && commit.Previous != "" {
		// What an earlier process saw last tells of manifests that vanished while no service ran. It may be gone.
		old, _ = s.manifests.At(commit.Previous, book.Rules.StateStore)
		s.dropForeignClusters(old)
	}
	s.dropForeignClusters(units)
	if err := s.refuseDuplicateClusters(units); err != nil {
		s.cfg.Log.Error("nothing is taken from this commit, for it cannot be noted what it describes", "commit", commit.Hash, "error", err)
		return nil
	}
	s.mu.Lock()
	s.foreign = foreign
	members := s.members(units)
	s.mu.Unlock()
	s.reportManifests(ctx, commit.Hash, old, units, members)
	s.cfg.OnHead(commit, units, slices.Sorted(maps.Keys(members)))

	s.mu.Lock()
	changed := s.replaceMembers(units, members)
	before := s.cfg.Promotion.Current()
	s.units = units
	changed = append(changed, s.acceptRules(commit, book)...)
	s.markTouched(changed, before, book)
	s.head = commit
	s.mu.Unlock()
	s.postRollUp(ctx)
	slices.Sort(changed)
	return slices.Compact(changed)
}

// dropForeignClusters drops the clusters that are followed elsewhere, and the units that hold no others.
func (s *controller) dropForeignClusters(units map[string]manifests.Unit) {
	if s.cfg.Own == nil {
		return
	}
	for path, u := range units {
		had := len(u.Clusters)
		u.Clusters = slices.DeleteFunc(slices.Clone(u.Clusters), func(c desired.Cluster) bool { return !s.cfg.Own(c.Name) })
		if units[path] = u; had > 0 && len(u.Clusters) == 0 {
			delete(units, path)
		}
	}
}

// refuseDuplicateClusters refuses every unit with a cluster that another repository of this service owns.
func (s *controller) refuseDuplicateClusters(units map[string]manifests.Unit) error {
	unreadable := slices.ContainsFunc(slices.Collect(maps.Values(units)), func(u manifests.Unit) bool { return len(u.Errors()) > 0 })
	rivals, err := s.cfg.Claimant.claim(slices.Collect(maps.Keys(manifests.Clusters(units))), unreadable)
	if err != nil {
		return err
	}
	for path, u := range units {
		for _, c := range u.Clusters {
			if others := rivals[c.Name]; len(others) > 0 {
				units[path] = units[path].Refuse(path, fmt.Sprintf("cluster %s is described in this repository and in %s; keep one", c.Name, strings.Join(others, " and ")))
			}
		}
	}
	return nil
}

const manifestsPrefix = "quorate/manifests/"

// manifestsContext is the context of the status for the manifests at a path.
func manifestsContext(path string) string { return manifestsPrefix + statusContext(path) }

// reportManifests posts what is wrong with the manifests of the commit: problems, and
// clusters whose manifest is gone.
func (s *controller) reportManifests(ctx context.Context, commit string, old, units map[string]manifests.Unit, members map[string]member) {
	for _, path := range slices.Sorted(maps.Keys(units)) {
		status := commitstatus.Status{Commit: commit, Context: manifestsContext(path), State: commitstatus.Success, Description: "the manifests are valid"}
		if refused := units[path].Errors(); len(refused) > 0 {
			status.State, status.Description = commitstatus.Failure, commitstatus.Describe(condition.Of(condition.ManifestInvalid, "why", desired.Brief(refused)))
			for _, p := range refused {
				s.cfg.Log.Error("problem", "at", p.String())
			}
		} else if len(old[path].Errors()) == 0 {
			continue // it was valid and is: there is nothing new to post
		}
		s.postStatus(ctx, status)
	}
	now := manifests.Clusters(units)
	before := manifests.Clusters(old)
	s.mu.Lock()
	for name, m := range s.clusters {
		if _, described := before[name]; !described {
			before[name] = m.want // its manifests were invalid, or could not be read
		}
	}
	for name, c := range before {
		if folder := s.movedTo(name); folder != "" {
			s.startMoveReport(ctx, commit, c, folder)
			delete(before, name)
		}
	}
	s.mu.Unlock()
	paths := manifests.Paths(old)
	for name, c := range before {
		_, described := now[name]
		next, held := members[name]
		held = held && !errors.Is(next.skip, errManifestGone)
		invalid := slices.ContainsFunc(paths[name], func(path string) bool { return len(units[path].Errors()) > 0 }) // they may still describe it
		if !described && !held && !invalid {
			s.startRemovalReport(ctx, commit, c)
		}
	}
}

// replaceMembers installs the members and returns those whose manifests are new or changed. A running reconcile goes on with
// what it began, and is followed by another.
func (s *controller) replaceMembers(units map[string]manifests.Unit, members map[string]member) []string {
	var changed []string
	clusters := map[string]*member{}
	for name, next := range members {
		m, known := s.clusters[name]
		if !known {
			m = &member{}
		}
		if !known || m.unit != next.unit || s.units[next.unit].Hash != units[next.unit].Hash || (m.skip == nil) != (next.skip == nil) {
			changed = append(changed, name)
		}
		m.want = next.want
		m.unit = next.unit
		m.skip = next.skip
		m.files = units[next.unit].Hash
		clusters[name] = m
		s.scheduleDrift(name, m.want.Policy.DriftSchedule)
	}
	for name := range s.clusters {
		if clusters[name] == nil {
			s.forget(name)
		}
	}
	s.clusters = clusters
	maps.DeleteFunc(s.inventory, func(name string, _ inventoryEntry) bool { return clusters[name] == nil })
	s.saveInventory()
	return changed
}

// scheduleDrift gives a cluster its own schedule of checks for drift.
func (s *controller) scheduleDrift(cluster, line string) {
	if err := s.cfg.Schedule.ChecksDrift(cluster, line); err != nil {
		s.cfg.Log.Error("drift is checked with that of all others", "cluster", cluster, "error", err)
	}
}

// statusContext makes a path fit for a status context, which has no spaces.
func statusContext(path string) string {
	if path == "" || path == "." {
		return "root"
	}
	return strings.Map(func(r rune) rune {
		if r == ' ' || !printable.Rune(r) {
			return '_'
		}
		return r
	}, path)
}
