package sync

import (
	"context"
	"fmt"
	"maps"
	"path"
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

// poll asks for the head of the branch, and returns the clusters whose manifests changed.
func (s *controller) poll(ctx context.Context) []string {
	if !s.cfg.Leads(ctx) {
		return nil
	}
	commit, err := s.cfg.Repository.Head(ctx)
	s.cfg.OnPoll(err)
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Error("cannot poll the repository", "error", err)
		}
		return nil
	}
	s.mu.Lock()
	unmoved := commit.Hash == s.head.Hash || commit.Hash == s.refused
	s.mu.Unlock()
	if unmoved {
		return s.reread(ctx)
	}
	if was := s.rewritten(commit); was != "" {
		s.tellRewritten(ctx, commit, was)
	}
	commit, apply := s.admit(ctx, commit)
	if !apply {
		return nil
	}
	book, read := s.readRules(ctx, commit)
	if !read {
		return nil
	}
	changed := s.take(ctx, commit, book)
	if err := s.cfg.Promotion.Follow(ctx); err != nil {
		s.cfg.Log.Error("cannot tell which rules are agreed to", "commit", commit.Hash, "error", err)
	}
	return changed
}

// reread reads the commit that counts once more, if another repository claimed one of its clusters or gave
// one up.
func (s *controller) reread(ctx context.Context) []string {
	s.mu.Lock()
	head := s.head
	s.mu.Unlock()
	if !s.cfg.Claimant.disputed() || head.Hash == "" {
		return nil
	}
	return s.take(ctx, head, s.cfg.Promotion.Current())
}

// take makes the manifests of a commit those that count.
func (s *controller) take(ctx context.Context, commit gitrepo.Commit, book promotion.Rulebook) []string {
	units, err := s.manifests.At(commit.Hash, book.Rules.StateStore)
	if err != nil {
		s.cfg.Log.Error("cannot read the manifests", "commit", commit.Hash, "error", err)
		s.fail(ctx, commit.Hash, "quorate/manifests", commitstatus.Error, condition.Of(condition.CommitUnreadable, "why", err))
		return nil
	}
	s.mu.Lock()
	old := s.units
	s.mu.Unlock()
	if old == nil && commit.Previous != "" {
		// What an earlier process saw last tells of manifests that vanished while no service ran. It may be gone.
		old, _ = s.manifests.At(commit.Previous, book.Rules.StateStore)
		s.keepOwn(old)
	}
	s.fallBack(commit.Hash, book.Rules.StateStore, units)
	s.keepOwn(units)
	if err := s.refuseRivals(units); err != nil {
		s.cfg.Log.Error("nothing is taken from this commit, for it cannot be noted what it describes", "commit", commit.Hash, "error", err)
		return nil
	}
	s.report(ctx, commit.Hash, old, units)
	s.cfg.OnHead(commit, units)

	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.replace(units)
	s.head, s.units = commit, units
	changed = append(changed, s.takeRules(commit, book)...)
	slices.Sort(changed)
	return slices.Compact(changed)
}

// maxInvalid bounds the invalid versions of a unit that are read in search of a valid one.
const maxInvalid = 10

// fallBack gives each unit with errors the clusters of its last valid version, so that a typo strands no roll and stops no
// repair (ADR 24). They come from Git, where a restarted service and a standby find them, too.
func (s *controller) fallBack(commit, store string, units map[string]manifests.Unit) {
	described := manifests.Paths(units)
	for path, u := range units {
		elsewhere := func(c desired.Cluster) bool {
			return slices.ContainsFunc(described[c.Name], func(other string) bool { return other != path })
		}
		if len(u.Errors()) == 0 || slices.ContainsFunc(u.Clusters, elsewhere) {
			continue
		}
		if clusters, at, err := s.lastValid(commit, store, path); err != nil {
			s.cfg.Log.Error("cannot read the last valid manifests, so their clusters are not repaired", "path", path, "error", err)
		} else if len(clusters) > 0 {
			u.Clusters, u.LastValid = slices.DeleteFunc(slices.Clone(clusters), elsewhere), at
			units[path] = u
		}
	}
}

