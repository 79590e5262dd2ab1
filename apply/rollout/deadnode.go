package rollout

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// A DeadNode is an outdated control-plane node without a working etcd member, for which the quorum gate stays closed because
// other nodes are down too. Waiting for the gate would keep the fix from ever reaching it.
type DeadNode struct {
	health.Node
	// Proven is set if its instance has not attached an etcd volume in the time that it has to become ready.
	Proven bool
	// Confirmation stands in for that proof. It is zero while etcd has quorum.
	Confirmation confirm.Request
}

// FindDeadNode returns the node of a group, if it is dead and its replacement would get another template.
func FindDeadNode(in input.Cluster, group topology.Ref) (dead DeadNode, found bool) {
	c := in.Plan.Change(group)
	if in.Health == nil || c.Effect != diff.Roll || !diff.HostsEtcdMember(c.Want) {
		return dead, false
	}
	s := *in.Health
	dead.Node = s.Node(group)
	isOutdated := slices.ContainsFunc(c.Old, func(m diff.OldInstance) bool { return m.ID == dead.Instance && m.Outdated })
	switch {
	case !isOutdated, in.Plan.ReplacesMembersOf(group), quorum.CheckRemoval(s, group).Answer == quorum.Proceed:
		return dead, false
	case c.ChangesTemplateVersion() && !in.MaySwitchEarly(group, input.Failing):
		return dead, false
	}
	dead.Proven = quorum.HoldsNoVolume(s, dead.Node) && s.At.Sub(dead.Launched) > in.Rolling[group].RecoveryLimit()
	if dead.Proven {
		return dead, true
	}
	want, _ := c.Want.(topology.AutoScalingGroup)
	dead.Confirmation = in.Confirmations.Request(confirm.ReplaceNode, "terminate "+dead.Instance+" in "+dead.Zone+" although etcd has no quorum", dead.Instance, want.Template)
	return dead, quorum.IsDownWithoutQuorum(s, dead.Node) && !isSurvivor(s, dead.Node)
}

// isSurvivor reports whether the node has its volumes, and the nodes that lack theirs are enough to explain the lost quorum.
func isSurvivor(s health.ControlPlane, n health.Node) bool {
	withoutVolumes := slices.DeleteFunc(slices.Clone(s.Nodes), health.Node.HasVolumes)
	return n.HasVolumes() && 2*len(withoutVolumes) >= len(s.Nodes)
}

// ListDeadNodes is [FindDeadNode] for all groups.
func ListDeadNodes(in input.Cluster) (all []DeadNode) {
	for _, c := range in.Plan.Changes {
		if dead, found := FindDeadNode(in, c.Ref); found {
			all = append(all, dead)
		}
	}
	return all
}

// Wait returns what keeps the node from being replaced now, or zero.
func (n DeadNode) Wait() condition.Condition {
	if n.Proven || n.Confirmation.Confirmed {
		return condition.Condition{}
	}
	return condition.Of(condition.FixAwaitsQuorum, "instance", n.Instance, "zone", n.Zone, "confirm", n.Confirmation.ID).WithSubject(n.Group)
}

// replaceDeadNode gives the node's group the wanted template, and terminates its instance. The etcd volumes stay as they are.
func replaceDeadNode(in Input, t *Tracker, group topology.AutoScalingGroup) action.Decision {
	terminate := action.Terminate{Instance: in.Current.Node(group.Ref()).Instance, InGroup: true}
	return action.Do(action.CheckPause{}).Then(prepareGroup(in, t, group)).Then(action.Do(terminate))
}
