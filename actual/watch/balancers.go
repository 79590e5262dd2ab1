package watch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// A Balancer is a target group or a Classic load balancer that has had a healthy target in the cluster, or may have had one.
type Balancer struct {
	Subject
	// These are those of [actual.Balancer].
	ID          string         `json:"id,omitempty"`
	Groups      []topology.Ref `json:"groups,omitempty"`
	TargetsPods bool           `json:"targetsPods,omitempty"`
	Ports       []int          `json:"ports,omitempty"`
	// NoticeTime is in nanoseconds.
	NoticeTime time.Duration `json:"noticeTime,omitempty"`

	// Workloads are those whose pods decide which targets are healthy. If there are any, Best counts pods, which may share a node.
	Workloads []string `json:"workloads,omitempty"`
	// Reached has the revisions of which a pod has been a healthy target.
	Reached []string `json:"reached,omitempty"`
	// Without workloads, Best counts nodes. Serving are the groups that are attached to it, or have had a healthy one.
	Serving []topology.Ref `json:"serving,omitempty"`
	// FailedBefore has the group of each instance that has not been healthy since the watch began, by ID. It outlasts the instance, whose
	// successor may fail in the same way.
	FailedBefore map[string]topology.Ref `json:"failedBefore,omitempty"`

	// LacksZone is set if a target was in a zone that the load balancer lacks when the watch began. A successor is then healthy
	// only if it happens to get another zone.
	LacksZone bool `json:"lacksZone,omitempty"`

	// IsUnread is set if it could not be read before the first write. Nothing is excused then.
	IsUnread bool `json:"unread,omitempty"`
	// IsAccepted is set if a user has agreed that it loses its groups, or that nodes are in zones which it lacks.
	IsAccepted bool `json:"accepted,omitempty"`
}

func keyOf(balancer actual.Balancer) string { return string(balancer.Kind()) + "/" + balancer.Name() }

// addBalancers begins to watch the load balancers that the cluster has targets in, and updates what a search has found out about the
// others. One without a healthy target counts too, because it may only be restarting.
func (p *pass) addBalancers() {
	for _, seen := range p.Balancers {
		b, isKnown := p.record.Balancers[keyOf(seen)]

		// A search that has failed may have missed any number of them.
		if id := "load-balancer/" + seen.Name(); seen.Err != nil && seen.ID == "" && !p.isIgnored(id) {
			p.HasAllBalancers = false
			p.awaitReading(id, "the cluster's load balancers: "+awscall.Explain(seen.Err), false)
		}

		if !isKnown {
			mayHaveTarget := seen.Err != nil && seen.ID != "" && p.IsAboutToWrite
			if !p.isOpen || (!p.hasTarget(seen) && !mayHaveTarget) {
				continue
			}
			b = Balancer{IsUnread: seen.Err != nil, FailedBefore: p.listUnhealthy(seen)}
			b.LacksZone = slices.Contains(slices.Collect(maps.Values(seen.Targets)), actual.TargetUnused)
		}

		if len(b.Groups) > 0 && len(seen.Groups) == 0 {
			b.Serving = nil // it is detached
		}
		if len(seen.Ports) > 0 {
			b.Ports = seen.Ports
		}
		b.ID, b.Groups, b.TargetsPods = seen.ID, seen.Groups, seen.TargetsPods
		b.NoticeTime = cmp.Or(seen.NoticeTime, b.NoticeTime)
		b.IsUnread = b.IsUnread && (seen.Err != nil || p.record.IsUnproven)
		p.record.Balancers[keyOf(seen)] = b
	}

	for key, b := range p.record.Balancers {
		if seen, isRead := p.findBalancer(b.ID); isRead {
			p.record.Balancers[key] = p.followPods(b, seen)
		}
	}
}

// hasTarget reports whether a load balancer has a target in the cluster, whatever its health.
func (p *pass) hasTarget(seen actual.Balancer) bool {
	return slices.ContainsFunc(p.Instances, func(instance topology.Instance) bool { return seen.Targets[instance.ID] != "" })
}

func (p *pass) findBalancer(id string) (_ actual.Balancer, isRead bool) {
	all := slices.Concat(p.Balancers, p.WatchedBalancers)
	if i := slices.IndexFunc(all, func(seen actual.Balancer) bool { return seen.ID == id }); i >= 0 {
		return all[i], true
	}
	return actual.Balancer{}, false
}

