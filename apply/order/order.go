// Package order sorts the changes of a plan into steps, and gives the reason for each step's position.
//
// Start with [Steps], a pure function. It follows these rules:
//
//   - A resource is created before the resources that refer to it.
//   - Auto Scaling groups come after the infrastructure that they need. Resources attached to a group come after the group, and
//     before any instance is replaced.
//   - Control-plane zones are rolled one at a time, so a reviewer sees on the pull request the order that the quorum check
//     enforces at run time. Worker groups follow, one at a time unless the cluster allows more, together with the files from
//     which Karpenter launches nodes.
//   - A launch template gets its new version in the step of the group that follows it; see [Step.WrittenWith].
//   - Remedies, such as more workers, wait only for what their group needs; see [Step.MayGoAhead].
//   - Deletions come last, in reverse dependency order. Revoking a CIDR waits only for the security group rules being added.
//
// Everything else may run in parallel. Deleting a cluster has its own order (teardown.go): first the instances, then the
// infrastructure, and finally the etcd volumes.
package order

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A Step is one change and its position in the order.
type Step struct {
	Change diff.Change
	// After lists the changes that must be done first, sorted.
	After []topology.Ref
	// OrderReason explains the step's position to the user.
	OrderReason string
	// Zone is the availability zone whose control-plane instance the step may take down. It is empty for other steps.
	Zone string

	// Takeover is the load balancer that the step moves traffic to, which must be ready before the step starts. It is zero for
	// other steps.
	Takeover topology.Ref
	// Prepares is true for a step that sets up infrastructure for the groups, and changes neither a group nor etcd.
	Prepares bool
	// MayGoAhead is true for a group whose step may be a remedy. rollout.DecideTurn says whether it waits for After.
	MayGoAhead bool
	// Prerequisites are the steps that such a group needs to launch its desired instances, sorted. It always waits for those.
	Prerequisites []topology.Ref
	// WrittenWith is the group whose step also writes this launch template, or zero.
	WrittenWith topology.Ref
	// SetAside is true for a step that will not run until a person acts; see [SetAside].
	SetAside bool
}

// NeedsStatus reports whether the change is applied to one control-plane node at a time, so that its position depends on the
// health and etcd leadership of those nodes.
func NeedsStatus(c diff.Change) bool { return disruption.NeedsGate(c) || c.Member != nil }

// Steps orders the changes of a plan, so that each step comes after all steps that it waits for. Changes that the planner has
// refused are omitted, and the order of plan.Changes does not matter. status decides which control-plane instance goes first. If
// it is empty, the instances are ordered by zone.
func Steps(plan diff.Plan, status Status) []Step {
	steps := orderChanges(withoutGroupTemplates(plan), status)
	return withGroupTemplates(withPrerequisites(steps, plan), plan)
}

func orderChanges(plan diff.Plan, status Status) []Step {
	changes := slices.DeleteFunc(slices.Clone(plan.Changes), func(c diff.Change) bool { return c.Effect == diff.Forbid })
	slices.SortFunc(changes, func(a, b diff.Change) int { return topology.CompareRefs(sortKey(a.Ref), sortKey(b.Ref)) })

	// A restore comes first. The other steps run once it has stopped the control plane.
	if i := slices.IndexFunc(changes, diff.Change.RestoresEtcd); i >= 0 {
		first := Step{Change: changes[i]}
		plan.Changes = slices.Delete(changes, i, i+1)
		return slices.Insert(orderChanges(plan, status), 0, first)
	}
	if plan.IsTeardown() {
		return orderTeardown(changes)
	}
	if plan.Stops() {
		return orderStop(plan, changes)
	}

	return orderPhases(groupByPhase(changes), plan, status)
}

// orderPhases orders the changes of a plan that keeps the cluster running.
func orderPhases(phase phases, plan diff.Plan, status Status) []Step {
	steps := append(afterAll(phase.firstRemovals, nil, ""), orderByDependency(phase.infrastructure, nil)...)
	for i := range steps {
		steps[i].Prepares = true
	}

	steps = appendAfterAll(steps, phase.etcdVersions, "a new version of etcd cannot be undone, so everything else is prepared first")
	steps = appendAfterAll(steps, phase.groups, "instances start only when everything around them is in place")
	steps = append(steps, orderByDependency(phase.attached, steps)...)

	urgent, rollouts := splitUrgentRollouts(phase.rollouts, phase.members, plan, status)
	steps = append(steps, orderControlPlane(urgent, steps, status)...)
	steps = append(steps, orderMemberReplacements(phase.members, steps, status)...)
	steps = appendAfterAll(steps, phase.successors, "its instance takes over the etcd members once the old instance is gone")
	steps = append(steps, orderByDependency(phase.onSuccessors, steps)...)

	// Rollouts do not wait for traffic moves, because a move may itself be waiting for a broken instance to be replaced.
	steps = slices.Concat(
		steps,
		orderTrafficMoves(phase.trafficMoves, steps),
		orderRollouts(rollouts, steps, status, max(1, plan.ParallelGroups)),
	)

	steps = appendAfterAll(steps, phase.launchHooks, "old instances would never complete the lifecycle hook")
	steps = appendAfterAll(steps, phase.healthChecks, "old instances may fail the new health check")
	steps = append(steps, orderRevocations(phase.revocations, steps)...)
	return append(steps, orderRemovals(phase.removals, steps)...)
}

