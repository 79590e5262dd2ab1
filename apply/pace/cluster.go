package pace

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Cluster is the groups that roll now at no pace of the user's.
type Cluster struct {
	Now time.Time
	// Members are in the order of their steps.
	Members []Member
	// Cohorts also cover the groups that are done, so that the limits do not shrink towards the end.
	Cohorts map[Kind]Cohort
	// Sets has the StatefulSets, by workload.
	Sets map[string]Set
	// IsStuck is set if the drains may not go on soon, or a pod waits for a node. Only a node that is next may then be out of service.
	IsStuck bool
	// Check returns what the cluster's health, or the gate, holds against the cordon of a node, or against its first eviction.
	Check func(id string, evicts bool) condition.Condition
}

// A Member is one group of a [Cluster].
type Member struct {
	Group
	Ref  topology.Ref
	Kind Kind
	// Zone is set for a group that takes turns with those of other zones.
	Zone string
	// Room is how many of its instances fit into half of the free quota and addresses, if no other group takes any.
	Room int
	// IsStopped is set if it may only finish the drains that have evicted a pod.
	IsStopped bool
	// MayRunAhead is set if its load balancers can be trusted to its new nodes alone.
	MayRunAhead bool
}

// A Part is what one member does now. Its Group has the [Allowance] that the batch keeps to.
type Part struct {
	Batch Batch
	Group Group
}

// Share returns the next batch of each member. A boot costs only money, and a drain costs service, so they have separate limits:
//
//   - Successors boot ahead, as far as there is room. Each group's first one proves its template alone.
//   - A quarter of the workers may lose their pods at once, in one zone, and no more than the trials have left.
//   - Nodes leave their load balancers ahead of their drains, so that the delays for connections pass together.
func Share(cluster Cluster) map[topology.Ref]Part {
	cluster.Members = slices.Clone(cluster.Members)
	drains := newDrainBudget(cluster)
	batches := make([]Batch, len(cluster.Members))
	var queue []candidate

	for i, limit := range shareRoom(cluster.Members) {
		member := &cluster.Members[i]
		member.Allowance = &Allowance{Surge: limit, Drains: drains.size}
		state := newGroupState(member.Group)

		batch := state.next()
		if limit == 0 && batch.Wait.Is(condition.PaceWaits) {
			batch.Wait = condition.Of(condition.SurgeRoomInUse)
		}

		// The drains that wait for their turn come first.
		var proposed []candidate
		for _, inst := range state.old {
			node := candidate{Instance: inst, member: member, batch: &batches[i], perZone: state.perZone}
			switch {
			case inst.Draining && (inst.Evicting || inst.Empty || !inst.Ready):
				drains.count(node)
			case inst.Draining && !slices.Contains(batch.Return, inst.ID):
				queue = append(queue, node)
			case slices.Contains(batch.Start, inst.ID) && !member.IsStopped:
				proposed = append(proposed, node)
			}
		}

		queue = append(queue, proposed...)
		batch.Start = nil
		batches[i] = batch
	}

	queue = recallUncovered(queue)
	queue = drains.admit(queue)
	drains.runAhead(queue)

	parts := map[topology.Ref]Part{}
	for i, member := range cluster.Members {
		parts[member.Ref] = Part{Batch: batches[i], Group: member.Group}
	}
	return parts
}

// A candidate is an old node that its group can spare, and that has lost no pod yet.
type candidate struct {
	Instance
	member *Member
	batch  *Batch
	// perZone counts the members of its group that stay, by zone.
	perZone map[string]int
}

// countBehind returns how many fewer members its zone has than the group's largest. A group in several zones gives up nodes in that one
// first, so that Auto Scaling finds nothing to balance.
func (c candidate) countBehind() (behind int) {
	for _, size := range c.perZone {
		behind = max(behind, size-c.perZone[c.Zone])
	}
	return behind
}

// hold notes that the node evicts nothing for now, and why.
func (c candidate) hold(why condition.Condition) {
	c.batch.Held = append(c.batch.Held, c.ID)
	c.batch.Wait = condition.First(c.batch.Wait, why, condition.Of(condition.DrainsInProgress))
}

// recall returns a cordoned node to service.
func (c candidate) recall() {
	c.hold(condition.Condition{})
	c.batch.Return = append(c.batch.Return, c.ID)
}

