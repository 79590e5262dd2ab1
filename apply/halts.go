package apply

import (
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Halt is a rollout, or a removal of nodes, that has stopped because something has failed.
type Halt struct {
	// Rule names what has halted it: a rule of the rollout that rolls a group back, or one of [haltRules].
	Rule   string
	Reason condition.Condition
	// Group is zero if the halt concerns the whole cluster.
	Group topology.Ref
	// Instance and Version are the new instance and the launch template version that have failed. They are empty unless the group
	// rolls back.
	Instance string
	Version  string
	// Since is set for a halt without a rollback, which every reconcile finds again for as long as it lasts.
	Since time.Time
}

// haltRules names the halts that roll nothing back, by the message of their condition.
var haltRules = map[condition.MessageID]string{
	condition.HealthRegressed: "health-regressed",
	condition.RemovalHalted:   "removal-halted",
	condition.EtcdLeaderStuck: "leader-stuck",
}

// Halts returns the groups that this reconcile has halted, and at most one halt for each of the rules that roll nothing back.
func (r Report) Halts() []Halt {
	var halts []Halt
	for _, repair := range r.Repairs {
		if repair.Verb == action.VerbHalt && repair.Acted && repair.Err == nil {
			halts = append(halts, Halt{
				Rule:     repair.Rule,
				Reason:   repair.Reason,
				Group:    repair.Group,
				Instance: repair.Instance,
				Version:  repair.Version,
			})
		}
	}

	// Several steps can wait for the same halt, and several workloads can cause it. The oldest cause is when it began.
	indexByRule := map[string]int{}
	for _, halt := range r.listLastingHalts() {
		i, isListed := indexByRule[halt.Rule]
		switch {
		case !isListed:
			indexByRule[halt.Rule] = len(halts)
			halts = append(halts, halt)
		case halt.Since.Before(halts[i].Since):
			halts[i] = halt
		}
	}
	return halts
}

// listLastingHalts returns a halt for each step, repair and wait whose reason is in [haltRules].
func (r Report) listLastingHalts() []Halt {
	var halts []Halt
	add := func(group topology.Ref, reason condition.Condition) {
		if rule, isHalt := haltRules[reason.MessageID]; isHalt {
			halts = append(halts, Halt{Rule: rule, Reason: reason, Group: group, Since: reason.Since})
		}
	}

	for _, outcome := range r.Outcomes {
		if outcome.BlockedBy.IsZero() {
			add(outcome.Ref, outcome.Reason)
		}
	}
	for _, repair := range r.Repairs {
		add(repair.Group, repair.Reason)
		if repair.Err != nil {
			add(repair.Group, ReasonOf(repair.Err))
		}
	}
	for _, wait := range r.NotReady {
		add(topology.Ref{}, wait)
	}
	return halts
}
