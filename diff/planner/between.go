// Package planner builds the plan of a cluster. Start with [Between], which has the order of the steps. [BetweenCommits] plans a pull
// request without AWS.
package planner

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/membership"
	"github.com/quorate/quorate/diff/nodes"
	"github.com/quorate/quorate/diff/prune"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Between returns the plan that turns the cluster's actual AWS resources, have, into the desired ones, want. It uses instances to
// decide which instances to replace, and why.
func Between(policy diff.Policy, want, have topology.Topology, instances []topology.Instance) diff.Plan {
	in := diff.Input{Policy: policy, Want: want, Have: have, Instances: instances}
	plan := buildPlan(in)
	plan.AddonRolls = predictAddonRolls(in, plan)
	nodes.NoteLostSettings(in, &plan)
	return plan
}

// buildPlan compares each desired resource with its actual state, and then plans what spans several resources: deletions, new
// volumes for etcd members, and scaling the whole cluster to zero.
func buildPlan(in diff.Input) diff.Plan {
	var plan diff.Plan
	overridden := compareResources(in, &plan)

	refuseMissingDependencies(in, &plan)
	refuseUnknownSpec(in, &plan)

	// The deletion of a control-plane group starts out forbidden, and is allowed once its members are known to move.
	prune.PlanDeletions(in, &plan)
	membership.PlanReplacements(in, &plan)
	warnOfUnusedOverrides(in, &plan)
	nodes.PlanGroupDrains(&plan, in.Instances)
	nodes.PlanNodePools(in, &plan)
	if in.Stopped {
		nodes.PlanStop(in, &plan, overridden)
	}

	prune.MarkRevocations(&plan, in.Want, in.Instances)
	explainCanceledTeardown(&plan, in.Have)
	plan.DescribeUserDataChanges(in.Want, in.Have)
	plan.SortChanges()

	plan.NeedlessPins = listNeedlessPins(in)
	plan.SlowStarts = map[topology.Ref]bool{}
	for group, settings := range in.Rolling {
		plan.ParallelGroups = max(plan.ParallelGroups, settings.ParallelGroups)
		plan.SlowStarts[group] = settings.SlowStart
	}

	noteLostPermissions(&plan)
	noteNewNodeRoles(&plan, in.Want, in.Have)
	noteMissingRollbacks(&plan)
	prune.WarnOfMovedSubnets(in, &plan)
	noteScheduledActions(in, &plan)
	nodes.NoteBlocked(in, &plan)
	noteDeferred(in, &plan)
	nodes.NoteHeld(&plan)
	nodes.NoteScheduledRolls(in, &plan)
	return plan
}

// compareResources adds a change to the plan for each desired resource that differs. It returns the resources that a lifecycle
// override leaves to their owners.
func compareResources(in diff.Input, plan *diff.Plan) (overridden []topology.Ref) {
	for ref, desired := range in.Want.All() {
		actual, found := in.Have.Get(ref)
		if isPostponed(in, desired, found) {
			continue
		}

		// What must stay as it is takes its actual value before the comparison, so that the plan leaves it alone.
		desired = diff.KeepParts(desired, actual, in.KeptDrift[ref])
		desired = keepScheduledSizes(in, desired, actual)
		desired = in.KeepUnmanagedEntries(desired, actual)
		desired, managed := applyLifecycles(in, plan, desired, actual)
		if !managed {
			overridden = append(overridden, ref)
			continue
		}
		desired = keepCurrentTemplate(in, desired, actual)
		desired = nodes.SuspendRebalance(desired, actual, in.Instances)

		change := in.CompareResource(desired, actual)
		nodes.Compare(in, &change)
		allowUnlaunchedRevert(&change, in.UnlaunchedUpgrade)
		refuseVersionSkips(&change, in.Instances)
		nodes.CheckSpotShare(plan, &change, in.Instances)
		membership.RefuseRename(&change, in.Want, in.Have)
		dropExpectedDifferences(&change, in.Have)

		// A scale-down prefers outdated instances, so it chooses before they are held.
		nodes.PlanScaleDown(in, plan, &change)
		nodes.Hold(in, plan, &change)
		if change.Effect == diff.None {
			continue
		}

		nodes.PredictTerminations(in, &change)
		nodes.CheckKarpenter(in, plan, &change)
		noteSparedNodes(plan, change)
		plan.Changes = append(plan.Changes, change)
	}
	return overridden
}

