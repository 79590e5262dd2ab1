package repair

import (
	"slices"

	"github.com/quorate/quorate/condition"
)

// A Witness is the result of one independent health check of an instance. The checks test different things, and reach the
// instance by different network paths. Only the etcd check depends on Quorate's own connection to the instance.
type Witness struct {
	Name string // "etcd", "load balancer"
	Says CheckResult
	// Why explains the result, or why the check could not be made.
	Why string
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
func IsConfirmedBroken(all []Witness) bool {
	return Failing(all) && !slices.ContainsFunc(all, func(w Witness) bool { return w.Says == Healthy })
}

// Failing reports whether at least two checks say unhealthy, whatever the others say. That is enough to reject a new launch
// template: with a wrong API server flag, etcd is healthy on a node that serves no client.
func Failing(all []Witness) bool {
	against := 0
	for _, w := range all {
		if w.Says == Unhealthy {
			against++
		}
	}
	return against > 1
}

// waitIfUnobservable waits if the instance's only problem is that it cannot be observed, which is no evidence that it is broken.
func (n Node) waitIfUnobservable() Advice {
	isObserved := func(c condition.Condition) bool { return !c.IsUnobservable() }
	saysUnhealthy := func(w Witness) bool { return w.Says == Unhealthy }
	instance := n.onlyInstance()
	timerRunning := n.Marks.Unhealthy.Instance == instance.ID && !n.Marks.Unhealthy.Doubt // waitForGracePeriod must reset it
	if timerRunning || slices.ContainsFunc(n.Missing, isObserved) || slices.ContainsFunc(n.Witnesses, saysUnhealthy) {
		return Advice{}
	}
	return Advice{Verb: Wait, Instance: instance.ID, Reason: condition.Of(condition.ControlPlaneNoAnswer, "why", n.Missing[0])}
}

// waitIfUnconfirmed keeps waiting after the grace period if the checks do not confirm that the instance is broken. Quorate's own
// connection to it may be down.
func (n Node) waitIfUnconfirmed() Advice {
	if IsConfirmedBroken(n.Witnesses) {
		return Advice{}
	}
	instance := n.onlyInstance()
	reason := condition.Of(condition.NodeInDoubt, "what", n.unhealthyReason(instance), "doubt", describeDoubt(n.Witnesses))
	return Advice{Verb: Wait, Instance: instance.ID, Reason: reason.WithSince(n.unhealthySince(instance))}
}

// describeDoubt says why the instance is not confirmed to be broken: a check says healthy, or too few say unhealthy.
func describeDoubt(all []Witness) string {
	unknown := ""
	for _, w := range all {
		switch {
		case w.Says == Healthy:
			return "but " + w.Why
		case w.Says == Unknown && w.Why != "" && unknown == "":
			unknown = " (" + w.Why + ")"
		}
	}
	return "no other check confirms it" + unknown
}
