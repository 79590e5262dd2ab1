// Package teardown decides how a cluster is deleted.
//
// Nothing has to work afterwards, so nothing is drained, validated or repaired. apply/order puts the instances first and the
// etcd volumes last. The operation needs no record: each plan has what is left.
package teardown

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Next returns the actions that delete one resource. Everything except the groups and their attachments waits until all
// instances are gone. AWS stops listing a group while its instances are still shutting down, and controllers on them would
// recreate what is deleted too early.
func Next(plan diff.Plan, change diff.Change) action.Decision {
	if len(plan.Instances) > 0 && !order.IsGroupOrAttached(change.Have) {
		return action.Wait(DescribeRemaining(plan.Instances))
	}

	switch have := change.Have.(type) {
	case topology.Volume:
		return action.Do(action.CheckPause{}, action.DeleteVolume{Volume: have})
	case topology.AutoScalingGroup:
		return action.Do(action.CheckPause{}, action.DeleteGroup{Group: have.Name})
	}
	return action.Do(action.CheckPause{}, action.Delete{Resource: change.Have})
}

// TerminateOrphans returns the terminations of the cluster's instances that have outlived all its groups.
func TerminateOrphans(plan diff.Plan) (actions []action.Terminate) {
	deletesGroup := func(change diff.Change) bool { return change.Ref.Kind == topology.KindAutoScalingGroup }
	if slices.ContainsFunc(plan.Changes, deletesGroup) {
		return nil
	}

	for _, instance := range plan.Instances {
		if isLaunchedByCluster(instance) && instance.State != "shutting-down" {
			actions = append(actions, action.Terminate{Instance: instance.ID})
		}
	}
	return actions
}

// DescribeRemaining returns the wait for the instances that still exist. If any were not launched by the cluster, it
// names only those, because an operator must terminate them.
func DescribeRemaining(instances []topology.Instance) condition.Condition {
	var foreign, ours []string
	for _, instance := range instances {
		if isLaunchedByCluster(instance) {
			ours = append(ours, instance.ID)
		} else {
			foreign = append(foreign, instance.ID)
		}
	}

	if len(foreign) > 0 {
		return condition.Of(condition.ForeignInstances, "instances", printable.List(foreign), "tag", topology.TagCluster)
	}

	described := fmt.Sprintf("%s (%s)", printable.Count(len(ours), "instance"), printable.List(ours))
	return condition.Of(condition.InstancesEnding, "instances", described)
}

// isLaunchedByCluster reports whether the instance belongs to a group of the cluster, or came from one of its launch templates
// or from its Karpenter. Karpenter stops with the control plane, and would leave its instances running.
func isLaunchedByCluster(instance topology.Instance) bool {
	return !instance.Group.IsZero() || instance.Template != "" || instance.NodePool != ""
}
