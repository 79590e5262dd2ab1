package rollout

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// NextForControlPlane returns whether a control-plane group halts or rolls back now. Empty advice leaves the group to repairs.
func NextForControlPlane(group input.ControlPlaneGroup) action.Advice {
	if group.Marks.Halt.IsSet() {
		return rollBackControlPlane(group).For(group.Ref)
	}
	return decideHalt(group.Group, controlPlaneEvidence(group)).For(group.Ref)
}

// NextForWorkers is like [NextForControlPlane] for a group without etcd members.
func NextForWorkers(group input.WorkerGroup) action.Advice {
	if group.Marks.Halt.IsSet() {
		return rollBackWorkers(group).For(group.Ref)
	}
	return decideHalt(group.Group, workerEvidence(group)).For(group.Ref)
}

// decideHalt is the only function that halts the rollout of a group. The name of the rule is logged with the halt.
func decideHalt(group input.Group, seen evidence) action.Advice {
	halt := func(rule string, instance actual.Instance, since time.Time, why string) action.Advice {
		if group.HasNewerTemplate {
			return abandonTemplate(group, why)
		}

		reason := condition.Of(condition.RollHalts,
			"where", seen.where,
			"limit", group.ReadyLimit(),
			"version", group.Version,
			"image", formatImageID(instance.Image),
			"why", why,
		)
		return action.Advice{Verb: action.VerbHalt, Rule: rule, Instance: instance.ID, Reason: reason.WithSince(since)}
	}

	switch {
	case !group.IsTemplateUnproven():
		return action.Advice{} // there is no new template to blame
	case group.Refusal != "" && !group.HasNewerTemplate:
		reason := condition.Of(condition.TemplateRefused, "group", group.Ref, "version", group.Version, "why", group.Refusal)
		return action.Advice{Verb: action.VerbHalt, Rule: "template-refused", Reason: reason.WithActor(condition.Service)}
	case seen.cannotLaunch && group.Now.After(group.LaunchDeadline()):
		why, _ := health.ExplainLaunchFailure(group.Launch.Failure, group.Spec)
		return halt("launch-failed", actual.Instance{}, group.Launch.Since, why)
	case seen.cannotLaunch, seen.isInconclusive:
		return action.Advice{} // the failure may still end by itself
	case seen.failedChecks != "":
		return halt("two-checks-failed", seen.instance, group.Limits.ReadySince(seen.instance.Launched), seen.failedChecks)
	case group.Health.Overdue != "": // most new nodes are not Ready, or fail their critical pods or load balancers
		return halt("validation-failed", seen.instance, group.Health.Since, group.Health.Overdue)
	case seen.lateCanary.ID != "":
		late := seen.lateCanary
		why := "instance " + late.ID + " " + late.NotReadyReason
		return halt("canary-not-ready", actual.Instance{ID: late.ID}, group.Limits.ReadySince(late.Launched), why)
	case seen.canariesRemoved:
		why := "each new instance was removed before it became ready"
		return halt("canary-removed", actual.Instance{}, group.Limits.TrialStart, why)
	}
	return action.Advice{}
}

// abandonTemplate takes a group off a failed template that the manifests have replaced already. A halt would end at once, and
// begin again in each reconcile, ahead of the fix.
func abandonTemplate(group input.Group, why string) action.Advice {
	from := group.Marks.RolledFrom
	if from.Irreversible {
		return action.Advice{}
	}

	reason := condition.Of(condition.GroupStepsBack, "story", why, "group", group.Ref, "version", from.Version)
	return action.Advice{Verb: action.VerbRollBackGroup, Reason: reason}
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
	// canariesRemoved is set if the time limit is over, and none of the new workers is left.
	canariesRemoved bool
}

