package order

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// orderMemberReplacements orders the replacement of etcd volumes, one node at a time, in the same node order as a rollout. These
// steps precede most rollouts, because a node in a failed zone blocks the replacement of all other control-plane nodes.
func orderMemberReplacements(volumes []diff.Change, earlier []Step, status Status) []Step {
	slices.SortStableFunc(volumes, func(a, b diff.Change) int {
		groupA := a.Member.From
		groupB := b.Member.From
		return cmp.Or(
			cmp.Compare(status[groupA.Ref()].rolloutRank(a), status[groupB.Ref()].rolloutRank(b)),
			slices.Compare(groupA.Zones, groupB.Zones),
			cmp.Compare(groupA.Name, groupB.Name),
		)
	})

	chain := afterAll(volumes, earlier, "an etcd member is replaced only when everything that its new node needs is in place")
	for i := range chain {
		step := &chain[i]
		step.Zone = step.Change.Member.From.Zones[0]
		if i == 0 {
			continue
		}

		previous := chain[i-1].Change
		step.After = []topology.Ref{previous.Ref}
		step.OrderReason = "one control-plane node at a time: it comes after " + previous.Ref.String() +
			", when that member is a healthy voter again"
		if previous.Member.From.Name == step.Change.Member.From.Name {
			step.OrderReason = "it is replaced together with " + previous.Ref.String()
		}
	}
	return chain
}

// splitUrgentRollouts separates the control-plane rollouts that go before the replacement of members on healthy nodes: those of an
// unhealthy node, and those that have begun. The replacement would wait for the node that they fix.
func splitUrgentRollouts(rolls, members []diff.Change, plan diff.Plan, status Status) (urgent, others []diff.Change) {
	isOut := func(change diff.Change) bool {
		node, isKnown := status[change.Member.From.Ref()]
		return !isKnown || node.Unhealthy != "" || node.Leaving
	}
	if len(members) == 0 || slices.ContainsFunc(members, isOut) {
		return nil, rolls
	}

	for _, change := range rolls {
		mayBeFix := status[change.Ref].Unhealthy != "" || status[change.Ref].RolloutInProgress
		if roleOf(change) == topology.ControlPlane && mayBeFix && !plan.ReplacesMembersOf(change.Ref) {
			urgent = append(urgent, change)
		} else {
			others = append(others, change)
		}
	}
	return urgent, others
}

// isSuccessor reports whether one of the changes moves an etcd member to the group from a node that is yet to be removed.
func isSuccessor(group topology.Ref, changes []diff.Change) bool {
	return slices.ContainsFunc(changes, func(c diff.Change) bool { return c.Member != nil && c.Member.To.Ref() == group })
}

// splitBySuccessor separates the attached resources that depend on one of the successors, the new groups that take over etcd
// members, from all others.
func splitBySuccessor(attached, successors []diff.Change) (others, onSuccessors []diff.Change) {
	onSuccessors, others = lists.Partition(attached, func(change diff.Change) bool {
		return slices.ContainsFunc(successors, func(group diff.Change) bool { return dependsOn(change.Want, group.Ref) })
	})
	return others, onSuccessors
}