// lastValid are the clusters of a unit at the newest earlier commit where it has no error.
func (s *controller) lastValid(commit, store, unit string) (_ []desired.Cluster, at string, err error) {
	for range maxInvalid {
		last, err := s.cfg.Repository.Landings("", commit, promotion.Cluster{Unit: unit}.Has)
		if err != nil || len(last) == 0 || last[0].Parent == "" {
			return nil, "", err
		}
		commit = last[0].Parent
		units, err := s.manifests.At(commit, store)
		var all manifests.Unit
		for at, u := range units {
			if at == unit || gitrepo.IsYAML(at) && path.Dir(at) == unit { // a broken file makes one unit of a folder of one-file clusters
				all.Clusters, all.Problems = append(all.Clusters, u.Clusters...), append(all.Problems, u.Problems...)
			}
		}
		if len(all.Errors()) == 0 {
			return all.Clusters, commit, err
		}
	}
	return nil, "", fmt.Errorf("its last %d versions are invalid", maxInvalid)
}

// keepOwn drops the clusters that are followed elsewhere, and the units that hold no others.
func (s *controller) keepOwn(units map[string]manifests.Unit) {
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

// refuseRivals refuses every unit with a cluster that another repository of this service describes, too.
func (s *controller) refuseRivals(units map[string]manifests.Unit) error {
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

// report posts what is wrong with the manifests of the commit: problems, and
// clusters whose manifest is gone.
func (s *controller) report(ctx context.Context, commit string, old, units map[string]manifests.Unit) {
	for _, path := range slices.Sorted(maps.Keys(units)) {
		status := commitstatus.Status{Commit: commit, Context: "quorate/manifests/" + word(path), State: commitstatus.Success, Description: "the manifests are valid"}
		if refused := units[path].Errors(); len(refused) > 0 {
			status.State, status.Description = commitstatus.Failure, commitstatus.Describe(condition.Of(condition.ManifestInvalid, "why", desired.Brief(refused)))
			for _, p := range refused {
				s.cfg.Log.Error("problem", "at", p.String())
			}
		} else if len(old[path].Errors()) == 0 {
			continue // it was valid and is: there is nothing new to post
		}
		s.say(ctx, status)
	}
	now, before := manifests.Clusters(units), manifests.Clusters(old)
	for name, paths := range manifests.Paths(old) {
		if _, stays := now[name]; !stays && len(units[paths[0]].Errors()) == 0 { // manifests with errors may still describe it
			s.tasks.Go(func() { s.tellVanished(ctx, commit, before[name]) })
		}
	}
}

// replace installs the clusters of the units and returns those whose manifest is new
// or changed. A cluster at work goes on with what it began, and is run again after.
func (s *controller) replace(units map[string]manifests.Unit) []string {
	var changed []string
	clusters := map[string]*member{}
	for path, u := range units {
		if len(u.Errors()) > 0 && u.LastValid == "" {
			continue
		}
		for _, c := range u.Clusters {
			m, known := s.clusters[c.Name]
			if !known {
				m = &member{}
			}
			if !known || m.unit != path || s.units[path].Hash != u.Hash {
				changed = append(changed, c.Name)
			}
			m.want, m.unit, m.lastValid = c, path, u.LastValid
			clusters[c.Name] = m
			s.checkDrift(c.Name, c.Policy.DriftSchedule)
		}
	}
	for name := range s.clusters {
		if clusters[name] == nil {
			s.cfg.Schedule.Settles(name)
			s.checkDrift(name, "")
		}
	}
	s.clusters = clusters
	return changed
}

// checkDrift gives a cluster its own schedule of checks for drift.
func (s *controller) checkDrift(cluster, line string) {
	if err := s.cfg.Schedule.ChecksDrift(cluster, line); err != nil {
		s.cfg.Log.Error("drift is checked with that of all others", "cluster", cluster, "error", err)
	}
}

// word makes a path fit for a status context, which has no spaces.
func word(path string) string {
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