func controlPlaneEvidence(group input.ControlPlaneGroup) evidence {
	seen := evidence{where: group.Zone, instance: group.OnlyInstance()}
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
	if seen.instance.Launched.Before(group.Limits.RetriedAt) && health.IsConfirmedBroken(group.HealthChecks) {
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
	seen.canariesRemoved = group.IsLate(group.Now)
	return seen
}

// formatImageID returns " (image ID)", or "" if the ID is unknown.
func formatImageID(id string) string {
	if id == "" {
		return ""
	}
	return " (image " + id + ")"
}

// maxHaltAddons is how many addon hashes fit into the halt tag beside its other fields.
const maxHaltAddons = 16

// HaltMark returns the tag that records a halt. The rollback, and the block on other rollouts, both follow from it. A rollout
// that cannot be undone gets no version to roll back to, unless it has never launched an instance.
func (r Record) HaltMark(have topology.Topology, group input.Group, instance, image string) topology.Mark {
	current, _ := topology.Find[topology.AutoScalingGroup](have, group.Ref)
	addons := slices.Sorted(maps.Keys(r.Addons))
	halt := topology.Mark{
		At:       group.Now,
		Instance: instance,
		Version:  group.Version,
		Image:    image,
		Digest:   current.Template,
		Addons:   hashAddons(have, addons[:min(len(addons), maxHaltAddons)]),
	}
	if group.Refusal != "" {
		halt.Refused = group.Version
	}

	launchesFail := group.Launch.Failure != "" && group.Launch.Succeeded.Before(group.Marks.RolledFrom.At)
	refusedBeforeLaunch := group.Refusal != "" && group.Limits.TrialStart.IsZero()
	neverLaunched := instance == "" && (launchesFail || refusedBeforeLaunch)
	halt.Irreversible = group.Marks.RolledFrom.Irreversible && !neverLaunched
	if !halt.Irreversible {
		halt.LastGoodVersion = group.Marks.RolledFrom.Version
	}
	return halt
}

// HasFix reports whether the manifests have changed what failed: the group's template, or an addon of that rollout.
func HasFix(want topology.Topology, facts actual.Facts, group topology.Ref, halt topology.Mark) bool {
	wanted, stays := topology.Find[topology.AutoScalingGroup](want, group)

	// This release may read more of the failed version than the one that halted, so another digest alone proves no fix.
	failed, wasRead := facts.TemplateVersions[wanted.LaunchTemplate][halt.Version]
	wantsFailed := wanted.Template == halt.Digest || (wasRead && wanted.Template == failed.Digest)

	switch {
	case !stays:
		return true
	case wanted.BootFilesPending != "":
		return false // its template is not known yet
	case !wantsFailed:
		return true
	}
	return changesAddonOf(halt, want)
}

// changesAddonOf reports whether the manifests change or remove one of the addons that the halted rollout installed.
func changesAddonOf(halt topology.Mark, want topology.Topology) bool {
	if halt.Addons == "" {
		return false
	}

	names := slices.Collect(maps.Keys(diff.AddonHashes(want)))
	wanted := strings.Split(hashAddons(want, names), ",")
	return slices.ContainsFunc(strings.Split(halt.Addons, ","), func(hash string) bool { return !slices.Contains(wanted, hash) })
}

// hashAddons returns a comma-separated list with a short hash of the name and content of each named addon.
func hashAddons(cluster topology.Topology, names []string) string {
	contents := diff.AddonHashes(cluster)
	var hashes []string
	for _, name := range names {
		if contents[name] != "" {
			sum := sha256.Sum256([]byte(name + " " + contents[name]))
			hashes = append(hashes, fmt.Sprintf("%.2x", sum))
		}
	}
	return strings.Join(hashes, ",")
}

// RecordRefusal keeps AWS's reason for refusing a group's launch template, which is too long for the tag of its halt.
func (t *Tracker) RecordRefusal(group topology.Ref, why string) {
	t.Record.Causes[group] = Cause{Problem: Problem{Text: why, Short: why}}
}

// RecordRollbackRefusal adds AWS's reason for refusing the earlier launch template to the cause of a group's halt.
func (t *Tracker) RecordRollbackRefusal(group topology.Ref, why string) {
	refusal := "AWS refuses the rollback: " + why

	cause := t.Record.Causes[group]
	if cause.Exists() {
		cause.Text += "; " + refusal
	} else {
		cause.Problem = Problem{Text: refusal, Short: refusal}
	}
	t.Record.Causes[group] = cause
}