// dropExpectedDifferences removes the differences of an Auto Scaling group that need no correction: tags that record that
// scaling policies or alarms exist while they still do, and tags that a user added. The effect is None if nothing remains.
func dropExpectedDifferences(c *diff.Change, have topology.Topology) {
	group, ok := c.Have.(topology.AutoScalingGroup)
	if !ok || len(c.Fields) == 0 {
		return
	}

	markerInUse := map[string]bool{
		"tags[" + topology.TagScaling + "]": hasScalingPolicy(group.Ref(), have),
		"tags[" + topology.TagAlarms + "]":  len(topology.Of[topology.Alarm](have)) > 0,
	}
	template, _ := topology.Find[topology.LaunchTemplate](have, group.LaunchTemplate)
	c.Fields = slices.DeleteFunc(c.Fields, func(f diff.FieldChange) bool {
		return f.Want == "" && (markerInUse[f.Path] || isUserAddedTag(f.Path, group, template))
	})
	c.RecomputeEffect()
}

// isUserAddedTag reports whether path, such as "tags[team]", names a group tag that a user added by hand. Kubernetes does not
// read such a tag, and it is missing from the launch template, which gets all the tags that the manifests give the group.
func isUserAddedTag(path string, group topology.AutoScalingGroup, template topology.LaunchTemplate) bool {
	key, isTag := strings.CutPrefix(path, "tags[")
	if !isTag {
		return false
	}
	key = strings.TrimSuffix(key, "]")

	_, onTemplate := template.Tags[key]
	isFromManifests := onTemplate || slices.Contains(group.FormerTags, key)
	return !isFromManifests && !topology.IsSystemTag(key)
}

// hasScalingPolicy reports whether a group still has a scaling policy that Quorate owns. Quorate lists policies only for a group
// with the tag [topology.TagScaling], so that tag must stay until the policy is deleted. Otherwise an interrupted reconcile would
// leave behind a policy that Quorate can no longer discover.
func hasScalingPolicy(group topology.Ref, have topology.Topology) bool {
	policies := topology.Of[topology.ScalingPolicy](have)
	return slices.ContainsFunc(policies, func(p topology.ScalingPolicy) bool { return p.Group == group })
}

// predictAddonRolls returns the rolling updates that will be planned once the plan's addon updates have marked nodes. It
// returns only those that replace more instances than the plan already does.
func predictAddonRolls(in diff.Input, plan diff.Plan) []diff.Change {
	channel := plan.Change(addons.ChannelRef)
	in.MarkedLater = map[string]string{}
	for _, addon := range addons.ListNeedingRoll(channel.Want, channel.Have) {
		for _, instance := range in.Instances {
			group, found := findGroupOf(in.Have, instance)
			if found && !instance.IsInWarmPool() && addon.MarksNodesOf(group) {
				in.MarkedLater[instance.ID] = addon.ReplacementReason()
			}
		}
	}
	return predictRolls(in, plan)
}

// PredictKeyRolls returns [diff.Plan.KeyRolls] for a plan that [Between] has made from the same input.
func PredictKeyRolls(in diff.Input, plan diff.Plan, rotation diff.KeyRotation) []diff.Change {
	in.MarkedLater = map[string]string{}
	for _, instance := range in.Instances {
		if rotation.Reaches(instance.Role) {
			in.MarkedLater[instance.ID] = "launched before this step of the key rotation"
		}
	}
	return predictRolls(in, plan)
}

