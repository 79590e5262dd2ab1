package planner

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// isPostponed reports whether a desired resource is left out of this plan: it exists and is the launch template of a group that
// must not change yet, or it is (or depends on) a new worker group that must wait for the API servers to be upgraded.
func isPostponed(in diff.Input, want topology.Resource, exists bool) bool {
	if exists {
		return isKeptTemplate(in, want.Ref())
	}

	refs := append(topology.Dependencies(want), want.Ref())
	return slices.ContainsFunc(refs, func(ref topology.Ref) bool {
		_, found := in.Have.Get(ref)
		return in.Deferred[ref] != "" && !found
	})
}

// isKeptTemplate reports whether ref is the launch template of a deferred or frozen group. A new version would reach it at once.
func isKeptTemplate(in diff.Input, ref topology.Ref) bool {
	if ref.Kind != topology.KindLaunchTemplate {
		return false
	}

	// kops gives a launch template the name of its group.
	group, found := topology.Find[topology.AutoScalingGroup](in.Want, topology.AutoScalingGroup{Name: ref.Name}.Ref())
	if !found {
		return false
	}
	return in.Deferred[group.Ref()] != "" || in.IsFrozen(group)
}

// keepCurrentTemplate returns want with the launch template and the state store files that the group's instances boot from now,
// if the group must not change yet. That is so if it is deferred (a worker group that waits for the API servers during a
// Kubernetes upgrade) or frozen (for example because its image is deregistered). Template changes in the manifests then make none
// of its instances outdated. Other resources are returned unchanged.
func keepCurrentTemplate(in diff.Input, want, have topology.Resource) topology.Resource {
	group, ok := want.(topology.AutoScalingGroup)
	current, exists := have.(topology.AutoScalingGroup)
	if !ok || !exists {
		return want
	}
	if in.Deferred[group.Ref()] == "" && !in.IsFrozen(group) {
		return want
	}

	group.LaunchTemplate = current.LaunchTemplate
	group.Template = current.Template
	group.BootFiles = current.BootFiles
	group.BootFilesPending = ""
	group.KubernetesVersion = current.KubernetesVersion
	return group
}

// noteDeferred adds a note for each group whose template change is deferred.
func noteDeferred(in diff.Input, plan *diff.Plan) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		current, _ := topology.Find[topology.AutoScalingGroup](in.Have, group.Ref())
		if reason := in.Deferred[group.Ref()]; reason != "" && current.Template != group.Template {
			plan.AddNote(group.Ref(), reason)
		}
	}
}

// allowUnlaunchedRevert lifts the ban on a Kubernetes downgrade if unlaunched is set, which means that no API server was ever
// launched with the newer version.
func allowUnlaunchedRevert(c *diff.Change, unlaunched bool) {
	i := slices.IndexFunc(c.Fields, func(f diff.FieldChange) bool { return f.Reason.Is(condition.KubernetesDowngrade) })
	if !unlaunched || i < 0 {
		return
	}

	c.Fields[i].Effect = diff.InPlace
	c.Fields[i].Reason = condition.Condition{}
	c.RecomputeEffect()
}

// refuseVersionSkips forbids replacing a group's API servers if, for one of its instances, the desired Kubernetes version would
// skip a minor version or be a downgrade. Comparing the groups is not enough: the group may have gone through several upgrades
// while its instances were never replaced.
func refuseVersionSkips(c *diff.Change, instances []topology.Instance) {
	group, ok := c.Want.(topology.AutoScalingGroup)
	field := c.Field(diff.InstancesField)
	if !ok || field == nil {
		return
	}
	if !group.Role.ServesAPI() || c.Effect == diff.Forbid {
		return
	}

	for _, instance := range instances {
		belongsToGroup := instance.Group == group.Ref() || instance.Detached == group.Ref()
		if instance.IsGone() || !belongsToGroup {
			continue
		}

		if reason := diff.CheckVersionSkew(group.KubernetesVersion, instance.KubernetesVersion); reason.IsSet() {
			field.Refuse(reason.Prefix("instance " + instance.ID + " still runs " + instance.KubernetesVersion + ": "))
			c.UpdateEffect()
			return
		}
	}
}

// refuseUnknownSpec forbids a change of the nodes of a running cluster whose completed spec is missing or damaged, because none of
// the guards in diff/clusterspec.go can compare with it.
func refuseUnknownSpec(in diff.Input, plan *diff.Plan) {
	writesSpec := plan.Change(diff.CompletedSpecRef).Want != nil
	isRunning := len(topology.ControlPlaneGroups(in.Have)) > 0
	if !writesSpec || !isRunning || in.Restoring {
		return
	}

	applied, _ := topology.Find[topology.StoreFile](in.Have, diff.CompletedSpecRef)
	if diff.NetworkPlugin(applied.Content) == "" && writesTemplate(in.Want, in.Have) {
		plan.Refuse(diff.CompletedSpecRef, condition.Of(condition.AppliedSpecUnknown))
	}
}
