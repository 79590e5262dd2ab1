// Package admission has the table that says which actions on a group wait for which blockers.
//
// Returning a node to service, rolling a group back and repairing the control plane wait for none, so they have no row. The quorum gate
// and the permits are checked after the table, and do not rely on it. See docs/development/design.md#halts-and-rollbacks.
package admission

import "github.com/quorate/quorate/internal/condition"

// An Action is a row of the table. Its value is the row's heading in the docs.
type Action string

// The actions.
const (
	Grow                Action = "add workers"
	Repair              Action = "replace a worker that never joined"
	Update              Action = "change a setting or another resource"
	RestartControlPlane Action = "write the template of a zone that cannot start"
	Rejoin              Action = "write the template of a group whose nodes cannot join"
	Fix                 Action = "fix or revert a failing group"
	Relabel             Action = "change tags and labels in place"
	Finish              Action = "finish replacing a node that is out of service"
	WriteTemplate       Action = "write a launch template"
	TakeOut             Action = "take a node out of service"
)

// A Blocker is a column of the table. Of several, the first in this order is reported.
type Blocker int

const (
	// Restore is a restore of etcd, for a group with instances. No node can prove a template until it has ended.
	Restore Blocker = iota
	// ClusterHalt is the halt of any group.
	ClusterHalt
	// GroupHalt is the failure of this group's template. Those of the control plane are alike, so there one counts for all.
	GroupHalt
	// LostRecord is an attempt of this group that has lost its record.
	LostRecord
	// Pause is quorate.dev/paused, or quorate pause.
	Pause
	// Window is a closed window, and whatever else makes a whole commit wait: a freeze, another cluster, or a missing confirmation.
	Window
	// Limit is one of apply/backstop.
	Limit
	// Skew is an API server that lacks the version of Kubernetes, or the CA, which the group is to get.
	Skew

	blockerCount
)

var waitsFor = map[Action][]Blocker{
	Grow:                {Pause},
	Repair:              {Restore, Pause, Window},
	Update:              {Pause, Window, Limit, Skew},
	RestartControlPlane: {GroupHalt, Pause, Window, Limit},
	Rejoin:              {Restore, GroupHalt, Pause, Limit, Skew},
	Fix:                 {Restore, GroupHalt, Pause, Window, Limit, Skew},
	Relabel:             {Restore, GroupHalt, LostRecord, Pause, Window, Limit, Skew},
	Finish:              {Restore, ClusterHalt, GroupHalt, LostRecord, Limit, Skew},
	WriteTemplate:       {Restore, ClusterHalt, GroupHalt, LostRecord, Pause, Window, Limit, Skew},
	TakeOut:             {Restore, ClusterHalt, GroupHalt, LostRecord, Pause, Window, Limit, Skew},
}

// Blockers has the condition of each blocker that a group faces. The zero value admits everything.
type Blockers [blockerCount]condition.Condition

// Admit returns what an action must wait for, or the zero condition.
func (o Blockers) Admit(action Action) condition.Condition {
	for _, blocker := range waitsFor[action] {
		if o[blocker].IsSet() {
			return o[blocker]
		}
	}
	return condition.Condition{}
}

// WithoutHalts returns the blockers apart from the three kinds of halt.
func (o Blockers) WithoutHalts() Blockers {
	for _, halt := range []Blocker{ClusterHalt, GroupHalt, LostRecord} {
		o[halt] = condition.Condition{}
	}
	return o
}
