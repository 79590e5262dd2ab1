package awssim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// watchScalingGroup reconciles a group periodically until the group is deleted.
func (w *world) watchScalingGroup(g *scalingGroup) {
	name, arn := g.Name, g.ARN
	w.after(scalingInterval, func(w *world) {
		if g, exists := w.ScalingGroups[name]; exists && g.ARN == arn {
			w.reconcile(g)
			w.watchScalingGroup(g)
		}
	})
}

// reconcile moves a group one step toward its desired state. It advances the lifecycle of each instance, replaces unhealthy and
// expired instances, and adjusts the capacity and the warm pool.
func (w *world) reconcile(g *scalingGroup) {
	for _, i := range slices.Clone(g.Instances) {
		w.advanceLifecycle(g, i)
	}
	if g.Deleting {
		w.reconcileForcedDeletion(g)
		return
	}
	defer func() { g.JustSuspended = false }()

	w.checkHealth(g)
	w.replaceExpiredInstance(g)
	w.scale(g)
	w.reconcileWarmPool(g)
}

// reconcileForcedDeletion terminates the instances of a force-deleted group, and removes the group once no instance is left. The user
// guide says that this skips termination hooks, but a recording of real AWS shows them (the notes on EC2 in radkawar/stackd).
func (w *world) reconcileForcedDeletion(g *scalingGroup) {
	if len(g.Instances) == 0 {
		w.removeScalingGroup(g)
		return
	}
	for _, i := range g.Instances {
		if !i.isTerminating() {
			w.beginTermination(g, i, "in response to a forced deletion of the group")
			i.DrainedAt = w.now()
		}
	}
}

// advanceLifecycle moves an instance to its next lifecycle state if the condition for that is met.
func (w *world) advanceLifecycle(g *scalingGroup, i *groupInstance) {
	switch i.State {
	case "Pending":
		w.advancePending(g, i)
	case "Stopped", "Running": // in the warm pool
		if instance := w.Instances[i.ID]; instance == nil || !instance.alive() {
			w.removeFromGroup(g, i)
		}
	case "Pending:Wait":
		w.expireActions(g, i)
		if i.Abandoned {
			w.beginTermination(g, i, "in response to a lifecycle action that was abandoned")
		} else if len(i.Actions) == 0 {
			w.enterService(g, i)
		}
	case "Detaching":
		if !w.now().Before(i.DrainedAt) {
			w.removeFromGroup(g, i)
		}
	case "Terminating":
		w.advanceTerminating(g, i)
	case "Terminating:Wait":
		w.expireActions(g, i)
		if len(i.Actions) == 0 {
			i.State = "Terminating:Proceed"
			w.terminateEC2Instance(i)
		}
	case "Terminating:Proceed":
		w.removeFromGroupIfTerminated(g, i)
	}
}

// advancePending starts the launch lifecycle hooks once the instance is running, or puts it into service if there are none.
func (w *world) advancePending(g *scalingGroup, i *groupInstance) {
	instance := w.Instances[i.ID]
	if instance != nil && instance.DiesWhilePending {
		w.terminate(instance, "Client.InvalidKMSKey.InvalidState")
	}
	if instance == nil || !instance.alive() {
		w.finishActivity(i.ActivityID, "Cancelled", fmt.Sprintf("Instance %s became unhealthy while waiting for it to run", i.ID))
		g.RetryAt[i.SubnetID] = w.now().Add(w.scaled(scalingRetryDelay))
		w.removeFromGroup(g, i)
		return
	}
	if instance.State != "running" {
		return
	}

	// An attached instance skips the launch hooks (user guide, "Amazon EC2 Auto Scaling lifecycle hooks").
	if !i.Attached && w.beginActions(g, i, launching) {
		i.State = "Pending:Wait"
		w.setActivityStatus(i.ActivityID, "MidLifecycleAction")
		return
	}
	w.enterService(g, i)
}

// enterService completes a launch. The instance is registered with the group's load balancers, or stays in the warm pool.
func (w *world) enterService(g *scalingGroup, i *groupInstance) {
	w.finishActivity(i.ActivityID, "Successful", "")
	if i.Warm {
		w.enterPoolState(g, i)
		return
	}

	// Protection begins only now (user guide, "Use instance scale-in protection").
	i.State, i.InServiceAt = "InService", w.now()
	i.Protected = i.Protected || g.Protected
	if g.isProcessActive("AddToLoadBalancer") {
		for _, arn := range g.TargetARNs {
			w.registerGroupInstance(arn, i)
		}
		w.registerWithClassics(g.Classic, i.ID)
	}
}

