package nodes

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Hold moves the old instances of a group with drainAndTerminate: false from the change to [diff.Plan.Held]. Surplus instances
// stay in the change, because the manifest asks for their removal. So do those in a warm pool, and those that have failed to
// start: they run no pods.
func Hold(in diff.Input, plan *diff.Plan, c *diff.Change) {
	if !in.Rolling[c.Ref].Held {
		return
	}

	var held, idle []diff.OldInstance
	for _, instance := range c.Old {
		switch {
		case instance.IsInWarmPool(), hasFailedToStart(in, instance):
			idle = append(idle, instance)
		case !instance.Surplus:
			held = append(held, instance)
		}
	}
	if len(held) == 0 || c.Effect == diff.Forbid {
		return
	}

	if plan.Held == nil {
		plan.Held = map[topology.Ref][]diff.OldInstance{}
	}
	plan.Held[c.Ref] = held

	group, _ := c.Want.(topology.InstanceGroup)
	c.Old = slices.Concat(idle, c.Surplus())
	c.DropField(diff.InstancesField)
	c.Fields = append(c.Fields, diff.DescribeOldInstances(group, idle)...)

	if c.ShortensLifetime() {
		c.DropField("maxInstanceLifetime")
		plan.AddNote(c.Ref, "its new maxInstanceLifetime waits for the release, because AWS would terminate held nodes without a drain")
	}
	c.RecomputeEffect()
}

// hasFailedToStart reports whether an outdated control-plane instance has attached no etcd volume in its time to become ready.
// Without quorum, no repair would replace it.
func hasFailedToStart(in diff.Input, old diff.OldInstance) bool {
	if old.Role != topology.ControlPlane || !old.Outdated || in.Now.IsZero() {
		return false
	}

	hasVolume := slices.Contains(slices.Collect(maps.Values(in.AttachedTo)), old.ID)
	isOverdue := in.Now.Sub(old.Launched) > in.Rolling[old.Group].RecoveryLimit()
	return !hasVolume && isOverdue
}

// NoteHeld names the held instances of each group.
func NoteHeld(plan *diff.Plan) {
	for _, group := range slices.SortedFunc(maps.Keys(plan.Held), topology.CompareRefs) {
		var ids []string
		for _, instance := range plan.Held[group] {
			ids = append(ids, instance.ID)
		}

		names := printable.JoinFirst(ids, 5, ", ")
		plan.AddNote(group, "its outdated instances are held until a commit removes drainAndTerminate: false: "+names)
	}
}

// NoteBlocked adds to plan.Blocked, and to the notes, each group whose instances would be replaced if its image were not
// deregistered.
func NoteBlocked(in diff.Input, plan *diff.Plan) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		current, exists := topology.Find[topology.AutoScalingGroup](in.Have, group.Ref())
		reason := in.Blocked[group.Ref()]
		if !exists || !reason.IsSet() {
			continue
		}

		hasOldInstances := len(findOldInstances(in, group, relabelOptions{})) > 0 && !in.Rolling[group.Ref()].Held
		hasNewTemplate := group.Template != current.Template || !slices.Equal(group.BootFiles, current.BootFiles)
		if hasOldInstances || hasNewTemplate {
			plan.Blocked = append(plan.Blocked, reason.WithSubject(group.Ref()))
			plan.AddNote(group.Ref(), "its rollout is halted, and its changes are not in this plan, because its image is deregistered")
		}
	}
}
