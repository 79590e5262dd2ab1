package rollout

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// openLedger compares the record of the evicted workloads with the observation.
func openLedger(v *view, record *Record) *eviction.Ledger {
	seen := eviction.Observation{
		At:           v.in.At,
		Nodes:        map[string]eviction.Node{},
		Ignored:      v.plan.ignored,
		IsIncomplete: !record.Active || record.Baseline.Rebuilt,
	}
	if !v.in.Kubernetes.OnlySystemPods {
		seen.Pods = v.in.Kubernetes.Pods
		seen.Replicas = v.in.Kubernetes.Replicas
	}

	for id, node := range v.nodes() {
		seen.Nodes[node.Name] = eviction.Node{Node: node, IsNew: !record.Baseline.Instances[id], Limit: v.groupOf(id).Limit}
	}
	return new(eviction.Open(record.Workloads, seen))
}

func newShortfall(workload string, failure health.Failure) Problem {
	problem := newProblem(failure)
	problem.IgnoreAs = workload
	problem.Node = false
	problem.OnSchedule = failure.Pod.Starting
	return problem
}

// advanceLedger restarts the time limits of the workloads of which one more pod has moved.
func (r *Record) advanceLedger(v *view, ledger *eviction.Ledger) {
	hasSurplus := slices.Contains(slices.Collect(maps.Values(v.in.Dispositions)), groupstatus.Remove)
	hasSurge := slices.ContainsFunc(v.plan.groups, func(group trackedGroup) bool {
		members := slices.DeleteFunc(v.in.InstancesOf(group.Ref), topology.Instance.IsGone)
		return group.Ref.Kind == topology.KindAutoScalingGroup && len(members) > group.Desired
	})
	moved := ledger.Advance(hasSurplus || hasSurge)

	for id, hasMoved := range moved {
		if watch := r.Watches[evictedPrefix+id]; watch != nil && hasMoved {
			watch.Since = v.in.At
		}
	}
	for _, drain := range r.Removal.Drains {
		if slices.ContainsFunc(drain.Workloads, func(id string) bool { return moved[id] }) {
			drain.FailingSince = time.Time{}
		}
	}
}
