package planning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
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
	// Release says how the merge may let Pending go ahead, such as "ends the pause". It is empty if Pending does not wait for it.
	Release string
}

// Caused returns the part of the plan that needs approvals: the pull request's own changes, and whatever its merge releases.
func (p Proposal) Caused() Planned {
	if p.Release != "" {
		return p.Whole
	}
	return p.Own
}

// PlanProposal plans the result of a merge, and finds what the base branch would change anyway. Both plans share one
// observation of AWS and of the state store. base is nil if there is nothing to compare with.
func (p Planner) PlanProposal(ctx context.Context, merged desired.Cluster, base *desired.Cluster) (Proposal, error) {
	ctx = kopsstore.WithSnapshot(ctx, p.Cache, merged.ConfigBase)
	whole, err := p.draftPlan(ctx, merged, Options{})
	if err != nil {
		return Proposal{}, err
	}

	undivided := Proposal{Whole: whole.Planned, Own: whole.Planned}
	if base == nil {
		return undivided, nil
	}
	if !whole.Compared && !base.Policy.Deletion {
		return undivided, nil // a deletion or a refusal by kops replaces all other changes
	}

	proposal, err := p.compareWithBase(ctx, whole, *base)
	if err == nil {
		return proposal, nil
	}
	if ctx.Err() != nil {
		return Proposal{}, ctx.Err()
	}

	// The whole plan is still worth showing, and the pull request may be what mends the base branch.
	undivided.Undivided = err
	return undivided, nil
}

// compareWithBase divides a plan by cause, and finds out whether its merge releases what is pending.
func (p Planner) compareWithBase(ctx context.Context, whole *draft, base desired.Cluster) (Proposal, error) {
	baseline, err := p.planBase(ctx, base, whole)
	if err != nil {
		return Proposal{}, err
	}

	proposal := divide(whole, baseline)
	if len(proposal.Pending.Plan.Risks()) == 0 {
		return proposal, nil
	}

	// Only now is it worth finding out whether the base branch is held up.
	if err := p.findObstacles(ctx, baseline); err != nil {
		return Proposal{}, fmt.Errorf("check the plan of the base branch: %w", err)
	}
	proposal.Release = describeRelease(proposal, whole, baseline)
	return proposal, nil
}

// findObstacles runs those steps of [Planner.finishPlan] on the base branch's plan that can refuse it, or make it wait for a person.
func (p Planner) findObstacles(ctx context.Context, base *draft) error {
	base.reviewHalts()
	base.FirstPlan = reviewFirstPlan(base.Planned)
	if err := p.runChecks(ctx, base); err != nil {
		return err
	}

	base.reviewStoppedWork(ctx, p.Store)
	return nil
}

// describeRelease returns [Proposal.Release]. A change that only waits for a time or for other clusters starts without any merge.
func describeRelease(proposal Proposal, merged, base *draft) string {
	before, after := base.manifests.Policy, merged.manifests.Policy
	isAdded := func(id string) bool { return !slices.Contains(before.Confirm, id) }
	isReleased := func(group topology.Ref) bool { return len(merged.Plan.Held[group]) == 0 }

	switch {
	case slices.ContainsFunc(after.Confirm, isAdded):
		return "adds a confirmation"
	case before.Paused != "" && after.Paused == "":
		return "ends the pause"
	case before.Stopped && !after.Stopped:
		return "starts the cluster"
	case slices.ContainsFunc(slices.Collect(maps.Keys(base.Plan.Held)), isReleased):
		return "ends a hold"
	case endsHalt(merged, base):
		return "ends a halt"
	case len(base.Plan.Forbidden()) > 0:
		return "mends a plan that is refused"
	case base.AwaitsConfirmation().IsSet() && !merged.AwaitsConfirmation().Is(base.AwaitsConfirmation().MessageID):
		return "mends a plan that needs a confirmation"
	case slices.ContainsFunc(proposal.Canceled.Changes, diff.Change.Destroys):
		return "drops a deletion, for which the rules may have refused the plan"
	case proposal.Own.Plan.HasRelaxedSettings():
		return "loosens the limits that a rollout may be waiting for"
	}
	return ""
}

