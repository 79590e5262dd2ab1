// Package order answers: in which order do the changes of a plan happen, and why?
//
// [Steps] is a pure function from a plan to steps:
//
//   - What others refer to is made first.
//   - Instances come after everything around them. What is attached to an Auto Scaling group comes after the group, and
//     before any instance is replaced.
//   - Control-plane zones stand one behind the other. So a reviewer sees on the pull request what the gate asks again
//     at run time. Worker groups follow, one at a time unless the cluster allows more, and with them the files from which Karpenter makes its nodes.
//   - Added worker capacity and empty groups do not wait for the control plane; see [Step.Early].
//   - Removals come last, in the opposite order. Revoking an address range only waits for the rules that are added.
//
// All else may happen in parallel. The end of a cluster has an order of its own (ending.go): first the instances, then
// what is around them, and last the volumes of etcd.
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

// A Step is one change with its place.
type Step struct {
	Change diff.Change
	// After lists the changes that must be done first, sorted.
	After []topology.Ref
	// Why is a sentence: the reason the step stands where it stands.
	Why string
	// Zone is set if the step can cost that zone its control-plane instance.
	Zone string
	// Takeover is the load balancer that a step moves clients to: it must be able to serve them by then. Other steps
	// have none.
	Takeover topology.Ref
	// Prepares is set for a step that sets up what is around the groups, and changes neither a group nor etcd.
	Prepares bool
	// Early is set for a change of an existing group. The part of it that removes no capacity does not wait for After.
	Early bool
	// Prerequisites are the steps that prepare the network, template and files of such a group, sorted.
	Prerequisites []topology.Ref
}

// NeedsStatus reports whether the change has a place in the chain of control-plane zones, whose order depends on their [Status].
func NeedsStatus(c diff.Change) bool { return disruption.NeedsGate(c) || c.Member != nil }

// Steps orders the changes of a plan, so that every step stands behind all that it waits for. Forbidden changes are no
// steps. The order of plan.Changes does not matter. now decides which control-plane instance goes first; if it is
// empty, they go by zone.
func Steps(plan diff.Plan, now Status) []Step {
	changes := slices.DeleteFunc(slices.Clone(plan.Changes), func(c diff.Change) bool { return c.Effect == diff.Forbid })
	slices.SortFunc(changes, func(a, b diff.Change) int { return topology.CompareRefs(rank(a.Ref), rank(b.Ref)) })

	if i := slices.IndexFunc(changes, diff.Change.Restores); i >= 0 { // the other steps run once the control plane is stopped
		first := Step{Change: changes[i]}
		plan.Changes = slices.Delete(changes, i, i+1)
		return slices.Insert(Steps(plan, now), 0, first)
	}
	if plan.EndsCluster() {
		return ending(changes)
	}
	if plan.Stops() {
		return orderStop(plan, changes)
	}
	in := sorted(changes)
	steps := append(behind(in.detached, nil, ""), byNeed(in.surroundings, nil)...)
	for i := range steps {
		steps[i].Prepares = true
	}
	steps = append(steps, behind(in.etcd, steps, "after a crash, only the new templates tell that the control plane has yet to roll")...)
	prerequisites := last(steps)
	steps = append(steps, behind(in.groups, steps, "instances start only when everything around them is in place")...)
	steps = append(steps, byNeed(in.attached, steps)...)
	steps = append(steps, replacingMembers(in.members, steps, now)...)
	steps = append(steps, behind(in.successors, steps, "its instance takes over the members of etcd, once the old one is gone")...)
	steps = append(steps, byNeed(in.onSuccessors, steps)...)
	// Instances need not wait for names: a broken one may be what a name waits for.
	steps = slices.Concat(steps, moving(in.moves, steps), rolling(in.rolls, steps, now, max(1, plan.ParallelGroups)))
	steps = append(steps, behind(in.late, steps, "instances that do not know of the hook would wait at it in vain")...)
	steps = append(steps, behind(in.checks, steps, "old instances may fail the new health check")...)
	for i, s := range steps {
		if c := s.Change; c.Ref.Kind == topology.KindAutoScalingGroup && (c.Effect == diff.InPlace || c.Effect == diff.Roll) {
			// A group that was set to zero for its members must not launch an instance that attaches the old volumes.
			steps[i].Early, steps[i].Prerequisites = !plan.ReplacesMembersOf(c.Ref), prerequisites
		}
	}
	steps = append(steps, revoking(in.revocations, steps)...)
	return append(steps, clearing(in.removals, steps)...)
}