// predictRolls plans again, as if the instances in [diff.Input.MarkedLater] were outdated already.
func predictRolls(in diff.Input, plan diff.Plan) []diff.Change {
	if len(in.MarkedLater) == 0 {
		return nil
	}

	marked := buildPlan(in)
	return slices.DeleteFunc(marked.Changes, func(c diff.Change) bool {
		return c.Effect != diff.Roll || len(c.Old) <= len(plan.Change(c.Ref).Old)
	})
}

func findGroupOf(have topology.Topology, instance topology.Instance) (topology.InstanceGroup, bool) {
	if !instance.Pool.IsZero() {
		return topology.NodePool{Name: instance.Pool.Name}, true
	}
	return topology.Find[topology.AutoScalingGroup](have, instance.Group)
}

// listNeedlessPins returns the groups that are pinned to a template version, although $Latest has the same, desired content.
func listNeedlessPins(in diff.Input) []topology.Ref {
	var groups []topology.Ref
	for _, want := range topology.Of[topology.AutoScalingGroup](in.Want) {
		have, exists := topology.Find[topology.AutoScalingGroup](in.Have, want.Ref())
		if !exists || have.Follows != "" || in.IsFrozen(want) {
			continue
		}

		latest, _ := topology.Find[topology.LaunchTemplate](in.Have, have.LaunchTemplate)
		isManaged := in.Lifecycles.Manages(want.Ref()) && in.Lifecycles.Manages(want.LaunchTemplate)
		isUpToDate := have.Template == want.Template && latest.Digest() == want.Template
		if isManaged && isUpToDate {
			groups = append(groups, want.Ref())
		}
	}
	return groups
}

// noteMissingRollbacks adds a note for each change that [diff.Change.ExplainNoRollback] explains.
func noteMissingRollbacks(plan *diff.Plan) {
	for _, change := range plan.Changes {
		if why := change.ExplainNoRollback(); why != "" {
			plan.AddNote(change.Ref, "there is no rollback if its new nodes fail, because "+why)
		}
	}
}

// noteSparedNodes explains a change to the bootstrap channel that [addons.SpareNodes] has caused.
func noteSparedNodes(plan *diff.Plan, c diff.Change) {
	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	if c.Ref == addons.ChannelRef && addons.StartsSparingNodes(want.Content, have.Content) {
		plan.AddNote(c.Ref, "only tags change in Cilium's addon, so needsRollingUpdate is left out until the control plane has applied it")
	}
}

// noteNewNodeRoles announces the restart of kops-controller.
func noteNewNodeRoles(plan *diff.Plan, want, have topology.Topology) {
	for _, change := range plan.Changes {
		if change.Ref.Kind == topology.KindAutoScalingGroup && addons.IntroducesNodeRole(want, have, change.Want) {
			plan.AddNote(change.Ref, "its instance profile is new, so Quorate first restarts kops-controller, one pod at a time")
		}
	}
}

// explainCancelledTeardown adds a message to the changes of etcd volumes if a volume's tag shows that Quorate had started to
// delete the cluster, which the manifests now keep. The message tells the user what happens to the data.
func explainCanceledTeardown(plan *diff.Plan, have topology.Topology) {
	teardownStarted := slices.ContainsFunc(topology.Of[topology.Volume](have), func(v topology.Volume) bool {
		return v.Tags[topology.TagRetired] != ""
	})
	if !teardownStarted {
		return
	}

	for i := range plan.Changes {
		change := &plan.Changes[i]
		if change.Ref.Kind != topology.KindVolume || change.Reason.IsSet() {
			continue
		}

		if change.Effect == diff.Create {
			change.Reason = condition.Of(condition.VolumeRecreated, "tag", topology.TagRetired)
		} else if change.Effect == diff.InPlace {
			change.Reason = condition.Of(condition.DeletionTakenBack)
		}
	}
}
