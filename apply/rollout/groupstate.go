package rollout

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// IsEmpty reports whether a group had no running or starting instance when the plan was made.
func IsEmpty(in input.Cluster, group topology.Ref) bool {
	return len(topology.ActiveInstances(group, in.Instances)) == 0
}

// classifyGroup says whether a group's current launch template is of any use to it.
func classifyGroup(in input.Cluster, change diff.Change) input.GroupState {
	group, _ := change.Have.(topology.AutoScalingGroup)
	isControlPlane := group.Role == topology.ControlPlane
	isEmpty := IsEmpty(in, change.Ref)
	launchesNothing := in.Facts.Desired[change.Ref] == 0 || slices.Contains(group.SuspendedProcesses, "Launch")

	switch {
	case !change.ChangesTemplateVersion():
		return input.Serving
	case isControlPlane && isEmpty && launchesNothing:
		return input.Idle
	case isControlPlane && failsToStart(in, change.Ref):
		return input.Failing
	case isControlPlane:
		return input.Serving
	case in.DetailsOf(change.Ref).Launch.Failure != "", in.IsRevert(change.Ref), in.Validations[change.Ref].HasFailingTemplate:
		return input.Failing
	case change.OldTemplateCannotJoin() && !rollsAPIServers(in):
		return input.Failing
	case len(change.Old) == 0 && (!isEmpty || launchesNothing):
		return input.Idle
	}
	return input.Serving
}

// failsToStart reports whether a control-plane group cannot launch an instance, or has one that attaches no etcd volume.
func failsToStart(in input.Cluster, group topology.Ref) bool {
	instances := topology.ActiveInstances(group, in.Instances)
	if len(instances) == 0 {
		return in.Groups[group].Launch.Failure != "" || in.Restarts
	}

	// With quorum, the gate lets such a node go in its turn.
	if in.Health != nil && in.Health.HasHealthyMember() {
		return false
	}
	return !slices.ContainsFunc(instances, func(instance topology.Instance) bool {
		return in.HasEtcdVolume(instance) || in.At.Sub(instance.Launched) < actual.VolumeMoveLimit
	})
}

// rollsAPIServers reports whether the plan replaces a control-plane node or an API server.
func rollsAPIServers(in input.Cluster) bool {
	return slices.ContainsFunc(in.Plan.Changes, func(change diff.Change) bool {
		group, _ := change.Want.(topology.AutoScalingGroup)
		return group.Role.ServesAPI() && change.Effect == diff.Roll
	})
}
