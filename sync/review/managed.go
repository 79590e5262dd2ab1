package review

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// markDescribed marks the clusters that the base branch has in the same state store, and those that are adoptable: its
// quorate.yaml lists them as existing clusters that a pull request may add.
func (impact *pullImpact) markDescribed(adoptable []string) {
	for i, c := range impact.changes {
		onBase, found := impact.baseClusters[c.name]
		isOnBase := found && storeOf(onBase) == storeOf(c.want)
		impact.changes[i].described = isOnBase || slices.Contains(adoptable, c.name)
	}
}

// planManaged plans a cluster. It returns an error instead if the cluster exists outside the repository.
func (cp *clusterPlanner) planManaged(ctx context.Context, c change) (planning.Proposal, error) {
	if c.trustedStore && cp.cfg.CheckManaged != nil { // Plan rejects an untrusted store without reading it
		if err := cp.cfg.CheckManaged(ctx, c.want, c.described); err != nil {
			return planning.Proposal{}, err
		}
	}

	if c.removed {
		c.want.Policy.Deletion = true // a deletion plan lists the resources that still exist
	}
	return cp.cfg.Plan(ctx, planning.Merge{Result: c.want, Base: c.base, Peers: c.peers}, c.trustedStore)
}

// planFromError converts a planning error to a result. The commit status is a failure if the manifests name a cluster that the
// repository does not manage, or use a resource of another cluster. A pull request that removes such manifests succeeds, because
// that is the remedy.
func planFromError(c change, err error) clusterPlan {
	why := apply.ReasonOf(err)
	if !why.Is(condition.ClaimConflict, condition.ClusterNotManaged) {
		return failedPlan(c, why.Prefix("no plan: "))
	}

	plan := failedPlan(c, why)
	plan.state = commitstatus.Failure
	plan.summary.Headline = "refused"
	if c.removed {
		plan.state = commitstatus.Success
		plan.summary.Headline = "remove the manifests"
		plan.retry = false
		plan.why = noCondition("removes a manifest that was refused")
		plan.notes = nil
	}
	return plan
}