// recallUncovered returns the nodes to service that were cordoned for a drain which may no longer begin, or for a successor that has
// failed since. It returns the other candidates.
func recallUncovered(queue []candidate) []candidate {
	lacking := map[*Member]int{}
	return slices.DeleteFunc(queue, func(node candidate) bool {
		if _, isCounted := lacking[node.member]; !isCounted {
			lacking[node.member] = node.member.Desired - node.member.countServing()
		}

		isNeeded := node.isValidated() && !node.Idle && lacking[node.member] > 0
		if !node.Draining || (!isNeeded && !node.member.IsStopped) {
			return false
		}

		lacking[node.member]--
		node.recall()
		return true
	})
}

func (m Member) countServing() (count int) {
	for _, inst := range m.Instances {
		count += boolToInt(inst.Ready && !inst.Draining && !inst.Leaving && !inst.Failing)
	}
	return count
}

// A drainBudget counts the nodes that are losing their pods.
type drainBudget struct {
	Cluster
	// size is how many may at once, and used how many do. zone is theirs, if they take turns.
	size, used int
	zone       string
	// inKind counts them by kind, and onTrial those that the trials count. The empty kind stands for all.
	inKind, onTrial map[Kind]int
	trials          map[Kind]trial
	// tried has the workloads that they bring to new nodes.
	tried map[string]bool
}

const allKinds Kind = ""

func newDrainBudget(cluster Cluster) *drainBudget {
	cluster.Sets = maps.Clone(cluster.Sets)
	b := &drainBudget{Cluster: cluster, inKind: map[Kind]int{}, onTrial: map[Kind]int{}, tried: map[string]bool{}}

	// A workload that only one kind of node takes has only those to lose, however large the rest of the cluster is.
	workers := 0
	b.trials = map[Kind]trial{allKinds: findTrial(cluster.Now, slices.Collect(maps.Values(cluster.Cohorts))...)}
	for kind, cohort := range cluster.Cohorts {
		b.trials[kind] = findTrial(cluster.Now, cohort)
		workers += cohort.Size
	}

	b.size = max(1, Quarter(workers))
	return b
}

// count adds a node whose drain is evicting, or is about to.
func (b *drainBudget) count(node candidate) {
	node.perZone[node.Zone] -= boolToInt(node.isMember())
	if !node.costsService() {
		return
	}

	b.used++
	b.zone = cmp.Or(b.zone, node.member.Zone)
	b.inKind[node.member.Kind]++
	if node.NeedsTrial {
		b.onTrial[allKinds]++
		b.onTrial[node.member.Kind]++
	}
	for workload := range node.Pods {
		b.tried[workload] = true
	}
}

// check returns what the first eviction from a node waits for, or zero.
func (b *drainBudget) check(node candidate) condition.Condition {
	kind := node.member.Kind
	switch {
	case !node.costsService():
		return condition.Condition{}
	case node.member.Zone != "" && b.zone != "" && node.member.Zone != b.zone:
		return condition.Of(condition.OtherZoneDrains, "zone", b.zone)
	case b.used >= b.size, b.inKind[kind] >= max(smallestTrial, Quarter(b.Cohorts[kind].Size)):
		return condition.Of(condition.DrainsInProgress)
	case !node.NeedsTrial:
		return condition.Condition{}
	case b.inKind[kind] > 0 && !b.Cohorts[kind].HasMovedPods:
		return condition.Of(condition.CanaryFirst)
	}

	for _, scope := range []Kind{allKinds, kind} {
		if b.onTrial[scope] >= b.trials[scope].left {
			return b.trials[scope].describe()
		}
	}

	for _, workload := range slices.Sorted(maps.Keys(node.Pods)) {
		if set, isSet := b.Sets[workload]; isSet && !set.canRisk(node.Pods[workload]) {
			return b.describeSet(workload)
		}
	}
	return condition.Condition{}
}

// describeSet returns what a further member of a StatefulSet waits for.
func (b *drainBudget) describeSet(workload string) condition.Condition {
	var latest trial
	for _, cohort := range b.Cohorts {
		if first := cohort.FirstMoved[workload]; cohort.IsOnTrial(workload, b.Now) && first.After(latest.since) {
			latest = trial{workload: workload, since: first}
		}
	}
	return latest.describe()
}

