package proposals

import (
	"context"
	"errors"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// PlanMerged computes the plan for manifests that have reached the branch, without changing anything.
func (p *Planner) PlanMerged(ctx context.Context, c desired.Cluster) (planning.Planned, error) {
	c = p.UpgradeSteps.AddTo(c)
	planner, err := p.MergedAccess.Planner(ctx, c)
	if err != nil {
		return planning.Planned{}, err
	}
	return planner.Plan(ctx, c)
}

// ChangesExisting reports whether AWS has a cluster already, and these merged manifests would change it.
func (p *Planner) ChangesExisting(ctx context.Context, c desired.Cluster) (bool, error) {
	planned, err := p.PlanMerged(ctx, c)
	if err == nil && !planned.Compared && !planned.Plan.IsTeardown() {
		return false, errors.New("its manifests cannot be planned")
	}
	return planned.ChangesExisting(), err
}

// HasClaimConflict reports whether merged manifests name a store or a resource of another cluster. It reserves nothing. If the state
// stores cannot be read, it goes by the clusters of this service.
func (p *Planner) HasClaimConflict(ctx context.Context, c desired.Cluster) bool {
	found, err := p.MergedAccess.SurveyClaims(ctx, c)
	if err != nil {
		found = identity.Survey{New: c.Claims().Items}
	}
	return found.Check(c, p.Claims.List()) != nil
}
