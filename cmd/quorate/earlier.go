package main

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/pinning"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/rules"
)

// An appliedCluster is one that a command has found applied.
type appliedCluster struct {
	since    time.Time
	images   []rules.Image
	launches []rules.Launch
}

// newAppliedCluster describes a cluster by a plan that has nothing left to do.
func newAppliedCluster(planned planning.Planned) appliedCluster {
	applied := appliedCluster{since: time.Now(), images: planned.OfferedImages(), launches: planned.OfferedLaunches()}

	// A followed image makes the manifests count as unapplied again, so this is also the time of the last new AMI.
	if drift := planned.Drift; drift != nil && !drift.DoneAt.IsZero() {
		applied.since = drift.DoneAt
	}
	for i := range applied.images {
		applied.images[i].Since = applied.since
	}
	return applied
}

func (a appliedCluster) addTo(state rules.ClusterState) rules.ClusterState {
	state.UpToDate = true
	state.Blocker = ""
	state.Healthy = a.since
	state.Images = a.images
	state.Launches = a.launches
	state.KnowsLaunches = a.launches != nil
	return state
}

// Earlier returns the clusters of the working copy, with the AMIs of those that the command has applied.
func (l localRules) Earlier(desired.Cluster) rules.Earlier {
	return rules.Earlier{
		Rules:       l.book.Rules,
		Environment: l.book.Rules.EnvironmentFor(l.path),
		Clusters:    l.others,
		Now:         time.Now(),
	}
}

// findUnreadEarlier returns the environments before a cluster's, without reading their manifests.
func findUnreadEarlier(cluster desired.Cluster) rules.Earlier {
	nearest, _ := findRules(cluster.File) // quorate validate reports the problems
	return rules.Earlier{Environment: nearest.EnvironmentFor(nearest.relativePath(cluster.File)), Unread: true}
}

// restoreSource is the source of quorate restore. A restore waits for no rule, but it must not follow an image past the earlier environments.
type restoreSource struct{ *recording.CommandLog }

// Earlier implements [reconcile.Source].
func (restoreSource) Earlier(cluster desired.Cluster) rules.Earlier {
	return findUnreadEarlier(cluster)
}

// planAfterEarlier plans a cluster for quorate plan. If it may get new AMIs, the clusters that test those are planned too, to find out
// what they run. One that cannot be read stays unknown, which the plan says: a user may have access to only one account.
func (o *planOptions) planAfterEarlier(ctx context.Context, planner planning.Planner, cluster desired.Cluster) (planning.Planned, error) {
	planner.Earlier = findUnreadEarlier(cluster)
	planned, err := planner.Plan(ctx, cluster)
	if err != nil {
		return planning.Planned{}, err
	}
	if !slices.ContainsFunc(planned.Images, pinning.Image.AsksEarlier) {
		return planned, nil
	}

	local, err := readLocalRules(ctx, cluster, nil)
	if err != nil {
		return planning.Planned{}, err
	}

	earlier := local.Earlier(cluster)
	for i, other := range local.others {
		isSource := slices.ContainsFunc(planned.Images, func(image pinning.Image) bool {
			isUser := func(user rules.ClusterState) bool { return user.Cluster == other.Cluster }
			return image.AsksEarlier() && slices.ContainsFunc(earlier.ListUsers(image.Use), isUser)
		})
		if !isSource || other.Unreadable {
			continue
		}

		if applied, found := o.findApplied(ctx, local.manifests[other.Cluster]); found {
			local.others[i] = applied.addTo(other)
		}
	}

	// Like a commit, an image is planned whether or not its soak is over. Only a service knows when that began.
	planner.Earlier = local.Earlier(cluster)
	planner.Earlier.Environment.Soak = 0
	return planner.Plan(ctx, cluster)
}

// findApplied returns a cluster's AMIs, if it has applied its manifests.
func (o *planOptions) findApplied(ctx context.Context, cluster desired.Cluster) (_ appliedCluster, found bool) {
	if applied, found := o.applied[cluster.Name]; found {
		return applied, true
	}

	planner, err := o.access.Planner(ctx, cluster)
	if err != nil {
		return appliedCluster{}, false
	}

	// The wait keeps the cluster at the AMIs that it runs, even if it follows its images.
	planned, err := planner.PlanWith(ctx, cluster, planning.Options{ImageWait: condition.Of(condition.ImageUntested, "cluster", cluster.Name)})
	if err != nil || planned.Drift == nil {
		return appliedCluster{}, false
	}

	// An empty plan does not read whether the manifests were applied before.
	if !planned.Plan.Empty() && !planned.Drift.PreviouslyApplied {
		return appliedCluster{}, false
	}

	if o.applied == nil {
		o.applied = map[string]appliedCluster{}
	}
	o.applied[cluster.Name] = newAppliedCluster(planned)
	return o.applied[cluster.Name], true
}
