package order

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// replacingMembers chains the etcd volumes that are replaced, node by node, in the order of a rollout. They come before any
// rollout: a node in a dead zone keeps the gate closed for all others.
func replacingMembers(volumes []diff.Change, earlier []Step, now Status) []Step {
	slices.SortStableFunc(volumes, func(a, b diff.Change) int {
		from := a.Member.From
		other := b.Member.From
		return cmp.Or(cmp.Compare(now[from.Ref()].turn(), now[other.Ref()].turn()), slices.Compare(from.Zones, other.Zones), cmp.Compare(from.Name, other.Name))
	})
	chain := behind(volumes, earlier, "a member of etcd is replaced only when everything around its new node is in place")
	for i := range chain {
		s := &chain[i]
		s.Zone = s.Change.Member.From.Zones[0]
		if i == 0 {
			continue
		}
		before := chain[i-1].Change
		s.After, s.Why = []topology.Ref{before.Ref}, "one control-plane node at a time: it comes after "+before.Ref.String()+", when that member is a healthy voter again"
		if before.Member.From.Name == s.Change.Member.From.Name {
			s.Why = "it is replaced together with " + before.Ref.String()
		}
	}
	return chain
}

// isSuccessor reports whether a group gets the members of a node that is yet to be removed.
func isSuccessor(group topology.Ref, changes []diff.Change) bool {
	return slices.ContainsFunc(changes, func(c diff.Change) bool { return c.Member != nil && c.Member.To.Ref() == group })
}

func splitBySuccessor(attached, successors []diff.Change) (others, onSuccessors []diff.Change) {
	for _, c := range attached {
		if slices.ContainsFunc(successors, func(group diff.Change) bool { return waitsFor(c.Want, group.Ref) }) {
			onSuccessors = append(onSuccessors, c)
		} else {
			others = append(others, c)
		}
	}
	return others, onSuccessors
}
