package order

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// A Status is what is known of the groups when their instances are put in order, by
// Auto Scaling group. A group that is missing is one of which nothing is known.
type Status map[topology.Ref]Node

// A Node is the instance of one control-plane group. Of any other group, only Begun and Unfinished are read.
type Node struct {
	// Unhealthy says what it lacks; empty if it does its work.
	Unhealthy string
	// Begun instances are out of service already, to be replaced.
	Begun bool
	// Unfinished is set from the start of a group's roll until its new instances have been validated.
	Unfinished bool
	// Leads are the etcd clusters whose leader it carries, sorted.
	Leads []string
}

// turn is the place of a control-plane node among the others: the smallest goes first. Taking an unhealthy one
// out costs least and may heal it; what was begun is brought to its end; a leader comes last,
// for then leadership moves once and not with every instance.
func (m Node) turn() int {
	switch {
	case m.Unhealthy != "":
		return 0
	case m.Begun:
		return 1
	case m.Unfinished:
		return 2
	case len(m.Leads) == 0:
		return 3
	}
	return 4
}

// because says why a control-plane node stands where it stands; empty if only its zone decided.
func (m Node) because() string {
	switch {
	case m.Unhealthy != "":
		return "it is unhealthy: " + m.Unhealthy
	case m.Begun, m.Unfinished:
		return "its replacement has begun"
	case len(m.Leads) > 0:
		return "it leads etcd " + strings.Join(m.Leads, " and ")
	}
	return ""
}

// roles follow the control plane in this order. kops replaces bastions first; here they go
// last, for they are how operators reach instances that do not become ready.
var roles = []topology.Role{topology.APIServer, topology.Worker, topology.Bastion}

// followers are the words for what follows what.
var followers = map[topology.Role]string{
	topology.APIServer: "API servers",
	topology.Worker:    "workers",
	topology.Bastion:   "bastions",
}

// rolling chains the control-plane groups, and puts the other groups behind the last of
// them, role by role.
func rolling(rolls []diff.Change, earlier []Step, now Status, parallel int) []Step {
	byRole := map[topology.Role][]diff.Change{}
	for _, c := range rolls {
		role := cmp.Or(roleOf(c), topology.Worker) // the role of its instances may be unknown, or they are Karpenter's
		byRole[role] = append(byRole[role], c)
	}
	steps := chained(byRole[topology.ControlPlane], earlier, now)
	before := "the control plane"
	if len(steps) > 0 {
		earlier = steps
	}
	for _, role := range roles {
		why := "instances are replaced only when everything else is in place"
		if len(steps) > 0 {
			why = followers[role] + " follow " + before
		}
		slices.SortStableFunc(byRole[role], func(a, b diff.Change) int { return cmp.Compare(now[a.Ref].turn(), now[b.Ref].turn()) })
		next := inLanes(behind(byRole[role], earlier, why), parallel)
		if len(next) > 0 {
			earlier = next
			before = followers[role]
		}
		steps = append(steps, next...)
	}
	return steps
}

// inLanes lets so many steps run at once: each further one stands behind one of those before it.
func inLanes(steps []Step, lanes int) []Step {
	limit := "one group at a time"
	if lanes > 1 {
		limit = fmt.Sprintf("%d groups at a time (quorate.dev/parallel-groups)", lanes)
	}
	for i := 1; i < len(steps); i++ {
		if s := &steps[i]; i < lanes {
			s.Why = fmt.Sprintf("%s: in parallel with %s, after its first new node has passed", limit, steps[0].Change.Ref)
		} else {
			before := steps[i-lanes].Change.Ref
			s.After = []topology.Ref{before}
			s.Why = fmt.Sprintf("%s: it comes after %s", limit, before)
		}
	}
	return steps
}

// chained puts control-plane nodes one behind the other.
func chained(control []diff.Change, earlier []Step, now Status) []Step {
	slices.SortStableFunc(control, func(a, b diff.Change) int {
		return cmp.Or(cmp.Compare(now[a.Ref].turn(), now[b.Ref].turn()), strings.Compare(zoneOf(a), zoneOf(b)))
	})
	chain := behind(control, earlier, "instances are replaced only when everything else is in place")
	for i := range chain {
		s := &chain[i]
		s.Zone = zoneOf(s.Change)
		if i > 0 {
			before := chain[i-1]
			s.After = []topology.Ref{before.Change.Ref}
			s.Why = fmt.Sprintf("one control-plane zone at a time: %s comes after %s", s.Zone, before.Zone)
			if s.Zone == before.Zone {
				s.Why = fmt.Sprintf("one control-plane instance at a time: that of %s comes after that of %s", s.Change.Ref, before.Change.Ref)
			}
		}
		if because := now[s.Change.Ref].because(); because != "" && len(chain) > 1 {
			s.Why += "; " + because
		}
	}
	return chain
}
