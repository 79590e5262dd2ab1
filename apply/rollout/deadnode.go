package rollout

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// minOutage is how long an outage lasts before a user is asked to confirm a replacement. It is the delay of a notification, and
// outlasts an election or the restart of an API server.
const minOutage = time.Minute

// A DeadNode is a control-plane node that the plan replaces, and for which the quorum gate stays closed because other nodes are down
// too, or cannot be reached. Waiting for the gate would keep the fix from ever reaching it.
type DeadNode struct {
	health.Node
	// Proven is set if its instance has not attached an etcd volume in the time that it has to become ready.
	Proven bool
	// Confirmation stands in for that proof during Outage. Both are zero if Proven is set.
	Confirmation confirm.Request
	Outage       health.Outage
}

// FindDeadNode returns the node of a group, if the plan replaces it, and it is dead or a user can confirm that.
func FindDeadNode(in input.Cluster, group topology.Ref) (dead DeadNode, found bool) {
	change := in.Plan.Change(group)
	if in.Health == nil || change.Effect != diff.Roll || !diff.HostsEtcdMember(change.Want) {
		return DeadNode{}, false
	}

	status := *in.Health
	node := status.Node(group)
	i := slices.IndexFunc(change.Old, func(old diff.OldInstance) bool { return old.ID == node.Instance })
	if i < 0 || in.Plan.ReplacesMembersOf(group) {
		return DeadNode{}, false
	}

	// The gate can be open in an outage, for a single node. Its rollout still waits for the API unless the node has a fault.
	rolloutProceeds := quorum.CheckRemoval(status, group).Answer == quorum.Proceed && len(node.Faults) > 0
	if rolloutProceeds || needsTurn(in, group) {
		return DeadNode{}, false
	}

	isLate := groupstatus.IsLate(node.Launched, in.Rolling[group].RecoveryLimit(), status.At)
	if change.Old[i].Outdated && isLate && quorum.HoldsNoVolume(status, node) {
		return DeadNode{Node: node, Proven: true}, true
	}
	return requestReplacement(in, node)
}

// needsTurn reports whether a group has a new launch template that it may not get early, even if its current one fails.
func needsTurn(in input.Cluster, group topology.Ref) bool {
	return in.Plan.Change(group).ChangesTemplateVersion() && !in.MaySwitchEarly(group, input.Failing)
}

// requestReplacement returns the node with its confirmation, if a lasting outage is what keeps it from being replaced.
func requestReplacement(in input.Cluster, node health.Node) (dead DeadNode, found bool) {
	status := *in.Health
	if !hasLastingOutage(in) || !quorum.IsLastResort(status, node) {
		return DeadNode{}, false
	}

	outage := status.FindOutage()
	want, _ := in.Plan.Change(node.Group).Want.(topology.AutoScalingGroup)
	confirmation := in.Confirmations.Request(
		confirm.ReplaceNode,
		"terminate "+node.Instance+" in "+node.Zone+" although "+describeOutage(outage).Whole,
		node.Instance,
		want.Template,
		confirm.TimeFact(in.OutageSince),
	)
	return DeadNode{Node: node, Confirmation: confirmation, Outage: outage}, true
}

func hasLastingOutage(in input.Cluster) bool {
	if in.Health == nil || in.OutageSince.IsZero() {
		return false
	}
	return in.Health.FindOutage().IsSet() && in.Health.At.Sub(in.OutageSince) >= minOutage
}

// ExplainUpgradeInOutage returns a condition if no replacement can be confirmed in an outage, because it would begin an upgrade
// that cannot be undone. A halt, and [CheckEmptyGroups], name their own way out.
func ExplainUpgradeInOutage(in input.Cluster) condition.Condition {
	if !hasLastingOutage(in) || in.Halt().IsSet() || CheckEmptyGroups(in).IsSet() {
		return condition.Condition{}
	}

	for _, node := range in.Health.Nodes {
		if needsTurn(in, node.Group) {
			return condition.Of(condition.UpgradeAwaitsQuorum, "outage", describeOutage(in.Health.FindOutage()))
		}
	}
	return condition.Condition{}
}

// describeOutage says what is known about an outage, and what is not.
func describeOutage(outage health.Outage) condition.Long {
	if outage.Proven {
		return condition.Long{Whole: "etcd " + outage.Etcd + " has no quorum", Short: "no quorum"}
	}

	silent := "etcd " + outage.Etcd
	if outage.APIDown {
		silent = "the Kubernetes API"
	}
	return condition.Long{
		Whole: silent + " does not answer, and Quorate cannot tell whether etcd has quorum or which members work",
		Short: "quorum is unknown",
	}
}

// ListDeadNodes is [FindDeadNode] for all groups. Those with the most failed checks come first, because a short status shows one.
func ListDeadNodes(in input.Cluster) (all []DeadNode) {
	for _, change := range in.Plan.Changes {
		if dead, found := FindDeadNode(in, change.Ref); found {
			all = append(all, dead)
		}
	}

	slices.SortStableFunc(all, func(a, b DeadNode) int {
		return cmp.Compare(health.CountFailedChecks(b.Checks), health.CountFailedChecks(a.Checks))
	})
	return all
}

// CheckConfirmed returns what keeps the node from being replaced now, or zero.
func (n DeadNode) CheckConfirmed() condition.Condition {
	if n.Proven || n.Confirmation.Confirmed {
		return condition.Condition{}
	}

	return condition.Of(condition.FixAwaitsQuorum,
		"outage", describeOutage(n.Outage),
		"instance", n.Instance,
		"zone", n.Zone,
		"evidence", describeChecks(n.Checks),
		"confirm", n.Confirmation.ID,
	).WithSubject(n.Group)
}

// describeChecks lists the checks that have a result, so that a user can tell the broken nodes from the others.
func describeChecks(checks []health.Check) condition.Long {
	var results []string
	for _, check := range checks {
		if check.Result != health.CheckUnknown {
			results = append(results, check.Reason)
		}
	}

	if len(results) == 0 {
		return condition.Long{}
	}
	return condition.Long{Whole: " (" + strings.Join(results, "; ") + ")"}
}

// replaceDeadNode gives the node's group the wanted template, and terminates its instance. The etcd volumes stay as they are.
func replaceDeadNode(in Input, group topology.AutoScalingGroup) action.Decision {
	terminate := action.Terminate{Instance: in.Current.Node(group.Ref()).Instance, InGroup: true}

	return action.Do(action.CheckPause{}, action.AwaitVolumeGrowth{Change: in.Plan.Change(group.Ref())}).
		Then(prepareGroup(in, group)).
		Then(action.Do(terminate))
}
