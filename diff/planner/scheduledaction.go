package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// keepScheduledSizes returns want with the sizes that a group has in AWS, wherever its scheduled actions decide them. It returns
// other resources unchanged.
func keepScheduledSizes(in diff.Input, want, have topology.Resource) topology.Resource {
	group, isGroup := want.(topology.AutoScalingGroup)
	current, exists := have.(topology.AutoScalingGroup)
	if !isGroup || !exists || len(in.ScheduledActions[group.Ref()]) == 0 || !followsSchedule(in, group) {
		return want
	}

	minSizes, maxSizes := scheduledSizes(in.ScheduledActions[group.Ref()])
	// The other size gives way where it must, because AWS rejects a minimum above the maximum.
	if isScheduled(current.Min, minSizes) {
		group.Min = current.Min
		group.Max = max(group.Max, current.Min)
	}
	if isScheduled(current.Max, maxSizes) {
		group.Max = current.Max
		group.Min = min(group.Min, current.Max)
	}
	return group
}

// followsSchedule reports whether scheduled actions may decide the sizes of a group. They never do for the control plane, whose
// size is that of etcd. Nor do they keep a cluster from stopping or starting.
func followsSchedule(in diff.Input, group topology.AutoScalingGroup) bool {
	return group.Role != topology.ControlPlane && !in.Stopped && !isControlPlaneAtZero(in.Have)
}

func isControlPlaneAtZero(t topology.Topology) bool {
	groups := topology.ControlPlaneGroups(t)
	mayRun := func(g topology.AutoScalingGroup) bool { return g.Max > 0 }
	return len(groups) > 0 && !slices.ContainsFunc(groups, mayRun)
}

// scheduledSizes returns the minimum and the maximum sizes that the actions set.
func scheduledSizes(actions []topology.ScheduledAction) (minSizes, maxSizes []int) {
	for _, a := range actions {
		if a.Min != nil {
			minSizes = append(minSizes, *a.Min)
		}
		if a.Max != nil {
			maxSizes = append(maxSizes, *a.Max)
		}
	}
	return minSizes, maxSizes
}

// isScheduled reports whether the current value of a size is left to the actions that set that size. It need not be one of their
// values: the action that set it may have been edited since, or have run once and been deleted. Zero is the exception, because a
// stop that was reverted halfway leaves it behind.
func isScheduled(current int, scheduled []int) bool {
	if current == 0 {
		return slices.Contains(scheduled, 0)
	}
	return len(scheduled) > 0
}

// noteScheduledActions names the scheduled actions of each desired group, and says what becomes of its minSize and maxSize.
func noteScheduledActions(in diff.Input, plan *diff.Plan) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		actions := in.ScheduledActions[group.Ref()]
		if len(actions) == 0 {
			continue
		}

		names := "scheduled actions: " + listActions(actions)
		switch {
		case group.Role == topology.ControlPlane:
			plan.Warnf("%s has %s; AWS runs them without regard to etcd's quorum, and the sizes that they set are drift; delete them",
				group.Ref(), names)
		case !followsSchedule(in, group):
			plan.AddNote(group.Ref(), names+"; minSize and maxSize override them while the cluster is stopped, and when it starts")
		default:
			plan.AddNote(group.Ref(), names+"; "+describeScheduledSizes(in, group))
		}
	}
}

func listActions(actions []topology.ScheduledAction) string {
	var names []string
	for _, a := range actions {
		name := a.Name
		if a.RunsOnce {
			name += " (until it has run)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// describeScheduledSizes says for minSize and maxSize whether the manifest's value takes effect.
func describeScheduledSizes(in diff.Input, want topology.AutoScalingGroup) string {
	have, _ := topology.Find[topology.AutoScalingGroup](in.Have, want.Ref())
	planned, _ := keepScheduledSizes(in, want, have).(topology.AutoScalingGroup)
	minSizes, maxSizes := scheduledSizes(in.ScheduledActions[want.Ref()])

	minText := describeSize("minSize", want.Min, planned.Min, isScheduled(have.Min, minSizes))
	maxText := describeSize("maxSize", want.Max, planned.Max, isScheduled(have.Max, maxSizes))
	return minText + "; " + maxText
}

func describeSize(field string, want, planned int, scheduled bool) string {
	switch {
	case scheduled:
		return fmt.Sprintf("%s %d has no effect while an action sets that size (now %d)", field, want, planned)
	case planned != want:
		return fmt.Sprintf("%s %d gives way to the scheduled size %d", field, want, planned)
	}
	return fmt.Sprintf("%s %d applies", field, want)
}