// parts are the changes of a plan by the part of it in which they have their place, in the order of the parts.
type parts struct {
	detached     []diff.Change // hooks at which instances would wait in vain
	surroundings []diff.Change
	etcd         []diff.Change // other versions of it
	groups       []diff.Change
	attached     []diff.Change // what is put on groups
	members      []diff.Change // etcd volumes that are replaced
	successors   []diff.Change // new groups for their members
	onSuccessors []diff.Change // what is put on those
	moves        []diff.Change // clients that are led elsewhere
	rolls        []diff.Change
	late         []diff.Change // hooks of which the new instances know
	checks       []diff.Change // health checks that the new instances answer
	revocations  []diff.Change // address ranges that lose their access
	removals     []diff.Change
}

// sorted puts each change into the first part whose rule it meets.
func sorted(changes []diff.Change) parts {
	var in parts
	retiring := slices.ContainsFunc(changes, retires)
	for _, c := range changes {
		part := &in.surroundings
		switch {
		case c.Member != nil:
			part = &in.members
		case c.Effect == diff.Create && isSuccessor(c.Ref, changes):
			part = &in.successors
		case takesOver(c, retiring) || leadsToNewcomers(c, changes):
			part = &in.moves
		case holdsNewInstances(c) && isDeletedWithGroup(c, changes):
			part = &in.removals // it waits for the group's successors, so these must not wait for it
		case holdsNewInstances(c) && c.Effect == diff.Delete:
			part = &in.detached
		case holdsNewInstances(c):
			part = &in.late
		case disruption.ChangesEtcdVersion(c):
			part = &in.etcd
		case checksMore(c):
			part = &in.checks
		case c.Revokes:
			part = &in.revocations
		case c.Effect == diff.Delete:
			part = &in.removals
		case c.Effect == diff.Roll || c.MovesKarpenter() || disruption.NeedsGate(c):
			part = &in.rolls
		case c.Ref.Kind == topology.KindAutoScalingGroup:
			part = &in.groups
		case attachedKinds[c.Ref.Kind]:
			part = &in.attached
		}
		*part = append(*part, c)
	}
	in.attached, in.onSuccessors = splitBySuccessor(in.attached, in.successors)
	return in
}

func isDeletedWithGroup(c diff.Change, changes []diff.Change) bool {
	hook, _ := c.Have.(topology.LifecycleHook)
	return c.Effect == diff.Delete && diff.Plan{Changes: changes}.Change(hook.Group).Effect == diff.Delete
}

// moving leads clients elsewhere.
func moving(moves []diff.Change, earlier []Step) []Step {
	steps := behind(moves, earlier, "a name moves only when the instances are behind the load balancer that it moves to")
	for i := range steps {
		steps[i].Takeover = aliasOf(steps[i].Change)
	}
	return steps
}

// revoking puts each revocation behind the rules that are added, so that a range which stays never loses its access.
func revoking(revocations []diff.Change, earlier []Step) (steps []Step) {
	var added []topology.Ref
	for _, s := range earlier {
		if s.Change.Ref.Kind == topology.KindSecurityGroupRule && s.Change.Effect == diff.Create {
			added = append(added, s.Change.Ref)
		}
	}
	why := "access is revoked at once"
	if len(added) > 0 {
		why = "access is revoked as soon as the new rules are in place"
	}
	for _, c := range revocations {
		steps = append(steps, Step{Change: c, After: topology.SortRefs(added), Why: why})
	}
	return steps
}