// phases holds the changes of a plan, grouped by phase. The fields are in the order in which the phases run.
type phases struct {
	firstRemovals  []diff.Change // launch hooks that new instances would never complete, and a replaced SSH key file
	infrastructure []diff.Change // everything that belongs to no other phase
	etcdVersions   []diff.Change // changes of the etcd version
	groups         []diff.Change // new groups, and group updates that replace no instance
	attached       []diff.Change // hooks, scaling policies and alarms
	members        []diff.Change // etcd volumes that are replaced
	successors     []diff.Change // new groups that take over the members of those volumes
	onSuccessors   []diff.Change // resources attached to the successor groups
	trafficMoves   []diff.Change // DNS records and listeners that get a new target
	rollouts       []diff.Change // changes that replace instances or need a quorum check
	launchHooks    []diff.Change // launch hooks, which only the new instances complete
	healthChecks   []diff.Change // health checks that old instances may fail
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
		case change.Effect == diff.Roll || change.ReplacesKarpenterNodes() || disruption.NeedsGate(change):
			phase = &byPhase.rollouts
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

// isDeletedWithGroup reports whether the change deletes a lifecycle hook whose group is also deleted.
func isDeletedWithGroup(change diff.Change, changes []diff.Change) bool {
	hook, _ := change.Have.(topology.LifecycleHook)
	group := diff.Plan{Changes: changes}.Change(hook.Group)
	return change.Effect == diff.Delete && group.Effect == diff.Delete
}

// orderTrafficMoves puts the changes that move traffic after all earlier steps, and records each DNS record's new load balancer.
func orderTrafficMoves(moves []diff.Change, earlier []Step) []Step {
	steps := afterAll(moves, earlier, "traffic moves only once the instances are registered with its new target")
	for i := range steps {
		steps[i].Takeover = aliasOf(steps[i].Change)
	}
	return steps
}

// orderRevocations puts each change that revokes a CIDR's access after the security group rules that are added, so that an
// address which is still allowed never loses access.
func orderRevocations(revocations []diff.Change, earlier []Step) (steps []Step) {
	var added []topology.Ref
	for _, step := range earlier {
		if step.Change.Ref.Kind == topology.KindSecurityGroupRule && step.Change.Effect == diff.Create {
			added = append(added, step.Change.Ref)
		}
	}

	why := "access is revoked at once"
	if len(added) > 0 {
		why = "access is revoked as soon as the new rules are in place"
	}

	for _, change := range revocations {
		steps = append(steps, Step{Change: change, After: topology.SortRefs(added), OrderReason: why})
	}
	return steps
}

// orderRemovals puts the deletions after all earlier steps. Deleting a Classic load balancer also waits until the Network Load
// Balancer with the same name can serve its traffic.
func orderRemovals(removals []diff.Change, earlier []Step) []Step {
	steps := orderByReverseDependency(removals, earlier, "removals come last")
	for i, step := range steps {
		if deletesClassicELB(step.Change) {
			steps[i].Takeover = topology.Ref{Kind: topology.KindLoadBalancer, Name: step.Change.Ref.Name}
		}
	}
	return steps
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

// implicitDependencies maps a kind to a kind that it depends on although none of its fields refers to it:
//
//   - AWS rejects internet-facing resources until the VPC has an internet gateway, and they block the gateway's deletion.
//   - A subnet must lie within one of the VPC's CIDRs.
//   - Event rules and lifecycle hooks feed the queue. They are observed only while it exists, so they must be deleted first.
//   - Instances need the shared files of the state store. etcd-manager reads the member count when it first sees an instance,
//     and does not read it again if that was too early.
var implicitDependencies = map[topology.Kind]topology.Kind{
	topology.KindNATGateway:   topology.KindInternetGateway,
	topology.KindLoadBalancer: topology.KindInternetGateway,
	topology.KindSubnet:       topology.KindVPCCIDR,
	topology.KindClassicELB:   topology.KindInternetGateway,

	topology.KindEventRule:     topology.KindQueue,
	topology.KindLifecycleHook: topology.KindQueue,

	topology.KindStoreFile:      topology.KindStoreSecret,
	topology.KindLaunchTemplate: topology.KindStoreFile,
}

// addonChannel is the file that lists the addons. It must be written after them, because the control plane applies an addon only
// once, when it sees a new hash in this file.
var addonChannel = topology.StoreFile{Path: topology.BootstrapChannel}.Ref()

// sortKey returns the key by which a change is sorted. It puts the addon channel after the other files in its folder.
func sortKey(ref topology.Ref) topology.Ref {
	if ref == addonChannel {
		ref.Name = "addons/~"
	}
	return ref
}

// dependsOn reports whether a resource depends on another, either through a reference or implicitly.
func dependsOn(resource topology.Resource, other topology.Ref) bool {
	isAddon := other != addonChannel && strings.HasPrefix(other.Name, "addons/")
	if resource.Ref() == addonChannel && isAddon {
		return true
	}
	return slices.Contains(topology.Dependencies(resource), other) || implicitDependencies[resource.Ref().Kind] == other.Kind
}

// orderByDependency returns steps that each wait for their dependencies, both in changes and in earlier. changes must be sorted
// by kind, which already puts dependencies first.
func orderByDependency(changes []diff.Change, earlier []Step) []Step {
	steps := make([]Step, 0, len(changes))
	for _, change := range changes {
		var after []topology.Ref
		for _, step := range earlier {
			if dependsOn(change.Want, step.Change.Ref) {
				after = append(after, step.Change.Ref)
			}
		}
		for _, other := range changes {
			awaitsRole := change.Ref.Kind == topology.KindLaunchTemplate && diff.RetainsPermissions(other.Want)
			if dependsOn(change.Want, other.Ref) || awaitsRole {
				after = append(after, other.Ref)
			}
		}

		why := "nothing that it needs has to change first"
		if len(after) > 0 {
			why = "it needs " + printable.JoinFirst(after, 3, ", ")
		}
		steps = append(steps, Step{Change: change, After: after, OrderReason: why})
	}
	return steps
}

// afterAll returns one step for each change. Each waits for all earlier steps, and they do not wait for each other.
func afterAll(changes []diff.Change, earlier []Step, why string) []Step {
	after := finalSteps(earlier)
	if len(after) == 0 {
		why = "nothing has to change first"
	}

	steps := make([]Step, 0, len(changes))
	for _, change := range changes {
		steps = append(steps, Step{Change: change, After: after, OrderReason: why})
	}
	return steps
}

// appendAfterAll returns steps with one more for each change. Each of those waits for all of steps.
func appendAfterAll(steps []Step, changes []diff.Change, why string) []Step {
	return append(steps, afterAll(changes, steps, why)...)
}

// orderByReverseDependency returns deletion steps that wait for all earlier steps, and for the deletion of everything that
// depends on their resource. It reverses changes in place.
func orderByReverseDependency(changes []diff.Change, earlier []Step, why string) []Step {
	after := finalSteps(earlier)
	slices.Reverse(changes)

	steps := make([]Step, 0, len(changes))
	for _, change := range changes {
		dependents := findDependents(change.Ref, changes)
		step := Step{
			Change:      change,
			After:       topology.SortRefs(append(slices.Clone(after), dependents...)),
			OrderReason: why,
		}
		if len(dependents) > 0 {
			step.OrderReason = why + ", and " + printable.JoinFirst(dependents, 3, ", ") + " must be gone first"
		}
		steps = append(steps, step)
	}
	return steps
}

// findDependents returns the sorted references of the changes whose existing resource depends on ref.
func findDependents(ref topology.Ref, changes []diff.Change) []topology.Ref {
	var dependents []topology.Ref
	for _, change := range changes {
		// What the instances of a node pool use is not known, so all else stays until they are gone.
		mayUseIt := change.IsNodePool() && ref.Kind != topology.KindNodePool
		usesIt := change.Ref != ref && dependsOn(change.Have, ref)
		if mayUseIt || usesIt {
			dependents = append(dependents, change.Ref)
		}
	}
	return topology.SortRefs(dependents)
}

// finalSteps returns the steps that no other step waits for. Waiting for these is equivalent to waiting for all steps.
func finalSteps(steps []Step) []topology.Ref {
	waitedFor := map[topology.Ref]bool{}
	for _, step := range steps {
		for _, ref := range step.After {
			waitedFor[ref] = true
		}
	}

	var final []topology.Ref
	for _, step := range steps {
		if !waitedFor[step.Change.Ref] {
			final = append(final, step.Change.Ref)
		}
	}
	return topology.SortRefs(final)
}

// roleOf returns the role of the desired group, or of the existing one for a deletion. It is empty for other kinds of resource.
func roleOf(change diff.Change) topology.Role {
	group, _ := cmp.Or(change.Want, change.Have).(topology.AutoScalingGroup)
	return group.Role
}

// zoneOf returns the zones of the desired group, separated by commas.
func zoneOf(change diff.Change) string {
	group, _ := change.Want.(topology.AutoScalingGroup)
	return strings.Join(group.Zones, ",")
}