// followPods returns a load balancer with the workloads that are behind it now, and follows those.
func (p *pass) followPods(b Balancer, seen actual.Balancer) Balancer {
	workloads := seen.Workloads
	if !b.TargetsPods {
		workloads = p.Kubernetes.ListLocalWorkloads(actual.Balancer{Ports: b.Ports})
	}
	if len(workloads) == 0 {
		return b
	}
	if len(b.Workloads) == 0 && b.ShortSince.IsZero() {
		b.Subject = Subject{} // it has counted nodes
	}

	// A workload that has no ready pod may have lost them. One that has is no longer selected, as after a blue-green switch.
	hasNoReadyPod := func(id string) bool {
		return !slices.ContainsFunc(p.pods.byWorkload[id], func(pod kube.Pod) bool { return pod.Ready })
	}
	kept, _ := lists.Partition(b.Workloads, hasNoReadyPod)

	// Say a canary joins the others, and never starts. Its owner answers for that.
	if len(b.Workloads) > 0 {
		_, workloads = lists.Partition(workloads, hasNoReadyPod)
	}
	b.Workloads = lists.Union(kept, workloads)

	// What runs when a change begins is that change's to keep. Of a revision that is deployed during it, the owner answers for the start.
	hasLasted := func(pod kube.Pod) bool { return !p.record.IsUnproven || p.At.Sub(pod.Created) > TrialTime }
	for _, id := range workloads {
		if w, isFollowed := p.record.Workloads[id]; !isFollowed {
			p.record.Workloads[id] = p.pods.follow(id)
		} else if p.IsAboutToWrite && lists.Every(p.pods.byWorkload[id], hasLasted) {
			p.record.Workloads[id] = p.pods.adoptRevisions(id, w)
		}
	}
	return b
}

// listUnhealthy returns [Balancer.FailedBefore] for a load balancer that is seen for the first time.
func (p *pass) listUnhealthy(seen actual.Balancer) map[string]topology.Ref {
	if seen.Err != nil || seen.TargetsPods {
		return nil
	}

	serving := slices.DeleteFunc(slices.Clone(p.Instances), func(instance topology.Instance) bool { return !p.mayServe(instance, seen.Groups) })
	healthy, others := lists.Partition(serving, func(instance topology.Instance) bool { return seen.CountHealthy(instance.ID) > 0 })
	counts := map[topology.Ref]int{}
	for _, instance := range healthy {
		counts[instance.Owner()]++
	}

	// An instance beyond the size of its group stands for no target.
	unhealthy := map[string]topology.Ref{}
	for _, instance := range others {
		ref := instance.Owner()
		if counts[ref]++; ref.Kind != topology.KindAutoScalingGroup || counts[ref] <= p.SizeOf(ref) {
			unhealthy[instance.ID] = ref
		}
	}
	return unhealthy
}

// mayServe reports whether an instance is in service, stays, and may be registered with a load balancer that is attached to these groups.
func (p *pass) mayServe(instance topology.Instance, groups []topology.Ref) bool {
	node := p.Kubernetes.Nodes.ByInstance[instance.ID]
	isLeaving := instance.IsGone() || node.Deleting || !node.Draining.IsZero()
	isTarget := slices.Contains(groups, instance.Owner()) || (len(groups) == 0 && instance.Role == topology.Worker)
	return isTarget && !isLeaving && !instance.IsInWarmPool()
}

func (p *pass) judgeBalancers() {
	for _, key := range slices.Sorted(maps.Keys(p.record.Balancers)) {
		b := p.record.Balancers[key]
		b.isFine = false
		_, name, _ := strings.Cut(key, "/")
		id := "load-balancer/" + name
		seen, isRead := p.findBalancer(b.ID)

		// A search finds every load balancer that a group is attached to.
		isFound := slices.ContainsFunc(p.Balancers, func(found actual.Balancer) bool { return found.ID == b.ID })
		if p.HasAllBalancers && !isFound && len(b.Groups) > 0 {
			b.Groups, b.Serving = nil, nil
		}

		isUnidentified := p.HasAllBalancers && b.ID == ""
		if p.isIgnored(id) || isUnidentified || (isRead && p.isGivenUp(b, seen)) {
			delete(p.record.Balancers, key)
			continue
		}
		b.IsAccepted = b.IsAccepted || slices.Contains(p.AcceptedBalancers, name)

		var judged verdict
		switch {
		case isRead && seen.Err != nil:
			p.awaitReading(id, "the target health of "+name+": "+awscall.Explain(seen.Err), p.isOpen)
		case !isRead || !lists.Every(b.Workloads, p.Kubernetes.HasPodsOf):
			p.awaitReading(id, "the target health of "+name, false)
		default:
			b, judged = p.judgeBalancer(name, b, seen)
		}

		p.record.Balancers[key] = b
		p.report(id, b.Subject, judged, condition.Of(condition.TargetsMissing, "why", b.Problem.long(), "id", id))
		p.settleAt(p.record.Disturbed.Add(b.NoticeTime), "load balancer "+name+" has checked its targets again")
	}
}

