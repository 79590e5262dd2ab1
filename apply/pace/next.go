package pace

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// An Instance is one instance of a group, or one that was detached from it.
type Instance struct {
	ID, Zone string
	Launched time.Time
	// Old reports that the instance is to be replaced.
	Old bool
	// Ready means that it does its work: in service at AWS, and a Ready node where Kubernetes is asked.
	Ready bool
	// Detached instances have left the group and work on until their turn comes.
	Detached bool
	// Draining means that its pods are being moved away.
	Draining bool
	// Blocked means that some of them may not go; it stays set when the instance is set aside.
	Blocked bool
	// Leaving instances were told to end.
	Leaving bool
}

// works tells whether pods can count on the instance.
func (m Instance) works() bool { return m.Ready && !m.Draining && !m.Leaving }

// A Group is a worker group as it is now.
type Group struct {
	// Desired is the size that AWS and autoscalers want now. It is read, and never written.
	Desired   int
	Instances []Instance
	Settings  topology.RollingUpdate
}

// A Verb is what is done to an instance.
type Verb string

// The verbs.
const (
	// Detach takes the instance out of its group, whose desired capacity stays, so that the group makes
	// another one while it works on.
	Detach Verb = "detach"
	// Replace drains the instance and then ends it; asking again goes on where it stands.
	Replace Verb = "replace"
	// End drains the instance, which leaves its group smaller; asking again goes on where it stands.
	End Verb = "end"
	// SetAside gives a blocked instance back to the scheduler until the others are done.
	SetAside Verb = "set aside"
)

// An Action is one thing to do now to an instance.
type Action struct {
	Verb     Verb
	Instance string
}

// A Decision is what to do now. With no action there is something to wait for, or nothing left to do.
type Decision struct {
	Actions []Action
	// Wait is what a group waits for before more can happen.
	Wait condition.Condition
}

// Next decides. Whatever it does leaves the group's desired capacity, less the instances that may be
// unavailable, at work; the first instance made anew has to be ready before a second one is touched.
func Next(g Group) Decision {
	v := survey(g)
	if len(v.old) == 0 {
		return Decision{Wait: v.ending()}
	}
	d := Decision{Actions: v.goOn()}
	switch {
	case v.proven:
		taken := v.begin(v.slots(), len(v.old))
		d.Actions = append(d.Actions, taken...)
		d.Actions = append(d.Actions, v.detach(v.surge-v.detached, taken)...)
	case v.inFlight():
		d.Wait = condition.Of(condition.CanaryFirst)
	default:
		d.Actions = append(d.Actions, v.first()...)
	}
	if len(d.Actions) == 0 && d.Wait.Code == "" {
		d.Wait = v.reason()
	}
	return d
}

// first touches one instance, whose successor shows whether the new template works: one that does no work
// anyway, else one more beside the others, else one of those.
func (v view) first() []Action {
	if idle := v.begin(0, 1); len(idle) > 0 {
		return idle
	}
	if v.surge > v.detached {
		return v.detach(1, nil)
	}
	return v.begin(v.slots(), 1)
}

// view is a group with what is counted of it.
type view struct {
	Group
	surge, unavailable int
	// old are the instances to replace that were not told to end, in the order of their turn.
	old []Instance
	// proven means that some instance made anew is ready.
	proven bool
	// working instances, detached or not; attached are those that count for the group's size.
	working, attached, detached, leaving int
}

func survey(g Group) view {
	v := view{Group: g}
	v.surge, v.unavailable = g.Settings.Pace(g.Desired)
	for _, m := range g.Instances {
		if m.Leaving {
			v.leaving++
			continue
		}
		if m.Detached {
			v.detached++
		} else {
			v.attached++
		}
		if m.works() {
			v.working++
		}
		if m.Old {
			v.old = append(v.old, m)
		} else if m.Ready {
			v.proven = true
		}
	}
	v.inTurn()
	return v
}

// inTurn sorts the old instances: blocked ones last; those in the group before detached ones, which are the
// surge; from the zone that has the most of them, the oldest first.
func (v *view) inTurn() {
	perZone := map[string]int{}
	for _, m := range v.old {
		perZone[m.Zone]++
	}
	slices.SortFunc(v.old, func(a, b Instance) int {
		return cmp.Or(
			cmp.Compare(rank(a.Blocked), rank(b.Blocked)),
			cmp.Compare(rank(a.Detached), rank(b.Detached)),
			cmp.Compare(rank(a.Ready), rank(b.Ready)), // one that does no work costs nothing
			cmp.Compare(perZone[b.Zone], perZone[a.Zone]),
			a.Launched.Compare(b.Launched),
			cmp.Compare(a.ID, b.ID),
		)
	})
}

func rank(b bool) int {
	if b {
		return 1
	}
	return 0
}

// inFlight means that an instance was touched already, whose successor is not ready yet.
func (v view) inFlight() bool {
	return v.leaving > 0 || v.attached < v.Desired || slices.ContainsFunc(v.Instances, func(m Instance) bool {
		return !m.Leaving && (m.Draining || !m.Old)
	})
}

// slots is how many more instances can stop working now.
func (v view) slots() int {
	return max(0, v.working-(v.Desired-v.unavailable))
}

// goOn continues what was begun. A blocked instance makes room while there are others to replace. One that is not ready
// frees no slot: it would be drained again at once, and its drain would never reach the time limit.
func (v view) goOn() []Action {
	var actions []Action
	others := slices.ContainsFunc(v.old, func(m Instance) bool { return !m.Blocked && !m.Draining })
	for _, m := range v.old {
		switch {
		case !m.Draining:
		case v.Settings.SurgeOnly, m.Blocked && m.Ready && others:
			actions = append(actions, Action{SetAside, m.ID})
		default:
			actions = append(actions, Action{Replace, m.ID})
		}
	}
	return actions
}

// detach picks instances whose turn comes last, for they work longest as the surge.
func (v view) detach(n int, taken []Action) []Action {
	var actions []Action
	for _, m := range slices.Backward(v.old) {
		begun := slices.ContainsFunc(taken, func(a Action) bool { return a.Instance == m.ID })
		if n > len(actions) && !m.Detached && m.works() && !begun {
			actions = append(actions, Action{Detach, m.ID})
		}
	}
	return actions
}

// begin takes the next instances, at most limit. Those that do no work anyway cost no slot.
func (v view) begin(slots, limit int) []Action {
	var actions []Action
	for _, m := range v.old {
		if m.Draining || v.Settings.SurgeOnly || len(actions) == limit {
			continue
		}
		if !m.Ready {
			actions = append(actions, Action{Replace, m.ID})
		} else if slots > 0 {
			slots--
			actions = append(actions, Action{Replace, m.ID})
		}
	}
	return actions
}

// reason says why nothing can be done now although instances are old.
func (v view) reason() condition.Condition {
	switch {
	case v.Settings.SurgeOnly && v.detached > 0:
		return condition.Of(condition.DetachedLeftToYou, "count", v.detached)
	case v.Settings.SurgeOnly:
		return condition.Of(condition.PaceAllowsNone)
	}
	return condition.Of(condition.PaceWaits, "working", v.working, "desired", v.Desired, "missing", v.unavailable)
}

// ending is what a group without old instances waits for.
func (v view) ending() condition.Condition {
	if v.leaving > 0 {
		return condition.Of(condition.InstancesEnding, "instances", fmt.Sprintf("%d instances", v.leaving))
	}
	return condition.Condition{}
}