// registerGroupInstance registers an instance with a target group, if both still exist.
func (w *world) registerGroupInstance(targetGroupARN string, i *groupInstance) {
	if g, exists := w.TargetGroups[targetGroupARN]; exists && w.checkRegistration(g, targetXML{ID: i.ID}) == nil {
		w.registerTarget(g, targetXML{ID: i.ID})
	}
}

// beginTermination takes an instance out of service permanently and deregisters it from the load balancers. The instance no
// longer counts toward the capacity, so its replacement can launch immediately.
func (w *world) beginTermination(g *scalingGroup, i *groupInstance, cause string) *scalingActivity {
	a := w.beginActivity(g, "Terminating EC2 instance: "+i.ID, fmt.Sprintf("At %s an instance was taken out of service %s.",
		w.now().Format(time.RFC3339), cause), i.SubnetID, i.Zone)
	i.ActivityID, i.State, i.Actions = a.ID, "Terminating", nil
	w.drainConnections(g, i)
	if i.DrainedAt.After(w.now()) {
		a.Status = "WaitingForELBConnectionDraining"
	}
	return a
}

// drainConnections deregisters an instance from the load balancers of its group, and sets its DrainedAt.
func (w *world) drainConnections(g *scalingGroup, i *groupInstance) {
	i.DrainedAt = w.now()
	instance := w.Instances[i.ID]
	for _, arn := range g.TargetARNs {
		tg, exists := w.TargetGroups[arn]
		if !exists {
			continue
		}
		delay := w.deregister(tg, i.ID, 0)
		if w.region.traits.DeregistersAgain {
			delay = tg.deregistrationDelay()
		}

		// Only a running, unimpaired instance has connections to drain.
		if instance != nil && instance.State == "running" && !instance.Impaired {
			i.DrainedAt = maxTime(i.DrainedAt, w.now().Add(w.scaled(delay)))
		}
	}
	if delay := w.deregisterFromClassics(g.Classic, i.ID); instance != nil && instance.State == "running" && !instance.Impaired {
		i.DrainedAt = maxTime(i.DrainedAt, w.now().Add(w.scaled(delay)))
	}
}