// isGivenUp reports whether the owner of a load balancer has deleted it. A target group may outlast that, and its targets are unused then.
// It is also true of one that could not be read at first, and turns out to belong to another cluster of the VPC.
func (p *pass) isGivenUp(b Balancer, seen actual.Balancer) bool {
	if isFirstRead := b.IsUnread && seen.Err == nil; isFirstRead && len(b.Groups) == 0 && !p.hasTarget(seen) {
		return true
	}

	hasServed := false
	for id, state := range seen.Targets {
		if state != actual.TargetUnused {
			return false
		}
		hasServed = hasServed || p.hasServed(b, id)
	}
	return seen.IsDeleted || hasServed
}

// hasServed reports whether an instance, or a pod that is still on it, has been a healthy target. Its zone is not why it is unused then.
func (p *pass) hasServed(b Balancer, instance string) bool {
	if len(b.Workloads) == 0 {
		_, isExcused := b.FailedBefore[instance]
		return !isExcused && !p.pods.instances[instance].Launched.After(b.Proven)
	}

	// Some pods may have been in a zone that it lacks from the start. If all that it has reached are still there, one is not.
	proven := 0
	isHere := false
	for _, id := range b.Workloads {
		for _, pod := range p.pods.byWorkload[id] {
			if pod.Ready && !pod.Created.After(b.Proven) {
				proven++
				isHere = isHere || p.pods.nodes[pod.Node].Instance == instance
			}
		}
	}
	return isHere && proven >= b.Best && !b.hasFailed()
}

// judgeBalancer returns a load balancer after an observation that has its targets.
func (p *pass) judgeBalancer(name string, b Balancer, seen actual.Balancer) (Balancer, verdict) {
	var now reading
	if len(b.Workloads) > 0 {
		b, now = p.readServedPods(b, seen)
	} else if !b.TargetsPods {
		b, now = p.readNodes(b, seen)
	}
	b.IsUnread = false

	var judged verdict
	b.Subject, judged = p.judge(b.Subject, now)
	if !b.ShortSince.IsZero() {
		cause := cmp.Or(b.Problem.Text, "nodes are missing")
		b.Problem.Short = "load balancer " + name + " lacks healthy targets"
		b.Problem.Text = fmt.Sprintf("load balancer %s has %d of %d healthy targets; %s", name, now.working, now.needed, cause)
	}
	return b, judged
}

// readServedPods reads a load balancer whose targets follow pods. It counts pods, because two that move to one node cost it a target,
// and cost the service nothing.
func (p *pass) readServedPods(b Balancer, seen actual.Balancer) (Balancer, reading) {
	stateOf := func(pod kube.Pod) actual.TargetState {
		if b.TargetsPods {
			return seen.StateOf(pod.Address)
		}
		return seen.Targets[p.pods.nodes[pod.Node].Instance]
	}

	workloads := map[string]Workload{}
	served := 0
	for _, id := range lists.Subtract(b.Workloads, p.Ignored) {
		workloads[id] = p.record.Workloads[id]
		for _, pod := range p.pods.byWorkload[id] {
			if pod.Ready && (b.IsUnread || stateOf(pod) == actual.TargetHealthy) {
				served++
				b.Reached = lists.Union(b.Reached, []string{pod.Revision})
			}
		}
	}
	b.Best = max(b.Best, served)

	// Say the load balancer has lost its targets, and on call restarts the pods. Their new revision is not why they cannot be reached.
	hadFailed := b.IsDamaged || b.HasRelapsed
	judge := func(w Workload, pod kube.Pod) (Problem, bool) {
		if problem, isOwners := b.judgeReadiness(w, pod); problem != (Problem{}) {
			return problem, isOwners && !hadFailed
		}

		state := stateOf(pod)
		if state == actual.TargetHealthy || (state == actual.TargetUnused && b.IsAccepted) {
			return Problem{}, false
		}

		// Until the change has shown that it leaves the load balancer alone, it is the likelier cause.
		isNeverReached := w.isOfOwner(pod) && !slices.Contains(b.Reached, pod.Revision) && !p.record.IsUnproven
		problem := Problem{Text: "the target of pod " + pod.Name + " on " + pod.Node + " " + describeState(state)}
		return problem, isNeverReached && b.ShortSince.IsZero()
	}
	return b, p.readPods(b.Subject, workloads, judge)
}

// A groupReading is what one group gives a load balancer.
type groupReading struct {
	healthy int
	newest  time.Time
	failing []unit
	// spared counts the nodes that need not be healthy, and unused those that have come to a zone which the load balancer lacks.
	spared, unused int
}

