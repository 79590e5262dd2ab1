package order

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// phases holds the changes of a plan, grouped by phase. The fields are in the order in which the phases run.
type phases struct {
	firstRemovals  []diff.Change // launch hooks that new instances would never complete, and a replaced SSH key file
	infrastructure []diff.Change // everything that belongs to no other phase
	etcdVersions   []diff.Change // changes of the etcd version
	groups         []diff.Change // new groups, and group updates that replace no instance
	relabels       []diff.Change // control-plane groups whose nodes get new labels
	attached       []diff.Change // hooks, scaling policies and alarms
	members        []diff.Change // etcd volumes that are replaced
	successors     []diff.Change // new groups that take over the members of those volumes
	onSuccessors   []diff.Change // resources attached to the successor groups
	trafficMoves   []diff.Change // DNS records and listeners that get a new target
	rollouts       []diff.Change // changes that replace instances or need a quorum check
	launchHooks    []diff.Change // launch hooks, which only the new instances complete
	healthChecks   []diff.Change // health checks that old instances may fail
	detachments    []diff.Change // groups of workers that leave a load balancer
	revocations    []diff.Change // CIDRs that lose access
	removals       []diff.Change
}

// groupByPhase assigns each change to a phase. The first matching case wins.
func groupByPhase(changes []diff.Change) phases {
	var byPhase phases
	replacesClassic := slices.ContainsFunc(changes, deletesClassicELB)
	for _, change := range changes {
		phase := &byPhase.infrastructure
		switch {
		case change.Member != nil:
			phase = &byPhase.members
		case change.Effect == diff.Create && isSuccessor(change.Ref, changes):
			phase = &byPhase.successors
		case movesDNSToLoadBalancer(change, replacesClassic) || forwardsToUnattachedTargetGroup(change, changes):
			phase = &byPhase.trafficMoves
		case isLaunchHook(change) && isDeletedWithGroup(change, changes):
			phase = &byPhase.removals // the deletion waits for the new groups, so they must not wait for the deletion
		case change.Effect == diff.Delete && (isLaunchHook(change) || diff.IsSSHKeyFile(change.Ref)):
			phase = &byPhase.firstRemovals
		case isLaunchHook(change):
			phase = &byPhase.launchHooks
		case disruption.ChangesEtcdVersion(change):
			phase = &byPhase.etcdVersions
		case addsHealthCheckPath(change):
			phase = &byPhase.healthChecks
		case change.Revokes:
			phase = &byPhase.revocations
		case change.Effect == diff.Delete:
			phase = &byPhase.removals
		case roleOf(change) == topology.ControlPlane && hasBegunRelabeling(change) && len(change.Old) == 0:
			phase = &byPhase.relabels // whatever else has changed in the group since, the other zones wait for its node's health
		case change.Effect == diff.Roll || change.ReplacesKarpenterNodes() || disruption.NeedsGate(change):
			phase = &byPhase.rollouts
		case change.ChangesNodeLabels() && roleOf(change) == topology.ControlPlane:
			phase = &byPhase.relabels
		case len(change.ListDetachments()) > 0:
			phase = &byPhase.detachments
		case change.Ref.Kind == topology.KindAutoScalingGroup:
			phase = &byPhase.groups
		case attachedKinds[change.Ref.Kind]:
			phase = &byPhase.attached
		}
		*phase = append(*phase, change)
	}

	byPhase.attached, byPhase.onSuccessors = splitBySuccessor(byPhase.attached, byPhase.successors)
	return byPhase
}

// hasBegunRelabeling reports whether a node of the group is in the middle of a change of its labels.
func hasBegunRelabeling(change diff.Change) bool {
	isPending := func(instance diff.RelabeledInstance) bool { return instance.Relabel.IsPending() }
	return change.ChangesNodeLabels() && slices.ContainsFunc(change.Relabeled, isPending)
}

// isDeletedWithGroup reports whether the change deletes a lifecycle hook whose group is also deleted.
func isDeletedWithGroup(change diff.Change, changes []diff.Change) bool {
	hook, _ := change.Have.(topology.LifecycleHook)
	group := diff.Plan{Changes: changes}.Change(hook.Group)
	return change.Effect == diff.Delete && group.Effect == diff.Delete
}

func deletesClassicELB(change diff.Change) bool {
	return change.Effect == diff.Delete && change.Ref.Kind == topology.KindClassicELB
}

// movesDNSToLoadBalancer reports whether the change points a DNS record at a Network Load Balancer that did not serve it before.
// Either the record is updated, or it is created while a Classic load balancer is being replaced.
func movesDNSToLoadBalancer(change diff.Change, replacesClassic bool) bool {
	if aliasOf(change).Kind != topology.KindLoadBalancer {
		return false
	}
	return change.Effect == diff.InPlace || (change.Effect == diff.Create && replacesClassic)
}

// forwardsToUnattachedTargetGroup reports whether the change switches a listener to a target group that an Auto Scaling group
// has yet to be attached to. If the groups are already attached, the listener is switched early instead, before they are
// detached from the old target group.
func forwardsToUnattachedTargetGroup(change diff.Change, changes []diff.Change) bool {
	listener, isListener := change.Want.(topology.Listener)
	if !isListener || change.Effect != diff.InPlace || !change.Has("targetGroup") {
		return false
	}

	return slices.ContainsFunc(changes, func(other diff.Change) bool {
		want, _ := other.Want.(topology.AutoScalingGroup)
		have, _ := other.Have.(topology.AutoScalingGroup)
		return slices.Contains(want.TargetGroups, listener.TargetGroup) && !slices.Contains(have.TargetGroups, listener.TargetGroup)
	})
}

// aliasOf returns the load balancer that the desired DNS record points to. It is zero for any other change.
func aliasOf(change diff.Change) topology.Ref {
	record, _ := change.Want.(topology.DNSRecord)
	return record.Alias
}

// attachedKinds are the kinds that depend on an Auto Scaling group. They are the exception to groups being created last.
var attachedKinds = map[topology.Kind]bool{
	topology.KindLifecycleHook: true,
	topology.KindScalingPolicy: true,
	topology.KindAlarm:         true,
}

// isLaunchHook reports whether the change concerns a lifecycle hook that blocks new instances until they complete it. The hook
// may exist only while instances are configured to do that, so it is created after a rollout and deleted before one.
func isLaunchHook(change diff.Change) bool {
	hook, ok := cmp.Or(change.Want, change.Have).(topology.LifecycleHook)
	return ok && hook.Transition == topology.Launching
}

// addsHealthCheckPath reports whether a target group changes from checking only a port to checking an HTTP path. kops 1.36 does
// this for kops-controller, which has no such path in 1.35. If it were applied before the rollout, every old node would be
// unhealthy, and the quorum check would not allow any to be replaced.
func addsHealthCheckPath(change diff.Change) bool {
	want, _ := change.Want.(topology.TargetGroup)
	have, _ := change.Have.(topology.TargetGroup)
	return change.Effect == diff.InPlace && have.HealthPath == "" && want.HealthPath != ""
}