func maxTime(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// advanceTerminating starts the termination lifecycle hooks once draining has ended, or terminates the instance if there are
// none.
func (w *world) advanceTerminating(g *scalingGroup, i *groupInstance) {
	if i.Ended {
		w.removeFromGroupIfTerminated(g, i)
		return
	}
	if w.now().Before(i.DrainedAt) {
		return
	}

	// The hooks also run after an abandoned launch (the notes on EC2 in radkawar/stackd).
	if w.beginActions(g, i, terminating) {
		i.State = "Terminating:Wait"
		w.setActivityStatus(i.ActivityID, "MidLifecycleAction")
		return
	}
	w.terminateEC2Instance(i)
}

// terminateEC2Instance terminates the EC2 instance behind a group member. Repeated calls do nothing.
func (w *world) terminateEC2Instance(i *groupInstance) {
	if i.Ended {
		return
	}
	i.Ended = true
	w.setActivityStatus(i.ActivityID, "InProgress")
	if instance := w.Instances[i.ID]; instance != nil {
		w.terminate(instance, "Client.UserInitiatedShutdown")
	}
}

func (w *world) removeFromGroupIfTerminated(g *scalingGroup, i *groupInstance) {
	if instance := w.Instances[i.ID]; instance == nil || instance.State == "terminated" {
		w.finishActivity(i.ActivityID, "Successful", "")
		w.removeFromGroup(g, i)
	}
}

func (w *world) removeFromGroup(g *scalingGroup, gone *groupInstance) {
	g.Instances = slices.DeleteFunc(slices.Clone(g.Instances), func(i *groupInstance) bool { return i == gone })
}

// checkHealth replaces the instances in service that are unhealthy.
func (w *world) checkHealth(g *scalingGroup) {
	failing := w.findUnhealthyTargets(g)
	for _, i := range slices.Clone(g.Instances) {
		if i.State != "InService" {
			continue
		}
		cause := "in response to a user health-check"
		if g.isProcessActive("HealthCheck") {
			if found := w.unhealthyReason(g, i, failing[i.ID]); found != "" {
				i.Health, cause = "Unhealthy", found
			}
		}

		// A suspended Terminate stops this too (user guide, "Suspend and resume a process for an Auto Scaling group").
		if i.Health == "Unhealthy" && g.isProcessActive("ReplaceUnhealthy") && g.isProcessActive("Terminate") {
			w.beginTermination(g, i, cause)
		}
	}
}

// unhealthyReason returns why an instance must be replaced, worded for its activity, or "" if it is healthy. The grace period
// does not apply to an instance that is no longer running.
func (w *world) unhealthyReason(g *scalingGroup, i *groupInstance, isUnhealthyTarget bool) string {
	instance := w.Instances[i.ID]
	if instance == nil || instance.State != "running" {
		return "in response to an EC2 health check indicating it has been terminated or stopped"
	}
	if !instance.Impaired {
		i.UnhealthySince = time.Time{}
	} else if i.UnhealthySince.IsZero() {
		i.UnhealthySince = w.now()
	}
	if w.now().Sub(i.InServiceAt) < w.scaled(time.Duration(g.Grace)*time.Second) {
		return ""
	}
	if instance.Impaired && w.now().Sub(i.UnhealthySince) >= w.scaled(impairedReplaceDelay) {
		return "in response to an EC2 instance status checks failure"
	}
	if strings.Contains(g.HealthCheck, "ELB") && isUnhealthyTarget {
		return "in response to an ELB system health check failure"
	}
	return ""
}

// findUnhealthyTargets returns the IDs of the instances that fail the health check of one of the group's load balancers.
func (w *world) findUnhealthyTargets(g *scalingGroup) map[string]bool {
	failing := map[string]bool{}
	for _, arn := range g.TargetARNs {
		tg, exists := w.TargetGroups[arn]
		if !exists {
			continue
		}
		for _, t := range tg.Targets {
			if t.State == targetUnhealthy {
				failing[t.ID] = true
			}
		}
	}

	for _, name := range g.Classic {
		b, exists := w.Classic[name]
		if !exists {
			continue
		}
		for id, member := range b.Members {
			if member.Known && !member.Healthy {
				failing[id] = true
			}
		}
	}
	return failing
}

// replaceExpiredInstance replaces one instance that has exceeded the maximum instance lifetime, unless the group is scaling. It spares
// protected instances (user guide, "Replace Auto Scaling instances based on maximum instance lifetime").
func (w *world) replaceExpiredInstance(g *scalingGroup) {
	if g.MaxLifetime == 0 || g.isScaling() {
		return
	}
	for _, i := range g.Instances {
		if i.State == "InService" && !i.Protected && w.now().Sub(i.InServiceAt) >= w.scaled(time.Duration(g.MaxLifetime)*time.Second) {
			w.beginTermination(g, i, "in response to it reaching its max instance lifetime")
			return
		}
	}
}

// scale launches or terminates instances to reach the desired capacity. At the desired capacity, it rebalances the zones.
func (w *world) scale(g *scalingGroup) {
	have := g.capacity()
	switch {
	case have < g.Desired && (g.isProcessActive("Launch") || g.JustSuspended):
		for ; have < g.Desired; have++ {
			cause := fmt.Sprintf("in response to a difference between desired and actual capacity, increasing the capacity from %d to %d", have, have+1)
			if !w.takeFromWarmPool(g, cause) && w.addInstance(g, g.Subnets, cause) == nil {
				return
			}
		}
	case have > g.Desired && g.isProcessActive("Terminate"):
		w.scaleIn(g, have)
	case have == g.Desired && g.isProcessActive("AZRebalance") && g.isProcessActive("Launch") && g.isProcessActive("Terminate"):
		w.rebalance(g)
	}
}

// scaleIn terminates surplus instances. An instance launched for rebalancing does not count until it is in service.
func (w *world) scaleIn(g *scalingGroup, have int) {
	if i := g.instance(g.Rebalancing); i != nil && strings.HasPrefix(i.State, "Pending") {
		have--
	}
	for ; have > g.Desired; have-- {
		i := g.selectForScaleIn(w.zones(g), w.now())
		if i == nil {
			return // all are protected
		}
		i.ScaledIn = true
		w.beginTermination(g, i, fmt.Sprintf("in response to a difference between desired and actual capacity, shrinking the capacity from %d to %d", have, have-1))
	}
}

// rebalance launches an instance in the zone with the fewest instances if the group is unbalanced. scaleIn terminates the surplus
// instance once the new one is in service.
func (w *world) rebalance(g *scalingGroup) {
	if g.isScaling() {
		return
	}
	to := g.zoneToRebalanceInto(w.zones(g))
	if to == "" {
		return
	}
	subnets := slices.DeleteFunc(slices.Clone(g.Subnets), func(id string) bool { return w.Subnets[id] == nil || w.Subnets[id].Zone != to })
	if i := w.addInstance(g, subnets, "to rebalance instances in the group's Availability Zones"); i != nil {
		g.Rebalancing = i.ID
	}
}
