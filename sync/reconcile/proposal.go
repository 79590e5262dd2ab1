package reconcile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/topology"
)

// A Proposal is the plan of a pull request, divided by cause. The parts are for display, and must not be applied.
type Proposal struct {
	// Whole is what happens after the merge.
	Whole Planned
	// Own is what the pull request causes. Pending is what happens without it too: drift corrections and earlier commits.
	Own, Pending Planned
	// Canceled is what differs from the base branch now, and no longer does after the merge.
	Canceled diff.Plan
	// Undivided is why the causes are unknown, or nil. Own is then the whole plan.
	Undivided error
}

// PlanProposal plans the result of a merge, and finds what the base branch would change anyway. Both plans share one
// observation of AWS and of the state store. base is nil if there is nothing to compare with.
func (p Planner) PlanProposal(ctx context.Context, merged desired.Cluster, base *desired.Cluster) (Proposal, error) {
	ctx = kopsstore.WithSnapshot(ctx, p.Cache, merged.ConfigBase)
	whole, err := p.draftPlan(ctx, merged)
	if err != nil {
		return Proposal{}, err
	}

	proposal := Proposal{Whole: whole.Planned, Own: whole.Planned}
	if base == nil || (!whole.compared && !base.Policy.Deletion) { // a deletion or a refusal by kops replaces all other changes
		return proposal, nil
	}

	baseline, err := p.planBase(ctx, *base, whole)
	if err != nil {
		proposal.Undivided = err
		return proposal, ctx.Err()
	}
	return divide(whole, baseline), nil
}

// planBase compares the base branch with the state that whole has observed. It runs no preflight and does not ask Kubernetes.
func (p Planner) planBase(ctx context.Context, c desired.Cluster, whole *draft) (*draft, error) {
	switch {
	case c.Policy.Deletion:
		return nil, errors.New("the base branch deletes the cluster")
	case c.Region != whole.Cluster.Region || c.ConfigBase != whole.Cluster.ConfigBase:
		return nil, errors.New("the base branch has the cluster in another region or state store")
	case whole.restore.isActive():
		return nil, errors.New("a restore of etcd is planned as a whole")
	}

	c, err := p.renderSketch(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("render the base branch: %w", err)
	}

	state := whole.observed
	p.Observe = func(context.Context, actual.Scope) (actual.State, error) { return state, nil }
	base := &draft{Planned: Planned{
		State:         state,
		At:            whole.At,
		Identity:      whole.Identity,
		accepted:      whole.accepted,
		restore:       whole.restore,
		confirmations: newLedger(c, state, whole.accepted),
	}}
	if c, base.Images, err = p.pinImages(ctx, c, &base.State, whole.accepted); err != nil {
		return nil, fmt.Errorf("find the images of the base branch: %w", err)
	}

	base.Cluster = c
	if err := p.computeDiff(ctx, base, whole.nodes, whole.accepted.Inventory); err != nil {
		return nil, fmt.Errorf("plan the base branch: %w", err)
	}
	if !base.compared {
		return nil, errors.New("kops cannot render the base branch")
	}

	base.classifyUnedited(whole.Cluster)
	if err := p.applyDriftPolicy(ctx, c, base); err != nil {
		return nil, err
	}
	base.Cost = p.estimateCost(base.Planned)
	return base, nil
}

// classifyUnedited adds the security findings and relaxed settings of the base branch that the merge does not edit again.
func (p *draft) classifyUnedited(merged desired.Cluster) {
	manifestsOf := func(c desired.Cluster) diff.Manifests {
		return diff.Manifests{Documents: c.RenderedManifests, Annotations: c.Annotations()}
	}
	var edited diff.Plan
	edited.ClassifySecurity(manifestsOf(p.Cluster), manifestsOf(merged))

	p.Plan.ClassifySecurity(diff.Manifests{Documents: p.Cluster.StoredManifests, Annotations: p.accepted.Annotations}, manifestsOf(p.Cluster))
	p.Plan.Security = slices.DeleteFunc(p.Plan.Security, func(f diff.SecurityFinding) bool {
		return slices.ContainsFunc(edited.Security, func(edit diff.SecurityFinding) bool { return edit.Path == f.Path })
	})

	approved := maps.Clone(p.accepted.Rolling)
	maps.DeleteFunc(approved, func(group topology.Ref, _ topology.RollingUpdate) bool {
		return !reflect.DeepEqual(p.Cluster.Rolling[group], merged.Rolling[group])
	})
	p.Plan.RecordRelaxedSettings(p.Cluster.Topology, p.Cluster.Rolling, approved)
}

// divide returns the proposal for two plans of the same observation.
func divide(whole, base *draft) Proposal {
	proposal := Proposal{Whole: whole.Planned, Own: whole.Planned}
	own, pending := diff.Attribute(whole.Plan, base.Plan)
	hasPending := len(pending.Risks()) > 0

	// The base has not had all checks, so the cause of a refusal is unknown.
	if len(whole.Plan.Forbidden()) > 0 {
		if hasPending {
			proposal.Undivided = errors.New("a plan is refused as a whole")
		}
		return proposal
	}

	// These plans include the drift that is only reported. A resource that only the base wants may not have been observed.
	proposal.Canceled = diff.Canceled(whole.replan(nil), base.replan(nil))
	proposal.Canceled.Changes = slices.DeleteFunc(proposal.Canceled.Changes, func(c diff.Change) bool {
		mayExist := c.Have == nil && (kindsFoundByName[c.Ref.Kind] || c.Ref.Kind == topology.KindDNSRecord)
		return mayExist || c.Effect == diff.Forbid
	})
	if !hasPending {
		return proposal
	}

	proposal.Own = whole.withPart(own)
	proposal.Own.Cost.Known = whole.Cost.Known && base.Cost.Known
	proposal.Own.Cost.Monthly -= base.Cost.Monthly

	proposal.Pending = whole.withPart(pending)
	proposal.Pending.Cost = prices.Comparison{}
	return proposal
}

// withPart returns a copy with the steps and the rollout of one part of the plan.
func (p Planned) withPart(part diff.Plan) Planned {
	p.Plan = part
	p.Steps = order.Steps(part, p.orderedBy)
	p.Rollout = describeRollout(p)
	return p
}
