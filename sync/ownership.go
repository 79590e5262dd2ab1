package sync

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// ownerUnit returns the path of the manifests from which the service last managed a cluster, or "" if it never has.
func (r *repository) ownerUnit(cluster string) string {
	ctrl := r.controller.Load()
	if ctrl == nil {
		return ""
	}
	return ctrl.set.ownerUnit(cluster)
}

// checkManaged returns an error if a pull request names an existing cluster that the repository does not manage. A plan would
// reveal that cluster's settings.
func (r *repository) checkManaged(ctx context.Context, provider *access.Provider, cluster desired.Cluster) error {
	if r.isAcceptedAt(cluster) {
		return nil
	}

	exists, err := provider.ClusterExists(ctx, cluster)
	if err != nil {
		return err
	}
	if !exists {
		exists, err = hasResources(ctx, provider, cluster)
		if err != nil {
			return err
		}
	}

	if exists {
		return condition.Fail(condition.Of(condition.ClusterNotManaged, "cluster", cluster.Name))
	}
	return nil
}

// isAcceptedAt reports whether the service already manages the cluster in the same region and state store. It uses
// the saved list of clusters, so it also works while the merged manifests cannot be read.
func (r *repository) isAcceptedAt(cluster desired.Cluster) bool {
	ctrl := r.controller.Load()
	return ctrl != nil && ctrl.set.isAcceptedAt(cluster)
}

// hasResources reports whether any resource in the region has the cluster's tags. This finds a cluster of the same name that uses
// another state store.
func hasResources(ctx context.Context, provider *access.Provider, c desired.Cluster) (bool, error) {
	planner, err := provider.Planner(ctx, c)
	if err != nil {
		return false, err
	}
	found, err := planner.Observe(ctx, planning.ScopeOf(desired.Cluster{Name: c.Name, Region: c.Region}))
	if err != nil {
		return false, fmt.Errorf("search %s for resources of %s: %w", c.Region, c.Name, err)
	}
	return found.Topology.Len() > 0 || len(found.Instances) > 0, nil
}
