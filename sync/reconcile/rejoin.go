package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// maxNamedGroups is how many of the groups that are shut out a condition names.
const maxNamedGroups = 3

// rejoinGroups gives each group that the operations have left shut out the template of the accepted manifests, and returns their report
// with that. Whatever has stopped the rollout goes on holding back all else, and every later commit.
func (run reconcileRun) rejoinGroups(ctx context.Context, in apply.Input, report apply.Report) apply.Report {
	if !run.mayRejoin(in) || ctx.Err() != nil {
		return report
	}

	// Without a plan the boot files were not read, so only the plan of the accepted manifests can tell.
	isSuspected := in.Unplanned && report.Rollout.RolloutActive
	if len(listStillShutOut(in.Cluster, report)) == 0 && !isSuspected {
		return report
	}

	repairs, err := run.rejoinFromAccepted(ctx, in, report)
	switch {
	case err != nil && in.Unplanned:
		run.cfg.Log.Warn("cannot check whether new nodes can join", "cluster", run.Cluster.Name, "error", err)
	case err != nil:
		repairs = []apply.Repair{{Remediation: action.Remediation{Verb: action.VerbWait, Reason: apply.ReasonOf(err)}, Err: err}}
	}

	report.Repairs = append(report.Repairs, repairs...)
	report.Recovering = report.Recovering || (len(repairs) > 0 && !in.HasUsablePlan())
	return report
}

// mayRejoin reports whether the reconcile looks after a running cluster whose control plane is settled.
func (run reconcileRun) mayRejoin(in apply.Input) bool {
	switch {
	case in.Health == nil, in.IsControlPlaneStarting():
		return false
	case in.Paused.Is(condition.Paused), run.Cluster.Policy.Paused != "":
		return false
	case run.Skip != nil && apply.ReasonOf(run.Skip).Is(condition.ManifestGone):
		return false // the cluster is being handed back
	}

	// quorate apply changes nothing if its plan is refused.
	return run.Source.TracksDrift() || in.Mode == input.ModeApply
}

// rejoinFromAccepted plans the accepted manifests, and applies only what [rollout.Rejoin] takes of that. It stores no record: the
// group's tag has all that the next reconcile needs.
func (run reconcileRun) rejoinFromAccepted(ctx context.Context, head apply.Input, report apply.Report) (_ []apply.Repair, err error) {
	defer condition.Recover(&err)

	accepted, found, err := run.loadAccepted(ctx, head)
	if err != nil || !found {
		return nil, err
	}

	run.Cluster = accepted.WithHeldPools()
	if run.planner, err = run.cfg.Backend.Planner(ctx, run.Cluster); err != nil {
		return nil, err
	}
	keepsImages := condition.Of(condition.LeftToNext, "why", "the groups first get templates whose nodes can join")
	planned, err := run.planner.PlanWith(ctx, run.Cluster, planning.Options{ImageWait: keepsImages})
	if err != nil {
		return nil, fmt.Errorf("plan the manifests of the unfinished rollout: %w", err)
	}

	in := inputOf(planned, run.Cluster)
	in.EndedHalts = nil
	in.Kubernetes.Nodes = planned.Nodes
	in.Cluster = in.WithMode(input.ModeApply)
	if in.OnlyRejoins = listStillShutOut(in.Cluster, report); len(in.OnlyRejoins) == 0 {
		return nil, nil
	}

	in, _ = run.observe(ctx, in, healthFacts{})
	if in.Health == nil || findNewerState(in).IsSet() {
		return nil, nil
	}

	in.SaveRollout = nil
	in.SaveBackstops = nil
	in.Log = head.Log
	return run.applier.Run(ctx, in).Repairs, nil
}

// loadAccepted returns the last manifests that were allowed to proceed. found is false if they are no longer known.
func (run reconcileRun) loadAccepted(ctx context.Context, head apply.Input) (_ desired.Cluster, found bool, _ error) {
	stored, err := run.planner.Store.Load(ctx, run.Cluster, nil)
	if err != nil {
		return desired.Cluster{}, false, err
	}

	digest := stored.Accepted.SpecDigest
	if !head.Unplanned && run.Cluster.SpecDigest == digest {
		return run.Cluster, true, nil
	}

	admitted, err := run.planner.Store.LoadAdmitted(ctx, run.Cluster)
	if err != nil {
		return desired.Cluster{}, false, err
	}

	cluster, isReadable := admitted.Cluster()
	return cluster, isReadable && admitted.SpecDigest == digest, nil
}

// listStillShutOut returns what was shut out when the cluster was observed, and has not been written since.
func listStillShutOut(in input.Cluster, report apply.Report) []topology.Ref {
	return slices.DeleteFunc(in.ListShutOut(), func(ref topology.Ref) bool {
		isApplied := func(out apply.Outcome) bool { return out.Ref == ref && out.Acted && in.Mode.AppliesPlan() }
		hasRejoined := func(repair apply.Repair) bool { return repair.Group == ref && repair.Reason.Is(condition.GroupRejoins) }
		return slices.ContainsFunc(report.Outcomes, isApplied) || slices.ContainsFunc(report.Repairs, hasRejoined)
	})
}

// describeShutOut returns a condition if a rollout has stopped where some groups cannot launch a node that joins.
func (r Result) describeShutOut() []condition.Condition {
	if isRolling := r.AppliesManifests() && !r.Report.Halted(); isRolling || !r.Planned.Compared {
		return nil
	}

	in := r.Planned.Input(r.Planned.Cluster)
	in.Mode = r.Mode

	var names []string
	for _, ref := range listStillShutOut(in, r.Report) {
		names = append(names, rollout.DescribeShutOut(in, ref))
	}
	if len(names) == 0 {
		return nil
	}

	groups := printable.JoinFirst(names, maxNamedGroups, ", ")
	if cluster := r.Planned.Cluster; in.Paused.IsSet() {
		cost := condition.Of(condition.PauseShutsOut, "groups", groups, "cluster", cluster.Name)
		return []condition.Condition{cluster.Policy.PausedBy.Advise(cost, cluster.Name)}
	}
	return []condition.Condition{condition.Of(condition.GroupsShutOut, "groups", groups)}
}
