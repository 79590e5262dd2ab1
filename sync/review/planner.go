package review

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// planTimeout limits the time to plan one cluster.
const planTimeout = 3 * time.Minute

// A clusterPlanner plans the clusters that a pull request changes, and reuses the plans that are still current.
type clusterPlanner struct {
	cfg   Config
	watch *ClusterWatch
}

// planClusters plans the changed clusters concurrently and returns the plans by cluster name. It reuses the previous plans that
// are still current.
func (cp *clusterPlanner) planClusters(ctx context.Context, changes []change, previous map[string]clusterPlan) map[string]clusterPlan {
	plans := make([]clusterPlan, len(changes))
	var tasks errgroup.Group
	tasks.SetLimit(cp.cfg.Parallel)
	for i, c := range changes {
		if old, known := previous[c.name]; known && cp.isPlanCurrent(old, c) {
			plans[i] = old
			continue
		}
		tasks.Go(func() error {
			plans[i] = cp.planCluster(ctx, c)
			return nil
		})
	}
	_ = tasks.Wait() // errors are recorded in the plans

	byName := map[string]clusterPlan{}
	for _, plan := range plans {
		byName[plan.name] = plan
	}
	return byName
}

// isPlanCurrent reports whether a plan can be reused: it did not fail, its files and state store are the same, it has not
// expired, and the cluster has not been seen to change in AWS since.
func (cp *clusterPlanner) isPlanCurrent(plan clusterPlan, c change) bool {
	if plan.retry || plan.inputs != c.currentInputs() {
		return false
	}

	expired := cp.cfg.MaxAge > 0 && time.Since(plan.plannedAt) >= cp.cfg.MaxAge
	return !expired && !cp.watch.changedSince(c.name, plan.plannedAt)
}

// hasStalePlan reports whether any plan of the pull request is out of date. It ignores failed plans, which have their own
// retries.
func (cp *clusterPlanner) hasStalePlan(p *pullState) bool {
	return slices.ContainsFunc(p.impact.changes, func(c change) bool {
		plan, planned := p.plans[c.name]
		return planned && !plan.retry && !cp.isPlanCurrent(plan, c)
	})
}

// planCluster plans one cluster. Errors and panics become a failed plan.
func (cp *clusterPlanner) planCluster(ctx context.Context, c change) (result clusterPlan) {
	cp.watch.watchCluster(c.name)
	startedAt := time.Now() // so that a change in AWS during the planning makes the plan stale
	defer func() {
		if bug := recover(); bug != nil {
			cp.cfg.Log.Error("planning panicked", "cluster", c.name, "bug", bug)
			result = failedPlan(c, condition.Of(condition.ReconcileCrashed,
				"what", "planning failed",
				"detail", "the effect of this change is unknown",
			))
		}

		result.inputs = c.currentInputs()
		result.plannedAt = startedAt
	}()

	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()

	proposal, err := cp.planManaged(ctx, c)
	if err != nil {
		return planFromError(c, err)
	}
	if c.removed {
		return removalPlan(c, proposal.Live)
	}
	return completedPlan(c, proposal)
}

// publishPlans publishes a page in the web UI for each plan that has none for this head yet. It returns the URL of the index of
// all plans.
func (cp *clusterPlanner) publishPlans(pr host.PullRequest, pull *pullState) (indexURL string) {
	for name, plan := range pull.plans {
		if plan.planDigest == "" {
			continue
		}

		if plan.publishedHead != pr.Head {
			plan.url, plan.indexURL = cp.cfg.Publisher.PublishPlan(render.Page{
				Cluster:        plan.name,
				Head:           pr.Head,
				Base:           pr.BaseCommit,
				Branch:         pr.Base,
				PullRequest:    pr.Number,
				PullRequestURL: pr.URL,
				Risk:           plan.risk.String(),
				Text:           plan.why.String(),
				Notes:          plan.notes,
				Plan:           plan.fullText,
				Digest:         plan.planDigest,
				AWSStateDigest: plan.awsDigest,
				At:             plan.plannedAt,
			})
			plan.publishedHead = pr.Head
			pull.plans[name] = plan
		}
		indexURL = plan.indexURL
	}
	return indexURL
}

// planManaged plans a cluster. It returns an error instead if the cluster exists outside the repository.
func (cp *clusterPlanner) planManaged(ctx context.Context, c change) (planning.Proposal, error) {
	if c.trustedStore { // Plan rejects an untrusted store without reading it
		if err := cp.cfg.Planner.CheckManaged(ctx, c.want, c.described); err != nil {
			return planning.Proposal{}, err
		}
	}

	if c.removed {
		c.want.Policy.Deletion = true // a deletion plan lists the resources that still exist
	}
	merge := planning.Merge{Result: c.want, Base: c.base, IsRepair: c.isRepair, NewImages: c.newImages}
	return cp.cfg.Planner.Plan(ctx, merge, c.trustedStore)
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
