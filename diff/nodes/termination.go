package nodes

import (
	"slices"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// This file has the writes after which Auto Scaling ends instances by itself. These are the other settings that Quorate writes:
//
//   - A lower maximum would, so [PlanScaleDown] drains the surplus first.
//   - Other zones would, and so would resuming AZRebalance, so [SuspendRebalance] keeps that suspended until the zones are balanced.
//   - A smaller warm pool ends only instances that are no nodes.
//   - The launch template, scale-in protection and lifecycle hooks apply to later launches and terminations.
//   - Resuming Launch or AddToLoadBalancer adds capacity, and ELB health checks are only ever turned off.

// CheckSpotShare warns of a mixed instances policy that changes how many of the running instances are on-demand. Auto Scaling then
// replaces instances itself (see the API reference of UpdateAutoScalingGroup). For the control plane, that is forbidden.
func CheckSpotShare(plan *diff.Plan, c *diff.Change, instances []topology.Instance) {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	field := c.Field(diff.SpotShareField)
	if field == nil || want.Mixed.IsZero() {
		return
	}

	running := topology.ActiveInstances(want.Ref(), instances)
	wantOnDemand := want.Mixed.OnDemandCount(len(running))
	moreOnDemand := wantOnDemand - have.Mixed.OnDemandCount(len(running))
	if moreOnDemand == 0 && have.Mixed.IsZero() { // maxPrice or an earlier policy may have launched Spot Instances
		moreOnDemand = wantOnDemand - (len(running) - countSpot(running))
	}
	if moreOnDemand == 0 {
		return
	}

	if want.Role == topology.ControlPlane {
		field.Refuse(condition.Of(condition.SpotControlPlane))
		c.UpdateEffect()
		return
	}

	c.Terminations = append(c.Terminations, diff.Termination{
		Field: diff.SpotShareField,
		Count: max(moreOnDemand, -moreOnDemand),
		Cause: "to meet the new share of Spot instances",
	})
	field.Reason = condition.Of(condition.SpotShareChanged)
	plan.Warnf("%s: %s; only the node termination handler drains them", c.Ref, field.Reason)
}

// PredictTerminations adds to c.Terminations what the change of a group or of a scaling policy lets Auto Scaling do, other than what
// [CheckSpotShare] finds.
func PredictTerminations(in diff.Input, c *diff.Change) {
	if in.Stopped || c.Effect == diff.Forbid {
		return
	}

	switch want := c.Want.(type) {
	case topology.ScalingPolicy:
		c.Terminations = listPolicyTerminations(in, *c, want)
	case topology.AutoScalingGroup:
		if have, exists := c.Have.(topology.AutoScalingGroup); exists {
			c.Terminations = slices.Concat(c.Terminations, listSettingTerminations(in, *c, want, have), listResumedTerminations(in, want, have))
		}
	}
}

// listPolicyTerminations returns a termination if a scaling policy begins to scale an existing group in, or does so sooner.
func listPolicyTerminations(in diff.Input, c diff.Change, want topology.ScalingPolicy) []diff.Termination {
	have, _ := c.Have.(topology.ScalingPolicy)
	_, groupExists := in.Have.Get(want.Group)
	isNoSooner := scalesIn(have) && have.Type == want.Type && have.Metric == want.Metric && have.Target >= want.Target
	if !groupExists || !scalesIn(want) || isNoSooner {
		return nil
	}

	group, _ := topology.Find[topology.AutoScalingGroup](in.Want, want.Group)
	running := topology.ActiveInstances(want.Group, in.Instances)
	return []diff.Termination{{Count: max(0, len(running)-group.Min), Cause: "to meet the CPU target"}}
}

func scalesIn(policy topology.ScalingPolicy) bool { return policy.Enabled && policy.ScaleIn }

// listSettingTerminations returns the terminations that a group's new settings cause.
func listSettingTerminations(in diff.Input, c diff.Change, want, have topology.AutoScalingGroup) (found []diff.Termination) {
	add := func(field string, count int, cause string) {
		if c.Has(field) {
			found = append(found, diff.Termination{Field: field, Count: max(0, count), Cause: cause})
		}
	}
	running := topology.ActiveInstances(c.Ref, in.Instances)

	if c.ShortensLifetime() {
		add("maxInstanceLifetime", len(running), "as they reach maxInstanceLifetime")
	}

	launchesSpot := want.Mixed.HasSpot() || desiredTemplate(in, want).Spot != topology.SpotOptions{}
	if want.CapacityRebalance && (launchesSpot || countSpot(running) > 0) {
		add("capacityRebalance", countSpot(running), "when their Spot capacity is at risk")
	}

	// The policy may have wanted fewer instances all along.
	policy, _ := topology.Find[topology.ScalingPolicy](in.Want, topology.ScalingPolicy{Group: c.Ref, Name: topology.CPUPolicyName}.Ref())
	if want.Min < have.Min && scalesIn(policy) {
		add("min", min(len(running), have.Min)-want.Min, "to meet the CPU target above the lower minSize")
	}

	// With ELB health checks, an instance is replaced as soon as one of its load balancers finds it unhealthy. The control plane gets
	// EC2 health checks first.
	if in.UsesBalancerHealth[c.Ref] && want.Role != topology.ControlPlane {
		const cause = "if they fail the health check of the new load balancer"
		if len(lists.Subtract(want.TargetGroups, have.TargetGroups)) > 0 {
			add("targetGroups", len(running), cause)
		}
		if len(lists.Subtract(want.ClassicLoadBalancers, have.ClassicLoadBalancers)) > 0 {
			add("classicLoadBalancers", len(running), cause)
		}
	}
	return found
}

// listResumedTerminations returns the terminations that a group's suspended processes have held back.
//
// Say on call suspends Terminate, because an autoscaler keeps lowering the desired capacity under load. The group then has six
// instances and wants two. Resuming the process ends four at once.
func listResumedTerminations(in diff.Input, want, have topology.AutoScalingGroup) (found []diff.Termination) {
	running := topology.ActiveInstances(want.Ref(), in.Instances)
	unhealthy := countUnhealthy(want.Ref(), in.Instances)

	for _, process := range lists.Subtract(have.SuspendedProcesses, want.SuspendedProcesses) {
		var count int
		switch process {
		case "Terminate":
			count = max(len(running)-in.Capacities[want.Ref()], unhealthy, countExpired(want, running, in.Now))
		case "HealthCheck", "ReplaceUnhealthy":
			count = unhealthy
		case "AlarmNotification": // the policies of other tools are not read
			count = len(running) - want.Min
		case "ScheduledActions":
			if len(in.ScheduledActions[want.Ref()]) > 0 { // an action may lower the minimum too
				count = len(running)
			}
		case "InstanceRefresh": // whether one is waiting is not read
			count = len(running)
		default:
			continue
		}
		found = append(found, diff.Termination{Field: "suspendedProcesses", Count: max(0, count), Cause: "once " + process + " is resumed"})
	}
	return found
}

func countSpot(instances []topology.Instance) (count int) {
	for _, instance := range instances {
		if instance.Spot {
			count++
		}
	}
	return count
}

// countUnhealthy counts the members of a group that Auto Scaling has marked unhealthy, or will because they are stopped.
func countUnhealthy(group topology.Ref, instances []topology.Instance) (count int) {
	for _, instance := range instances {
		isMember := instance.Group == group && !instance.IsInWarmPool() && topology.IsActiveLifecycle(instance.Lifecycle)
		isStopped := instance.State == "stopping" || instance.State == "stopped"
		if isMember && (isStopped || !instance.Healthy && !instance.IsGone()) {
			count++
		}
	}
	return count
}

// countExpired counts the instances that are older than their group's maxInstanceLifetime.
func countExpired(group topology.AutoScalingGroup, instances []topology.Instance, now time.Time) (count int) {
	limit := time.Duration(group.MaxInstanceLifetime) * time.Second
	for _, instance := range instances {
		if limit > 0 && now.Sub(instance.Launched) > limit {
			count++
		}
	}
	return count
}
