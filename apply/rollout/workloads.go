package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// openLedger compares the record of the evicted workloads with the observation.
func (t *Tracker) openLedger() {
	seen := eviction.Observation{
		At:           t.in.At,
		Nodes:        map[string]eviction.Node{},
		Ignored:      t.plan.ignored,
		IsIncomplete: !t.Record.Active || t.Record.Baseline.Rebuilt,
	}
	if !t.in.Kubernetes.OnlySystemPods {
		seen.Pods = t.in.Kubernetes.Pods
		seen.Replicas = t.in.Kubernetes.Replicas
	}

	for id, node := range t.nodes() {
		seen.Nodes[node.Name] = eviction.Node{Node: node, IsNew: !t.Record.Baseline.Instances[id], Limit: t.groupOf(t.instances[id]).Limit}
	}
	t.ledger = eviction.Open(t.Record.Workloads, seen)
}

func newShortfall(workload string, failure health.Failure) Problem {
	problem := newProblem(failure)
	problem.IgnoreAs = workload
	problem.Node = false
	problem.OnSchedule = failure.Pod.Starting
	return problem
}

// advanceLedger restarts the time limits of the workloads of which one more pod has moved.
func (t *Tracker) advanceLedger() {
	hasSurplus := slices.Contains(slices.Collect(maps.Values(t.plan.surplus)), true)
	hasSurge := slices.ContainsFunc(t.plan.groups, func(group trackedGroup) bool {
		members := slices.DeleteFunc(t.in.InstancesOf(group.Ref), topology.Instance.IsGone)
		return group.Ref.Kind == topology.KindAutoScalingGroup && len(members) > group.Desired
	})
	moved := t.ledger.Advance(hasSurplus || hasSurge)

	for id, hasMoved := range moved {
		if watch := t.Record.Watches[evictedPrefix+id]; watch != nil && hasMoved {
			watch.Since = t.in.At
		}
	}
	for _, drain := range t.Record.Removal.Drains {
		if slices.ContainsFunc(drain.Workloads, func(id string) bool { return moved[id] }) {
			drain.FailingSince = time.Time{}
		}
	}
}

// describeWait says what the rollout and its removals expect of an evicted workload. The longest of their time limits counts.
func (t *Tracker) describeWait(workload string) eviction.Wait {
	since, until := t.timeLimit(evictedPrefix + workload)
	wait := eviction.Wait{
		IsWatched:      t.Record.Watches[evictedPrefix+workload] != nil,
		AcceptsPending: t.acceptsPendingPods(),
		Since:          since,
		Limit:          until.Sub(since),
	}

	for _, drain := range t.Record.Removal.Drains {
		if slices.Contains(drain.Workloads, workload) {
			wait.IsRemoved = true
			wait.Limit = max(wait.Limit, drain.Limit)
		}
	}
	return wait
}

// RecordDrain records the workloads on an instance that is about to be drained and replaced. The first instance of a role to be
// drained becomes its canary: no other is drained until its replacement has proven healthy.
func (t *Tracker) RecordDrain(id string) {
	record := &t.Record
	if !record.Active {
		return
	}

	for workload := range t.ledger.WorkloadsOn(func(node kube.Node) bool { return node.Instance == id }) {
		subject := evictedPrefix + workload
		watch := cmp.Or(record.Watches[subject], &Watch{})
		isOnSchedule := t.isOnSchedule(subject)

		t.ledger.RecordDrain(workload, isOnSchedule)
		if isOnSchedule {
			record.Watches[subject] = &Watch{Since: t.in.At, Inherited: watch.Inherited}
		}
	}

	group := t.groupOf(t.instances[id])
	if record.Canaries[group.Role] == nil && group.ReplacesInstances {
		record.Canaries[group.Role] = &Canary{Group: group.Ref, Instance: id}
	}
	if record.FirstDrains[group.Ref] == nil && group.Role == topology.Worker && t.node(id).Ready {
		record.FirstDrains[group.Ref] = &FirstDrain{Instance: id}
	}
}

// DescribeStrays names the failing pods that the rollout does not wait for, or returns "".
func (t *Tracker) DescribeStrays() string {
	if len(t.strays) == 0 {
		return ""
	}
	return "failing, but not because of a drain: " + printable.JoinFirst(t.strays, 1, ", ")
}
