package rollout

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// An assessment is an observation with the health of each subject. Its methods only read.
type assessment struct {
	*view
	record   *Record
	ledger   *eviction.Ledger
	subjects subjects
}

// listMachines returns [input.Cluster.Machines] with the validation of this reconcile.
func (a *assessment) listMachines() map[string]groupstatus.Machine {
	machines := map[string]groupstatus.Machine{}
	maps.Copy(machines, a.in.Machines)

	for id := range a.instances {
		machine := machines[id]
		machine.IsUnvalidated = !a.record.IsValidated(id)
		machine.IsWatched = a.subjects[id].watch != nil
		machine.RunsFailingPod = slices.ContainsFunc(a.ledger.PodsOn(a.node(id).Name), (*kube.Pod).IsCrashing)
		machines[id] = machine
	}
	return machines
}

// validateGroup says whether a group's rollout has proven healthy, what speaks against it, and which workers need not wait for their turn.
func (a *assessment) validateGroup(group trackedGroup) input.Validation {
	overdue := a.findInstanceCause(group)
	halt := a.record.Causes[group.Ref]
	validation := input.Validation{
		Unvalidated: a.record.Active && !a.isGroupValidated(group),
		Overdue:     overdue.Text,
		Instance:    overdue.Instance,
		Since:       overdue.Since,
		HaltCause:   halt.Long(),
		RollsBack:   a.subjects[halt.Instance].watch != nil,
	}

	if halt.Instance == "" && halt.IgnoreAs != "" {
		validation.Workload = halt.IgnoreAs
		validation.HasRecovered = a.hasWorkloadRecovered(group, halt.IgnoreAs)
	}

	if group.Role == topology.Worker && !group.Halted && !a.unknown.IsSet() {
		validation.Superseded = a.listSupersededWorkers(group)
		validation.Failed, validation.HasFailingTemplate = a.listFailedWorkers(group)
	}
	return validation
}

// isGroupValidated reports whether a group's new launch template is known to work, so that the version to roll back to may be
// forgotten.
func (a *assessment) isGroupValidated(group trackedGroup) bool {
	if canary := a.record.Canaries[group.Role]; canary != nil && canary.Group == group.Ref && !canary.Passed {
		return false
	}
	return !a.unknown.IsSet() && !a.isAnyReplacementBlocked() && !a.checkGroupSize(group, 0).IsSet()
}

// checkGroupSize returns a wait until the group has at least minimum validated instances. A group that was rolled also needs
// as many as it had before the rollout, or its desired capacity if an autoscaler has lowered that since.
func (a *assessment) checkGroupSize(group trackedGroup, minimum int) condition.Condition {
	members := topology.ActiveInstances(group.Ref, a.in.Instances)
	validated := slices.DeleteFunc(members, func(instance topology.Instance) bool { return a.subjects[instance.ID].isUnvalidated })

	have := len(validated)
	needed := max(minimum, min(group.Desired, a.record.Groups[group.Ref]))
	if have >= needed || group.Role == topology.Bastion {
		return condition.Condition{}
	}

	if wait := a.checkNewInstances(group.Ref); wait.IsSet() {
		return wait
	}
	return condition.Of(condition.GroupShort, "group", group.Ref, "count", have, "least", needed).WithSubject(group.Ref)
}

// checkNewInstances returns what the new instances of a group still lack, or zero if all of them are validated.
func (a *assessment) checkNewInstances(group topology.Ref) condition.Condition {
	waits := a.subjects.listWaits(func(s subject) bool { return s.isUnvalidated && s.group == group })
	if a.unknown.IsSet() || len(waits) == 0 {
		return a.unknown
	}
	return waits[0].WithSubject(group)
}
