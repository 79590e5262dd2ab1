package review

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
)

// change is what a pull request does to one cluster.
type change struct {
	name, path string
	// want is the cluster as the merge result has it; as the branch has it, if it is gone.
	want desired.Cluster
	// gone says that no manifest of the cluster is left.
	gone bool
	// behind says that the branch has changed the cluster since the pull request forked, so that its head lacks some of what is planned.
	behind bool
	// unapplied are the commits of the branch that the plan includes, newest first.
	unapplied []Commit
	// store says that the cluster is kept in a state store that the branch names, too.
	store bool
	// described says that the branch has the cluster, or lets a pull request adopt it.
	described bool
	// files stands for the files of the cluster in the merge result.
	files string
}

// touched is all that a pull request does.
type touched struct {
	// landed says that the branch has the pull request already. A host can list one as open just after its merge, and its comment
	// must then stay what the reviewers approved.
	landed   bool
	changes  []change // by name
	problems []desired.Problem
	// conflicts are the files that cannot be merged.
	conflicts []string
	// broken are clusters of the branch whose manifest is no longer valid, sorted.
	broken []string
	// rules says that the pull request changes quorate.yaml.
	rules bool
	// ruled is what that means to clusters.
	ruled []rules.Change
	// branch has the clusters as the branch has them, by name.
	branch map[string]desired.Cluster
	// notExpanded counts the changed clusters whose templates kops has not seen. retry says that it could not be run on some.
	notExpanded int
	retry       bool
}

func (t touched) nothing() bool {
	return len(t.changes) == 0 && len(t.problems) == 0 && !t.rules
}

// errors are the problems that keep the pull request from being planned.
func (t touched) errors() []desired.Problem {
	return slices.DeleteFunc(slices.Clone(t.problems), func(p desired.Problem) bool { return p.Severity != desired.Error })
}

// compare finds what the merge result changes on the branch. Both are units by path.
func compare(branch, merged map[string]manifests.Unit) touched {
	t := touched{branch: manifests.Clusters(branch)}
	now := manifests.Paths(merged)
	for _, path := range slices.Sorted(maps.Keys(merged)) {
		u := merged[path]
		if u.Hash == branch[path].Hash {
			continue
		}
		t.addProblems(u)
		if len(u.Errors()) > 0 {
			for _, c := range branch[path].Clusters {
				t.broken = append(t.broken, c.Name)
			}
			continue
		}
		for _, c := range u.Clusters {
			t.changes = append(t.changes, change{name: c.Name, path: path, want: c, files: u.Hash})
		}
	}
	for _, path := range slices.Sorted(maps.Keys(branch)) {
		if merged[path].Hash == branch[path].Hash || len(merged[path].Errors()) > 0 {
			continue
		}
		for _, c := range branch[path].Clusters {
			if len(now[c.Name]) == 0 {
				t.changes = append(t.changes, change{name: c.Name, path: path, want: c, gone: true, files: "gone" + branch[path].Hash})
			}
		}
	}
	t.order()
	return t
}

func (t *touched) addProblems(u manifests.Unit) {
	t.problems = append(t.problems, u.Problems...)
	t.retry = t.retry || u.Retry
	if u.NotExpanded {
		t.notExpanded++
	}
}

// trust marks the clusters in state stores that the branch names: the given one, and those of its clusters. A
// hostile manifest could name any other to have it read.
func (t touched) trust(store string) {
	stores := map[string]bool{strings.TrimSuffix(store, "/"): true}
	for _, c := range t.branch {
		stores[storeOf(c)] = true
		for _, url := range c.Elsewhere() {
			stores[url] = true
		}
	}
	for i, c := range t.changes {
		t.changes[i].store = stores[storeOf(c.want)]
		for _, url := range c.want.Elsewhere() {
			t.changes[i].store = t.changes[i].store && (stores[url] || strings.HasPrefix(url, storeOf(c.want)+"/"))
		}
	}
}

// storeOf is the state store in which a cluster has its folder.
func storeOf(c desired.Cluster) string {
	return strings.TrimSuffix(strings.TrimSuffix(c.ConfigBase, "/"), "/"+c.Name)
}

func (t *touched) order() {
	slices.SortFunc(t.changes, func(a, b change) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.path, b.path)) })
	t.changes = slices.CompactFunc(t.changes, func(a, b change) bool { return a.name == b.name })
	slices.Sort(t.broken)
	t.broken = slices.Compact(t.broken)
}

// filesOf are where clusters stand, by name.
func filesOf(units map[string]manifests.Unit) map[string]string {
	files := map[string]string{}
	for name, c := range manifests.Clusters(units) {
		files[name] = c.File
	}
	return files
}

// units reads what a commit has. Without the folder of clusters it has none.
func (s *Service) units(commit string, kops manifests.Kops) (map[string]manifests.Unit, error) {
	units, err := s.manifests.AtWith(commit, s.stateStore(commit), kops)
	if errors.Is(err, gitrepo.ErrPathMissing) {
		return nil, nil
	}
	return units, err
}

// kopsTimeout bounds the runs of kops that reading one pull request takes.
const kopsTimeout = time.Minute

// readUnits reads the branch and the merge result of a pull request. kops reads the latter only if that does not change
// too many clusters, and expands its templates only if it may be planned.
func (s *Service) readUnits(ctx context.Context, commit string, pr host.PullRequest, mayPlan bool) (branch, merged map[string]manifests.Unit, err error) {
	kops := func(ctx context.Context) manifests.Kops {
		if s.cfg.Kops == nil {
			return manifests.Kops{}
		}
		return s.kopsOutOfTurn(pr, s.cfg.Kops(ctx))
	}
	if branch, err = s.units(pr.BaseCommit, kops(ctx)); err != nil {
		return nil, nil, err
	}
	if merged, err = s.units(commit, manifests.Kops{}); err != nil {
		return nil, nil, err
	}
	if t := compare(branch, merged); max(t.notExpanded, len(t.changes)) <= s.cfg.MaxClusters {
		limited, cancel := context.WithTimeout(ctx, kopsTimeout)
		defer cancel()
		head := kops(limited)
		if !mayPlan {
			head.Expand = nil // the check of fields shows kops only their names
		}
		merged, err = s.units(commit, head)
	}
	return branch, merged, cmp.Or(err, ctx.Err())
}
