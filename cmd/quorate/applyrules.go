package main

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/state"
)

// localRules is the source of the reconciles of quorate apply. It obeys the quorate.yaml of the working copy, because a CI job has no
// one who would remember a freeze. An ID for [confirm.OverrideRules] passes every rule that keeps a plan from starting.
type localRules struct {
	*recording.CommandLog
	book promotion.Rulebook
	// path is that of the cluster's manifest, as the rules name it.
	path string
	// earlier are the clusters that must have a change first.
	earlier []rules.ClusterState
	// others are all clusters of the working copy, and manifests has those that are valid, by name. Both are empty unless an
	// environment comes before the cluster's.
	others    []rules.ClusterState
	manifests map[string]desired.Cluster
}

// readLocalRules returns the rules of a cluster. applied has the clusters that the command has found applied and healthy, by name. It
// knows nothing of any other, so a later environment waits for those.
func readLocalRules(ctx context.Context, cluster desired.Cluster, applied map[string]appliedCluster) (localRules, error) {
	nearest, problems := findRules(cluster.File)
	local := localRules{path: nearest.relativePath(cluster.File)}
	problems = append(problems, nearest.FindUncovered(map[string]string{cluster.Name: local.path})...)
	local.book = promotion.Rulebook{Rules: nearest.Rules, Problems: problems}

	after := nearest.EnvironmentFor(local.path).After
	if len(after) == 0 {
		return local, nil
	}

	all, err := readManifests(ctx, cluster.StateStore(), nil, nearest.folder)
	if err != nil {
		return localRules{}, err
	}

	for _, unit := range all.units {
		if invalid := unit.Errors(); len(invalid) > 0 {
			path := nearest.relativePath(invalid[0].File)
			local.others = append(local.others,
				rules.ClusterState{Cluster: path, Path: path, Blocker: "its manifests have problems", Unreadable: true})
		}
	}

	local.manifests = map[string]desired.Cluster{}
	for _, other := range all.clusters {
		described := rules.ClusterState{
			Cluster:   other.Name,
			Path:      nearest.relativePath(other.File),
			ImageUses: other.ImageUses(),
			Blocker:   "this command has not applied it; select it too",
		}
		if done, found := applied[other.Name]; found {
			described = done.addTo(described)
		}
		local.others = append(local.others, described)
		local.manifests[other.Name] = other
	}

	local.earlier = slices.DeleteFunc(slices.Clone(local.others), func(other rules.ClusterState) bool {
		return !slices.Contains(after, nearest.EnvironmentFor(other.Path).Name)
	})
	return local, nil
}

// withStoredRules returns the rules for a copy of a cluster's manifests that has none beside it. Such a copy has no earlier environment
// to apply first, so a change waits for those.
func withStoredRules(verdict authorization.LocalVerdict) localRules {
	local := localRules{path: verdict.File}
	local.book.Rules, local.book.Problems = rules.Read([]byte(verdict.Rules))

	for _, earlier := range local.book.Rules.EnvironmentFor(local.path).After {
		why := earlier + " comes first, and is not beside these manifests; apply them from a clone"
		local.book.Problems = append(local.book.Problems, desired.Problem{File: rules.File, Severity: desired.Error, Message: why})
	}
	return local
}

// adoptStoredRules takes over the rules that a service has stored since the command began, so that a freeze stops its rollout too. known are the
// texts from before. If the state store cannot be read, nothing is disrupted anyway.
func (l *localRules) adoptStoredRules(ctx context.Context, store *state.Store, known []string) {
	stored, err := authorization.Load(ctx, store)
	if err == nil && stored.Serial != 0 && !slices.Contains(known, stored.Rules) {
		l.book.Rules, l.book.Problems = rules.Rules{}, nil
		if stored.Rules != "" {
			l.book.Rules, l.book.Problems = rules.Read([]byte(stored.Rules))
		}
	}
}

// EvaluateRules decides as a service would, which knows of no other cluster at work.
func (l localRules) EvaluateRules(request promotion.Request) rules.Verdict {
	if request.Overridden && !request.Reverts {
		return rules.Verdict{Answer: rules.Proceed}
	}
	if why := l.book.InvalidReason(); why.IsSet() && !request.Overridden {
		return rules.Verdict{Answer: rules.Refuse, Reason: why, Overridable: true}
	}

	question := rules.Request{
		Now:            time.Now(),
		ClusterState:   rules.ClusterState{Cluster: request.Cluster, Path: l.path, Begun: request.Begun},
		NeededSlot:     request.NeededSlot,
		Overridden:     request.Overridden,
		Reverts:        request.Reverts,
		ImageWait:      request.ImageWait,
		DestroyCount:   request.DestroyCount,
		Resources:      request.Resources,
		DeletesCluster: request.DeletesCluster,
	}
	if !request.Begun {
		question.Others = l.earlier
	}

	verdict := l.book.Rules.Decide(question)
	verdict.Overridable = verdict.Answer != rules.Proceed
	return verdict
}

// HealthChecks returns the checks and the bake of the cluster's environment.
func (l localRules) HealthChecks(desired.Cluster) (rules.HealthChecks, error) {
	return l.book.Rules.EnvironmentFor(l.path).Health, nil
}

// CheckWindow returns why routine maintenance must wait.
func (l localRules) CheckWindow(desired.Cluster) condition.Condition {
	return l.book.CheckWindow(l.path, time.Now())
}

// sortByEnvironment puts each cluster after those that must have a change first.
func sortByEnvironment(clusters []desired.Cluster) {
	position := map[string]int{}
	for _, cluster := range clusters {
		nearest, _ := findRules(cluster.File) // readLocalRules reports the problems
		own := nearest.EnvironmentFor(nearest.relativePath(cluster.File))
		position[cluster.Name] = slices.IndexFunc(nearest.Environments, func(e rules.Environment) bool { return e.Name == own.Name })
	}
	slices.SortStableFunc(clusters, func(a, b desired.Cluster) int { return cmp.Compare(position[a.Name], position[b.Name]) })
}

// relativePath returns the path by which the rules match a manifest, or "" if it has none.
func (r foundRules) relativePath(manifest string) string {
	absolute, err := resolvePath(manifest)
	if err != nil {
		return ""
	}
	path, _ := filepath.Rel(r.folder, absolute)
	return filepath.ToSlash(path)
}
