package rollout

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
)

// NextForControlPlane returns whether a control-plane group finishes, halts or rolls back now. An empty remediation leaves the group
// to repairs.
func NextForControlPlane(group input.ControlPlaneGroup) action.Remediation {
	if group.Marks.IsHalted {
		return rollBackControlPlane(group).For(group.Ref)
	}
	if retry := replaceFailedControlPlaneNode(group); !retry.IsEmpty() {
		return retry.For(group.Ref)
	}

	remediation := decideHalt(group.Group, controlPlaneEvidence(group))
	if remediation.IsEmpty() && isControlPlaneRolled(group) {
		remediation.Verb = action.VerbClearMarks
	}
	return remediation.For(group.Ref)
}

// NextForWorkers is like [NextForControlPlane] for a group without etcd members.
func NextForWorkers(group input.WorkerGroup) action.Remediation {
	if group.Marks.IsHalted {
		return rollBackWorkers(group).For(group.Ref)
	}
	if retry := replaceFailedWorker(group); !retry.IsEmpty() {
		return retry.For(group.Ref)
	}

	remediation := decideHalt(group.Group, workerEvidence(group))
	if remediation.IsEmpty() {
		remediation = followHalt(group)
	}
	if remediation.IsEmpty() && areWorkersRolled(group) {
		remediation.Verb = action.VerbClearMarks
	}
	return remediation.For(group.Ref)
}

// isControlPlaneRolled reports whether a group's attempt is over, so that it no longer needs its rollback point.
func isControlPlaneRolled(group input.ControlPlaneGroup) bool {
	works := len(group.Problems) == 0 && !group.Health.Unvalidated
	isUpToDate := group.OnlyInstance().Version == group.Version && !group.RolloutPending
	return group.Marks.RolledFrom.IsSet() && works && isUpToDate
}

// areWorkersRolled is the same for workers. All old ones must be gone or held, because a problem can show on any node.
func areWorkersRolled(group input.WorkerGroup) bool {
	hasOld := slices.ContainsFunc(group.Instances, func(worker health.Worker) bool { return !worker.New && !worker.Leaving })

	switch {
	case !group.Marks.RolledFrom.IsSet(), group.FollowsHalt:
		return false
	case !group.IsTemplateUnproven(): // it was reverted
		return group.IsFull() && !group.CannotLaunch() && !group.RolloutPending
	case len(group.ActiveInstances()) == 0 && group.Desired == 0: // an empty group cannot test the template
		return !group.CannotLaunch()
	}

	works := group.HasReadyNewInstance() && !group.Health.Unvalidated
	return works && (group.KeepsOldInstances || !hasOld)
}

// decideHalt is the only function that halts the rollout of a group. The name of the rule is logged with the halt.
func decideHalt(group input.Group, seen evidence) action.Remediation {
	if !group.IsTemplateUnproven() {
		return action.Remediation{} // there is no new template to blame
	}
	if group.HasForeignTemplate && !group.HasNewerTemplate {
		return action.Remediation{} // a rollback would overwrite drift that the plan may not correct
	}

	if group.Refusal != "" && !group.HasNewerTemplate {
		reason := condition.Of(condition.TemplateRefused, "group", group.Ref, "version", group.Version, "why", group.Refusal)
		return action.Remediation{Verb: action.VerbHalt, Rule: "template-refused", Reason: reason.WithActor(condition.Service)}
	}

	failure, hasFailed := findTemplateFailure(group, seen)
	if !hasFailed {
		return haltForWorkload(group)
	}
	if group.HasNewerTemplate {
		return abandonTemplate(group, failure.why)
	}

	reason := condition.Of(condition.RollHalts,
		"where", seen.where,
		"limit", group.ReadyLimit(),
		"version", group.Version,
		"why", failure.why,
	)
	if failure.rule == ruleLaunchFailed {
		reason = condition.Of(condition.LaunchHalts, "version", group.Version, "where", seen.where, "why", failure.why)
	}
	return action.Remediation{
		Verb:     action.VerbHalt,
		Rule:     failure.rule,
		Instance: failure.instance,
		Reason:   reason.WithSince(failure.since),
	}
}

// haltForWorkload halts a group on whose new nodes a workload fails, so that it launches no more of them. If it cannot roll back, the
// regression still stops the drains.
func haltForWorkload(group input.Group) action.Remediation {
	if group.Health.Workload == "" || group.HasNewerTemplate || group.Marks.RolledFrom.Irreversible {
		return action.Remediation{}
	}

	reason := condition.Of(condition.RollHalts,
		"where", group.Health.Workload,
		"limit", group.ReadyLimit(),
		"version", group.Version,
		"why", group.Health.HaltCause,
	)
	return action.Remediation{Verb: action.VerbHalt, Rule: "health-regressed", KeepsNodes: true, Reason: reason}
}

// ruleLaunchFailed halts a group for which Auto Scaling has accepted a template, and then launches no instance from it.
const ruleLaunchFailed = "launch-failed"

// ExplainRefusal returns AWS's reason if a halt is for a template that it refuses, or from which it launches nothing. It returns "" for
// any other halt.
func ExplainRefusal(group input.Group, halt action.Remediation) string {
	if halt.Rule != ruleLaunchFailed {
		return group.Refusal
	}

	why, _ := health.ExplainLaunchFailure(group.Launch.Failure, group.Spec)
	return why
}