// clearing removes what is no longer wanted. A Classic load balancer goes when the one of its name does its
// work.
func clearing(removals []diff.Change, earlier []Step) []Step {
	steps := removing(removals, earlier, "removals come last")
	for i, s := range steps {
		if retires(s.Change) {
			steps[i].Takeover = topology.Ref{Kind: topology.KindLoadBalancer, Name: s.Change.Ref.Name}
		}
	}
	return steps
}

// retires reports whether a change is the end of a Classic load balancer.
func retires(c diff.Change) bool {
	return c.Effect == diff.Delete && c.Ref.Kind == topology.KindClassicELB
}

// takesOver reports whether a change leads clients to a load balancer that did without them before: it moves
// a name there, or makes one while the instances are still behind a Classic one.
func takesOver(c diff.Change, retiring bool) bool {
	return aliasOf(c).Kind == topology.KindLoadBalancer && (c.Effect == diff.InPlace || c.Effect == diff.Create && retiring)
}

// leadsToNewcomers reports whether a change makes a listener forward to a target group that instances have yet
// to join. Where they have joined already it comes before they leave the other one.
func leadsToNewcomers(c diff.Change, changes []diff.Change) bool {
	listener, is := c.Want.(topology.Listener)
	if !is || c.Effect != diff.InPlace || !c.Has("targetGroup") {
		return false
	}
	return slices.ContainsFunc(changes, func(other diff.Change) bool {
		want, _ := other.Want.(topology.AutoScalingGroup)
		have, _ := other.Have.(topology.AutoScalingGroup)
		return slices.Contains(want.TargetGroups, listener.TargetGroup) && !slices.Contains(have.TargetGroups, listener.TargetGroup)
	})
}

// aliasOf is the load balancer that a wanted record leads to.
func aliasOf(c diff.Change) topology.Ref {
	record, _ := c.Want.(topology.DNSRecord)
	return record.Alias
}

// attachedKinds are put on groups, which come after everything else.
var attachedKinds = map[topology.Kind]bool{
	topology.KindLifecycleHook: true, topology.KindScalingPolicy: true, topology.KindScheduledAction: true,
	topology.KindAlarm: true,
}

// holdsNewInstances tells whether a change is about a hook at which new instances wait
// until they say that they are ready. It may only be there while they know of it: it
// comes after the instances were replaced, and goes before.
func holdsNewInstances(c diff.Change) bool {
	hook, ok := cmp.Or(c.Want, c.Have).(topology.LifecycleHook)
	return ok && hook.Transition == topology.Launching
}

// checksMore reports whether a target group that checks only a port is to ask for a path. kops 1.36 does that to
// kops-controller, which has no such path in 1.35: every old node would be unhealthy, and the gate would let none go.
func checksMore(c diff.Change) bool {
	want, _ := c.Want.(topology.TargetGroup)
	have, _ := c.Have.(topology.TargetGroup)
	return c.Effect == diff.InPlace && have.HealthPath == "" && want.HealthPath != ""
}

// unnamed are needs that AWS has and that no field of the resource tells: what faces
// the internet is refused by AWS until the VPC has its gateway attached, and holds
// the gateway until it is gone; a subnet lies in one of the VPC's ranges. What feeds the
// queue goes before it, for it is only observed while the queue is there. Instances find the files of the state
// store that they share: etcd-manager reads how many members there shall be when it meets an instance that it has
// never seen, and if it reads too early it does not read again.
var unnamed = map[topology.Kind]topology.Kind{
	topology.KindNATGateway:   topology.KindInternetGateway,
	topology.KindLoadBalancer: topology.KindInternetGateway,
	topology.KindSubnet:       topology.KindVPCCIDR,
	topology.KindClassicELB:   topology.KindInternetGateway,

	topology.KindEventRule:     topology.KindQueue,
	topology.KindLifecycleHook: topology.KindQueue,

	topology.KindStoreFile:      topology.KindStoreSecret,
	topology.KindLaunchTemplate: topology.KindStoreFile,
}