// endsHalt reports whether some work has stopped until it is retried, and the merge makes that retry unnecessary.
func endsHalt(merged, base *draft) bool {
	isStillNeeded := func(request confirm.Request) bool {
		return slices.ContainsFunc(merged.Confirmations.Requests(), func(other confirm.Request) bool { return other.ID == request.ID })
	}

	return len(merged.lost) < len(base.lost) || slices.ContainsFunc(base.Confirmations.Requests(), func(request confirm.Request) bool {
		resumesWork := request.Action == confirm.Retry || request.Action == confirm.AcceptPending
		return resumesWork && !request.Confirmed && !isStillNeeded(request)
	})
}

// planBase compares the base branch with the state that whole has observed. It runs no preflight and does not ask Kubernetes.
func (p Planner) planBase(ctx context.Context, cluster desired.Cluster, whole *draft) (*draft, error) {
	switch {
	case cluster.Policy.Deletion:
		return nil, errors.New("the base branch deletes the cluster")
	case cluster.Region != whole.Cluster.Region || cluster.ConfigBase != whole.Cluster.ConfigBase:
		return nil, errors.New("the base branch has the cluster in another region or state store")
	case whole.Restore.IsActive():
		return nil, errors.New("a restore of etcd is planned as a whole")
	}

	cluster, err := p.renderSketch(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("render the base branch: %w", err)
	}

	// Both plans must start from the same state, so AWS is not read again.
	p.Observe = func(context.Context, discovery.Scope) (actual.State, error) { return whole.observed, nil }
	base := newDraft(cluster, whole.observed, whole.Accepted, Options{})
	base.At = whole.At
	base.Identity = whole.Identity
	base.Restore = whole.Restore
	base.nodes = whole.nodes

	if err := p.pinImages(ctx, base); err != nil {
		return nil, fmt.Errorf("find the images of the base branch: %w", err)
	}
	base.Cluster = base.manifests

	if err := p.computeDiff(ctx, base); err != nil {
		return nil, fmt.Errorf("plan the base branch: %w", err)
	}
	if !base.Compared {
		return nil, errors.New("kops cannot render the base branch")
	}

	base.classifyUnedited(whole.Cluster)
	if err := base.applyDriftPolicy(ctx, p.Store); err != nil {
		return nil, fmt.Errorf("find the drift of the base branch: %w", err)
	}
	base.Cost = estimateCost(p.Prices, base.Planned)
	return base, nil
}

// classifyUnedited adds the security findings and relaxed settings of the base branch that the merge does not edit again.
func (d *draft) classifyUnedited(merged desired.Cluster) {
	manifestsOf := func(cluster desired.Cluster) diff.Manifests {
		return diff.Manifests{Documents: cluster.RenderedManifests, Annotations: cluster.Annotations()}
	}
	var edited diff.Plan
	edited.ClassifySecurity(manifestsOf(d.Cluster), manifestsOf(merged))

	stored := diff.Manifests{Documents: d.Cluster.StoredManifests, Annotations: d.Accepted.Annotations}
	d.Plan.ClassifySecurity(stored, manifestsOf(d.Cluster))
	d.Plan.Security = slices.DeleteFunc(d.Plan.Security, func(finding diff.SecurityFinding) bool {
		return slices.ContainsFunc(edited.Security, func(edit diff.SecurityFinding) bool { return edit.Path == finding.Path })
	})

	approved := maps.Clone(d.Accepted.Rolling)
	maps.DeleteFunc(approved, func(group topology.Ref, _ topology.RollingUpdate) bool {
		return !reflect.DeepEqual(d.Cluster.Rolling[group], merged.Rolling[group])
	})
	d.Plan.RecordRelaxedSettings(d.Cluster.Topology, d.Cluster.Rolling, approved)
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
	proposal.Canceled.Changes = slices.DeleteFunc(proposal.Canceled.Changes, func(change diff.Change) bool {
		mayExist := change.Have == nil && (kindsFoundByName[change.Ref.Kind] || change.Ref.Kind == topology.KindDNSRecord)
		return mayExist || change.Effect == diff.Forbid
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
