package reconcile

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/topology"
)

// Applier carries out one plan; apply.Applier does.
type Applier interface {
	Run(ctx context.Context, in apply.Input) apply.Report
}

// A Reconciler takes one cluster one step closer to its manifest.
type Reconciler struct {
	Planner
	// NewApplier makes what carries out a plan, for the cluster at the commit. Who only plans has none.
	NewApplier func(c desired.Cluster, commit string) Applier
	// Progress, if set, hears each outcome as it comes.
	Progress func(cluster string, o apply.Outcome)
	// OnPlan, if set, hears the plan before anything of it happens.
	OnPlan func(Planned)
	// Decision, if set, decides whether a plan may be carried out now, as far as the approval rules go; one that may
	// not comes to its next safe point. promotion.Promotion.Decide does.
	Decision func(ctx context.Context, r promotion.Request) promotion.Decision
	// Begin, if set, notes durably what is about to be done. Nothing happens if it cannot.
	Begin func(r Result, commit string) error
	// Mark writes [topology.TagApplied] on resources, given by their AWS ids; apply.Applier.MarkApplied does. A reconcile
	// with Drift needs it.
	Mark func(ctx context.Context, ids []string, value string) error
}

// Run observes, plans, and carries out what can be carried out now.
func (p Reconciler) Run(ctx context.Context, c desired.Cluster, commit string) Result {
	planned, err := p.Plan(ctx, c)
	if err != nil {
		return Result{Err: err}
	}
	if p.OnPlan != nil {
		p.OnPlan(planned)
	}
	if p.NewApplier == nil {
		return Result{Planned: planned, Decision: onlyPlanned(planned), Report: p.health(ctx, planned)}
	}
	result := Result{Planned: planned, Decision: p.ask(ctx, c, commit, planned)}
	proceeds := !result.BlockedByRules() && c.Policy.Paused == "" && len(planned.Plan.Forbidden()) == 0
	if err := p.Home.Save(ctx, c, planned.Home, proceeds); err != nil {
		return Result{Err: fmt.Errorf("nothing was changed, for it could not be noted where the cluster lives: %w", err)}
	}
	if err := p.note(result, commit); err != nil {
		return Result{Err: fmt.Errorf("nothing was changed, for it could not be noted: %w", err)}
	}
	in := planned.Input(c)
	if result.BlockedByRules() {
		if planned.Plan.EndsCluster() && !planned.Home.DeletionBegan() {
			in = p.asItIs(ctx, c, in)
		}
		in.Paused = result.Decision.Reason
	} else if err := p.begins(ctx, c, planned); err != nil {
		return Result{Err: fmt.Errorf("nothing was changed, for it could not be noted that other manifests begin: %w", err)}
	}
	if p.Progress != nil {
		in.Progress = func(o apply.Outcome) { p.Progress(c.Name, o) }
	}
	result.Report = p.NewApplier(c, commit).Run(ctx, in)
	p.learn(ctx, c, &result)
	return result
}

// asItIs is the input for a cluster whose deletion waits: no step, and all that repairs go by. The plan of a deletion lacks
// the state store, so its own input repairs nothing; it is returned if the cluster cannot be observed in full.
func (p Reconciler) asItIs(ctx context.Context, c desired.Cluster, deletion apply.Input) apply.Input {
	c.Policy.Deletion, p.Drift, p.Preflight = false, nil, nil
	planned, err := p.Plan(ctx, c)
	in := planned.Input(c)
	if err != nil || !in.Recover {
		return deletion
	}
	in.Plan, in.Steps = diff.Plan{}, nil
	return in
}

// note has what the plan may change from now on written down. A reconcile that leaves no trace must not happen.
func (p Reconciler) note(r Result, commit string) error {
	if p.Begin == nil || len(r.Planned.Steps) == 0 || len(r.Planned.Plan.Forbidden()) > 0 {
		return nil
	}
	return p.Begin(r, commit)
}

// health is the control plane as a service sees it that only plans.
func (p Reconciler) health(ctx context.Context, planned Planned) apply.Report {
	if p.Status == nil || len(topology.ControlPlaneGroups(planned.State.Topology)) == 0 {
		return apply.Report{}
	}
	seen, err := p.Status(ctx, planned.Cluster, planned.State.Bindings)
	if err != nil {
		return apply.Report{} // pages keep the last observation, with its time
	}
	return apply.Report{Status: &seen, Etcd: seen.Quorum()}
}

// onlyPlanned keeps a plan from being carried out; nil if there is nothing that could be.
func onlyPlanned(p Planned) *promotion.Decision {
	if len(p.Plan.Forbidden()) > 0 || p.Plan.Empty() && p.Plan.UpgradeStep.Last() {
		return nil
	}
	return &promotion.Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.OnlyPlanned, "plan", p.upgradeStepText()+p.Render().Summary())}}
}

// Input is what a run is about that carries out the plan, or only observes as one would. The cluster is the one of
// the manifest, which the plan may reach in several upgrade steps.
func (p Planned) Input(c desired.Cluster) apply.Input {
	var paused condition.Condition
	if c.Policy.Paused != "" {
		paused = condition.Of(condition.Paused, "why", c.Policy.Paused)
	}
	return apply.Input{
		Plan: p.Plan, Steps: p.Steps, Recover: p.compared && len(p.Home.Refused) == 0, Want: p.Cluster.Topology, Have: p.State.Topology,
		Bindings: p.State.Bindings, Instances: p.State.Instances, Rolling: p.Cluster.Rolling, Approved: p.Home.Home.Rolling,
		Marks: p.State.Facts.Marks, Status: p.Status, Observed: p.At, Digest: c.Digest, Paused: paused,
	}
}