// A templateFailure says by which rule a new launch template has failed.
type templateFailure struct {
	rule  string
	why   string
	since time.Time
	// instance is the ID of the failed instance, if that is known.
	instance string
}

// findTemplateFailure applies the first rule that matches. A launch failure comes first, because it needs no instance, and so no
// doubt about an instance can excuse it. The later rules go from the most specific evidence to the least.
func findTemplateFailure(group input.Group, seen evidence) (_ templateFailure, hasFailed bool) {
	switch {
	case seen.cannotLaunch && group.Now.After(group.LaunchDeadline()):
		why, _ := health.ExplainLaunchFailure(group.Launch.Failure, group.Spec)
		return templateFailure{rule: ruleLaunchFailed, why: why, since: group.Launch.Since}, true

	case seen.cannotLaunch, seen.isInconclusive:
		return templateFailure{}, false // the failure may still end by itself

	case seen.failedChecks != "":
		return templateFailure{
			rule:     "two-checks-failed",
			why:      seen.failedChecks,
			since:    group.BootCanary.ReadySince(seen.instance.Launched),
			instance: seen.instance.ID,
		}, true

	case group.Health.Overdue != "": // most new nodes are not Ready, or fail their critical pods or load balancers
		return templateFailure{
			rule:     "validation-failed",
			why:      group.Health.Overdue,
			since:    group.Health.Since,
			instance: seen.instance.ID,
		}, true

	case seen.lateCanary.ID != "":
		late := seen.lateCanary
		return templateFailure{
			rule:     "canary-not-ready",
			why:      "instance " + late.ID + " " + late.NotReadyReason,
			since:    group.BootCanary.ReadySince(late.Launched),
			instance: late.ID,
		}, true

	case seen.isTimeOver: // any new worker would be late by now, so none is left
		return templateFailure{
			rule:  "canary-removed",
			why:   "each new instance was removed before it became ready",
			since: group.BootCanary.Start,
		}, true
	}
	return templateFailure{}, false
}

// abandonTemplate takes a group off a failed template that the manifests have replaced already, without a halt.
//
// Say version 2 does not boot, and a commit with the fix arrives before its time limit is over, but cannot be written yet. A halt
// blames the manifests that are being applied, which are now those of the fix. [HasFix] would find no change since, and the fix would
// wait for a confirmation.
func abandonTemplate(group input.Group, why string) action.Remediation {
	from := group.Marks.RolledFrom
	if from.Irreversible {
		return action.Remediation{}
	}

	reason := condition.Of(condition.GroupStepsBack, "story", why, "group", group.Ref, "version", from.Version)
	return action.Remediation{Verb: action.VerbRollBackGroup, Reason: reason}
}

// evidence is what the instances of a group say about its new launch template.
type evidence struct {
	// where names the zone or the group in a message.
	where string
	// instance is the new instance that a halt names, if any.
	instance actual.Instance
	// cannotLaunch is set if AWS refuses to launch the template, and no instance of it works.
	cannotLaunch bool
	// isInconclusive is set while a failure may have another cause, or may end by itself.
	isInconclusive bool
	// failedChecks is the first problem of a control-plane instance that fails two health checks.
	failedChecks string
	// lateCanary is a new worker that is not ready in time, while no other new one is ready.
	lateCanary health.Worker
	// isTimeOver is set if the template's time limit is over, and no new worker is ready.
	isTimeOver bool
}

func controlPlaneEvidence(group input.ControlPlaneGroup) evidence {
	seen := evidence{where: nameControlPlane(group), instance: group.OnlyInstance()}
	seen.isInconclusive = group.RolloutPending || !group.RunsUnprovenTemplate(seen.instance)
	if len(group.Problems) == 0 {
		return seen // validation can still fail: etcd is healthy on a node whose controller manager crashes
	}

	triesToLaunch := len(group.Instances) == 0 && group.Desired > 0 && !group.Suspended
	seen.cannotLaunch = triesToLaunch && group.Launch.Failure != "" && !group.ZoneDown

	needsTime := group.IsBooting() || group.WaitsToJoin
	if needsTime || group.HasExternalFault() || group.IsUnobservable() {
		seen.isInconclusive = true
	}
	if health.HasTwoFailedChecks(group.HealthChecks) {
		seen.failedChecks = group.Problems[0].String()
	}

	// A retry needs a new instance, so the one that has failed is left to a repair.
	if seen.instance.Launched.Before(group.BootCanary.RetriedAt) && health.IsConfirmedBroken(group.HealthChecks) {
		seen.isInconclusive = true
	}
	return seen
}

func workerEvidence(group input.WorkerGroup) evidence {
	if !group.ControlPlaneHealthy {
		return evidence{isInconclusive: true} // no worker can join
	}

	attached := group.ActiveInstances()
	seen := evidence{
		where:          group.Ref.String(),
		instance:       actual.Instance{ID: group.Health.Instance},
		isInconclusive: len(attached) == 0 && group.Desired == 0,
	}
	if group.HasReadyNewInstance() {
		return seen
	}

	seen.cannotLaunch = group.CannotLaunch()

	isLate := func(worker health.Worker) bool { return worker.New && group.IsLate(worker.Launched) }
	if i := slices.IndexFunc(attached, isLate); i >= 0 {
		seen.lateCanary = attached[i]
	}

	// Even an instance that was launched now would be late.
	seen.isTimeOver = group.IsLate(group.Now)
	return seen
}