// admit lets as many candidates evict their pods as the budget allows, and returns the others.
func (b *drainBudget) admit(queue []candidate) (others []candidate) {
	for {
		queue = slices.DeleteFunc(queue, func(node candidate) bool {
			// No pod is evicted while a load balancer of the group may still send it requests.
			isRegistered := node.Deregistering || (node.IsAttached && !node.Draining && node.Ready)
			if isRegistered {
				others = append(others, node)
				return true
			}

			wait := b.check(node)
			if wait.IsSet() {
				node.batch.Wait = condition.First(node.batch.Wait, wait)
				others = append(others, node)
			}
			return wait.IsSet()
		})
		if len(queue) == 0 {
			return others
		}

		at := b.chooseNext(queue)
		node := queue[at]
		queue = slices.Delete(queue, at, at+1)

		if wait := b.Check(node.ID, true); wait.IsSet() {
			node.batch.Wait = condition.First(wait, node.batch.Wait)
			others = append(others, node)
			continue
		}

		b.count(node)
		for workload, pods := range node.Pods {
			if set, isSet := b.Sets[workload]; isSet {
				set.AtRisk += pods
				b.Sets[workload] = set
			}
		}
		if !node.Draining {
			node.batch.Start = append(node.batch.Start, node.ID)
		}
	}
}

// chooseNext returns the index of the candidate that goes first. Among equals, that is the one with the most workloads that have yet to
// reach new nodes of its kind: the sooner they move, the sooner they have passed.
func (b *drainBudget) chooseNext(queue []candidate) (best int) {
	type rank struct{ batch, behind, untried int }
	ranks := make([]rank, len(queue))

	inZone := map[string]int{}
	for _, node := range queue {
		inZone[node.member.Zone]++
	}

	for i, node := range queue {
		// The first node decides whose turn it is, so it comes from a zone that can use the budget.
		if b.zone == "" {
			ranks[i].batch = min(inZone[node.member.Zone], b.size, b.trials[allKinds].left, b.trials[node.member.Kind].left)
		}

		ranks[i].behind = node.countBehind()
		for workload := range node.Pods {
			_, hasMoved := b.Cohorts[node.member.Kind].FirstMoved[workload]
			ranks[i].untried += boolToInt(node.NeedsTrial && !hasMoved && !b.tried[workload])
		}

		other := queue[best]
		node.Targets, other.Targets = 0, 0 // groups differ in their load balancers, and the gate has its say in Check
		order := cmp.Or(
			compareDrainOrder(node.Instance, other.Instance),
			cmp.Compare(boolToInt(other.Draining), boolToInt(node.Draining)),
			cmp.Compare(ranks[best].batch, ranks[i].batch),
			cmp.Compare(ranks[i].behind, ranks[best].behind),
			cmp.Compare(ranks[best].untried, ranks[i].untried),
		)
		if order < 0 {
			best = i
		}
	}
	return best
}

// runAhead decides which of the nodes that may not evict yet leave their load balancers, or stay out of them.
//
// Say the ingress dies after four minutes on the new nodes. If all old ones had left by then, nothing would serve. So until a group may
// run ahead, the nodes that are out of service count against the budget.
func (b *drainBudget) runAhead(queue []candidate) {
	// A node that has left does not return for a drain that began later. Each would begin its deregistration again and again.
	waiting := 0
	for len(queue) > 0 {
		node := slices.MinFunc(queue, func(a, b candidate) int {
			return cmp.Or(
				cmp.Compare(boolToInt(b.Draining), boolToInt(a.Draining)),
				compareDrainOrder(a.Instance, b.Instance),
				cmp.Compare(a.countBehind(), b.countBehind()),
			)
		})
		queue = slices.DeleteFunc(queue, func(other candidate) bool { return other.ID == node.ID })

		runsAhead := node.member.MayRunAhead && !node.HasLocalTarget && (node.Draining || node.Targets > 0)
		isInBudget := node.IsAttached && (b.used+waiting < b.size || node.Idle)
		if node.Draining {
			isInBudget = waiting < b.size || node.Idle
		}
		if b.IsStuck {
			runsAhead = false
			isInBudget = isInBudget && !b.check(node).IsSet() && !b.Check(node.ID, true).IsSet()
		}

		switch {
		case !runsAhead && !isInBudget && node.Draining:
			node.recall()
			continue
		case !runsAhead && !isInBudget:
			node.batch.Wait = condition.First(node.batch.Wait, condition.Of(condition.DrainsInProgress))
			continue
		case !node.Draining:
			if wait := b.Check(node.ID, false); wait.IsSet() {
				node.batch.Wait = condition.First(wait, node.batch.Wait)
				continue
			}
			node.batch.Start = append(node.batch.Start, node.ID)
		}

		node.hold(condition.Condition{})
		node.perZone[node.Zone] -= boolToInt(node.isMember())
		waiting += boolToInt(!runsAhead && !node.Idle)
	}
}