// readGroups reads the nodes that should be healthy in a load balancer. It also returns the load balancer with what they have shown.
func (p *pass) readGroups(b Balancer, seen actual.Balancer) (Balancer, map[topology.Ref]groupReading) {
	groups := map[topology.Ref]groupReading{}
	b.FailedBefore = cloneMap(b.FailedBefore)
	isServing := slices.ContainsFunc(p.Instances, func(instance topology.Instance) bool { return seen.Targets[instance.ID] == actual.TargetHealthy })

	for _, instance := range p.Instances {
		if !p.mayServe(instance, b.Groups) {
			continue
		}
		ref, state := instance.Owner(), seen.Targets[instance.ID]
		isHealthy := state == actual.TargetHealthy

		// An operator who has cordoned a node may reboot it, and a controller may deregister it. But a cordon mends no failure.
		node := p.Kubernetes.Nodes.ByInstance[instance.ID]
		isFailing := !b.Failing[instance.ID].IsZero() || (state == actual.TargetUnhealthy && node.Ready)
		mayBeAway := node.IsCordonedByOthers() && !isFailing
		isWithdrawn := mayBeAway && !isHealthy && isServing

		group := groups[ref]
		switch {
		case isWithdrawn, state == actual.TargetUnused && b.IsAccepted:
			group.spared++
		case isHealthy:
			group.healthy++
			group.newest = later(group.newest, instance.Launched)
			delete(b.FailedBefore, instance.ID)
		default:
			group.failing = append(group.failing, p.describeTarget(instance, state))
			if _, isExcused := b.FailedBefore[instance.ID]; state == actual.TargetUnused && !isExcused {
				group.unused++
			}
		}
		groups[ref] = group

		// A group that is attached to it may be the successor of another. A Service has all workers as targets, also those without its pods.
		isExpected := isHealthy || len(b.Groups) > 0 || (b.IsUnread && state != "")
		if isExpected && !slices.Contains(b.Serving, ref) {
			b.Serving = topology.SortRefs(append(slices.Clone(b.Serving), ref))
		}
	}
	return b, groups
}

// readNodes reads a load balancer whose targets are nodes. It needs no more of them than are wanted.
func (p *pass) readNodes(b Balancer, seen actual.Balancer) (Balancer, reading) {
	b, groups := p.readGroups(b, seen)

	// If all groups that have served are deleted or detached, the others must take over.
	counted := slices.DeleteFunc(slices.Clone(b.Serving), func(ref topology.Ref) bool {
		_, exists := p.Facts.Desired[ref]
		isDetached := len(b.Groups) > 0 && !slices.Contains(b.Groups, ref)
		return isDetached || (!exists && ref.Kind == topology.KindAutoScalingGroup)
	})
	if len(counted) == 0 && !b.IsAccepted {
		counted = topology.SortRefs(slices.Collect(maps.Keys(groups)))
	}

	now := reading{downLimit: p.Limit}
	wanted, best := 0, 0
	for _, ref := range counted {
		group := groups[ref]

		// Health has a finding of its own for a group that lacks nodes. But damage does not end because its nodes are terminated.
		size := group.healthy + len(group.failing)
		if b.hasFailed() {
			size = max(size, p.SizeOf(ref)-group.spared)
		}
		if ref.Kind == topology.KindAutoScalingGroup {
			size = min(size, p.SizeOf(ref))
		}

		// The excuse of an instance that is gone ends once all nodes of its group work. If that may be luck, the change must be over too.
		isComplete := len(group.failing) == 0 && group.healthy == p.SizeOf(ref)
		mayBeLuck := b.LacksZone && p.record.IsUnproven
		if isComplete && !mayBeLuck {
			maps.DeleteFunc(b.FailedBefore, func(_ string, of topology.Ref) bool { return of == ref })
		}
		excused, _ := lists.Partition(slices.Collect(maps.Values(b.FailedBefore)), func(of topology.Ref) bool { return of == ref })
		size = max(0, size-len(excused))

		wanted += size
		best += min(group.healthy, max(0, size-group.unused))
		now.working += group.healthy
		now.newest = later(now.newest, group.newest)
		now.failing = append(now.failing, group.failing...)
	}

	if b.IsUnread {
		best = wanted
	}
	b.Best = max(b.Best, best)
	now.needed = min(b.Best, wanted)
	return b, now
}

func (p *pass) describeTarget(instance topology.Instance, state actual.TargetState) unit {
	nodes := p.Kubernetes.Nodes
	node := nodes.ByInstance[instance.ID]
	isUp := node.Ready || !nodes.HasAccess || instance.Role == topology.Bastion
	return unit{
		name:      instance.ID,
		created:   instance.Launched,
		isInPlace: isUp && instance.State == "running",
		isBroken:  state == actual.TargetUnhealthy && node.Ready && p.At.Sub(later(node.Since, instance.Launched)) > relapseLimit,
		problem:   Problem{Text: "instance " + instance.ID + " " + describeState(state)},
	}
}

func describeState(state actual.TargetState) string {
	switch state {
	case "":
		return "is not registered"
	case actual.TargetUnused:
		return "is in a zone that the load balancer lacks"
	default:
		return "is " + string(state)
	}
}