// channel lists the addons, and needs them: the control plane applies an addon once, when it reads a new hash there.
var channel = topology.StoreFile{Path: topology.Channel}.Ref()

// rank sorts the channel behind the other files of its folder.
func rank(ref topology.Ref) topology.Ref {
	if ref == channel {
		ref.Name = "addons/~"
	}
	return ref
}

// waitsFor reports whether a resource needs the other one, by a field or unnamed.
func waitsFor(r topology.Resource, other topology.Ref) bool {
	if r.Ref() == channel && other != channel && strings.HasPrefix(other.Name, "addons/") {
		return true
	}
	return slices.Contains(topology.Needs(r), other) || unnamed[r.Ref().Kind] == other.Kind
}

// byNeed puts each change behind the changes of what it needs, among them and among
// the earlier steps. The changes come sorted by kind, parents first, so they are in
// order already.
func byNeed(changes []diff.Change, earlier []Step) []Step {
	steps := make([]Step, 0, len(changes))
	for _, c := range changes {
		var after []topology.Ref
		for _, s := range earlier {
			if waitsFor(c.Want, s.Change.Ref) {
				after = append(after, s.Change.Ref)
			}
		}
		for _, other := range changes {
			if waitsFor(c.Want, other.Ref) {
				after = append(after, other.Ref)
			}
		}
		why := "nothing that it needs has to change first"
		if len(after) > 0 {
			why = "it needs " + printable.Some(after, 3, ", ")
		}
		steps = append(steps, Step{Change: c, After: after, Why: why})
	}
	return steps
}

// behind puts every change behind all earlier steps.
func behind(changes []diff.Change, earlier []Step, why string) []Step {
	ends := last(earlier)
	if len(ends) == 0 {
		why = "nothing has to change first"
	}
	steps := make([]Step, 0, len(changes))
	for _, c := range changes {
		steps = append(steps, Step{Change: c, After: ends, Why: why})
	}
	return steps
}

// removing turns the order of needs around: a resource goes when all that needs it
// has gone.
func removing(changes []diff.Change, earlier []Step, why string) []Step {
	ends := last(earlier)
	slices.Reverse(changes)
	steps := make([]Step, 0, len(changes))
	for _, c := range changes {
		children := needing(c.Ref, changes)
		step := Step{Change: c, After: topology.SortRefs(append(slices.Clone(ends), children...)), Why: why}
		if len(children) > 0 {
			step.Why = why + ", and " + printable.Some(children, 3, ", ") + " must be gone first"
		}
		steps = append(steps, step)
	}
	return steps
}

func needing(ref topology.Ref, changes []diff.Change) []topology.Ref {
	var children []topology.Ref
	for _, c := range changes {
		if c.Ref != ref && waitsFor(c.Have, ref) {
			children = append(children, c.Ref)
		}
	}
	return topology.SortRefs(children)
}

// last lists the steps that no other step waits for: to stand behind these is to
// stand behind all.
func last(steps []Step) []topology.Ref {
	waitedFor := map[topology.Ref]bool{}
	for _, s := range steps {
		for _, ref := range s.After {
			waitedFor[ref] = true
		}
	}
	var ends []topology.Ref
	for _, s := range steps {
		if !waitedFor[s.Change.Ref] {
			ends = append(ends, s.Change.Ref)
		}
	}
	return topology.SortRefs(ends)
}

// roleOf is that of the group that is wanted, or else of the one that goes.
func roleOf(c diff.Change) topology.Role {
	group, _ := cmp.Or(c.Want, c.Have).(topology.AutoScalingGroup)
	return group.Role
}

func zoneOf(c diff.Change) string {
	group, _ := c.Want.(topology.AutoScalingGroup)
	return strings.Join(group.Zones, ",")
}
