package repair

import (
	"slices"

	"github.com/quorate/quorate/condition"
)

// A HealthCheck is the result of one independent health check of an instance. The checks test different things, and reach the
// instance by different network paths. Only the etcd check depends on Quorate's own connection to the instance.
type HealthCheck struct {
	Name   string // "etcd", "load balancer"
	Result CheckResult
	// Reason explains the result, or why the check could not be made.
	Reason string
}

// CheckResult is the result of a health check. It is Unknown if the check was not made or was inconclusive.
type CheckResult int

// The results of a health check.
const (
	Unknown CheckResult = iota
	Healthy
	Unhealthy
)

// IsConfirmedBroken reports whether an instance is confirmed to be broken, and may be terminated: at least two checks say unhealthy, and
// none says healthy.
func IsConfirmedBroken(all []HealthCheck) bool {
	return HasTwoFailedChecks(all) && !slices.ContainsFunc(all, func(w HealthCheck) bool { return w.Result == Healthy })
}

// HasTwoFailedChecks reports whether at least two checks say unhealthy, whatever the others say. That is enough to reject a new
// launch template: with a wrong API server flag, etcd is healthy on a node that serves no client.
func HasTwoFailedChecks(all []HealthCheck) bool {
	against := 0
	for _, w := range all {
		if w.Result == Unhealthy {
			against++
		}
	}
	return against > 1
}

// waitIfUnobservable waits if the instance's only problem is that it cannot be observed, which is no evidence that it is broken.
func (n Node) waitIfUnobservable() Advice {
	isObserved := func(c condition.Condition) bool { return !c.IsUnobservable() }
	saysUnhealthy := func(w HealthCheck) bool { return w.Result == Unhealthy }
	instance := n.onlyInstance()
	timerRunning := n.Marks.Unhealthy.Instance == instance.ID && !n.Marks.Unhealthy.Inconclusive // a later rule resets it
	if timerRunning || slices.ContainsFunc(n.Problems, isObserved) || slices.ContainsFunc(n.HealthChecks, saysUnhealthy) {
		return Advice{}
	}
	return Advice{Verb: Wait, Instance: instance.ID, Reason: condition.Of(condition.ControlPlaneNoAnswer, "why", n.Problems[0])}
}

// waitIfUnconfirmed keeps waiting, even after the instance's time to recover is over, if the checks do not confirm that the
// instance is broken. Quorate's own connection to it may be down.
func (n Node) waitIfUnconfirmed() Advice {
	if IsConfirmedBroken(n.HealthChecks) {
		return Advice{}
	}
	instance := n.onlyInstance()
	reason := condition.Of(condition.NodeInDoubt, "what", n.unhealthyReason(instance), "doubt", describeDoubt(n.HealthChecks))
	return Advice{Verb: Wait, Instance: instance.ID, Reason: reason.WithSince(n.unhealthySince(instance))}
}

// describeDoubt says why the instance is not confirmed to be broken: a check says healthy, or too few say unhealthy.
func describeDoubt(all []HealthCheck) string {
	unknown := ""
	for _, w := range all {
		switch {
		case w.Result == Healthy:
			return "but " + w.Reason
		case w.Result == Unknown && w.Reason != "" && unknown == "":
			unknown = " (" + w.Reason + ")"
		}
	}
	return "no other check confirms it" + unknown
}
