package rollout

import (
	"maps"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/topology"
)

// A TrialRecord is what the pace remembers of one group's attempt.
type TrialRecord struct {
	// FirstMoved has, by evicted workload, the creation time of its first pod on the new nodes.
	FirstMoved map[string]time.Time `json:"firstMoved,omitempty"`
	// Emptied has, by instance ID, when each drain of the last [pace.TrialTime] ended, or was postponed. The instance may be gone.
	Emptied map[string]time.Time `json:"emptied,omitempty"`
}

// updateTrials records the workloads that have reached new nodes, and the drains that have ended. A group's record outlasts its
// rollout, and a pause, because the other groups go on within the same trials.
func (r *Record) updateTrials(a *assessment) {
	for id, instance := range a.instances {
		group := instance.Owner()
		if _, isRolled := r.Groups[group]; !isRolled || !a.in.Rolling[group].SlowStart {
			continue
		}

		record := r.Trials[group]
		initMap(&record.FirstMoved)
		initMap(&record.Emptied)
		r.Trials[group] = record

		// Say each node has one pod that cannot be evicted. Every drain is postponed, but only after it has moved all the other pods.
		switch node := a.node(id); {
		case node.IsEmpty() && (r.Baseline.Instances[id] || len(node.PodsToEvict) > 0):
			record.Emptied[id] = node.DrainedAt
		case node.DrainPostponed && record.Emptied[id].IsZero():
			record.Emptied[id] = a.in.At
		}

		// While a commit waits, the plan does not say which nodes are old.
		if !a.in.Mode.AppliesPlan() || a.in.Dispositions[id].IsOld() || a.in.Plan.IsHeld(instance) {
			continue
		}
		for _, pod := range a.ledger.PodsOn(a.node(id).Name) {
			if first, has := record.FirstMoved[pod.Workload]; r.Workloads[pod.Workload].Ready > 0 && (!has || pod.Created.Before(first)) {
				record.FirstMoved[pod.Workload] = pod.Created
			}
		}
	}

	for _, record := range r.Trials {
		maps.DeleteFunc(record.Emptied, func(id string, at time.Time) bool {
			return a.in.At.Sub(at) > pace.TrialTime && !a.node(id).DrainPostponed
		})
	}
}

// listKinds returns the kind of each group that the rollout replaces, or has replaced, at no pace of the user's.
func (a *assessment) listKinds() map[topology.Ref]pace.Kind {
	kinds := map[topology.Ref]pace.Kind{}
	for _, group := range a.plan.groups {
		if _, isRolled := a.record.Groups[group.Ref]; (isRolled || group.ReplacesInstances) && a.in.Rolling[group.Ref].SlowStart {
			want, _ := topology.Find[topology.AutoScalingGroup](a.in.Want, group.Ref)
			template, _ := topology.Find[topology.LaunchTemplate](a.in.Want, want.LaunchTemplate)
			kinds[group.Ref] = pace.KindOf(want, template)
		}
	}
	return kinds
}

// listCohorts adds up the records of the groups of each kind.
func (a *assessment) listCohorts(kinds map[topology.Ref]pace.Kind) map[pace.Kind]pace.Cohort {
	cohorts := map[pace.Kind]pace.Cohort{}
	for group, kind := range kinds {
		cohort := cohorts[kind]
		initMap(&cohort.FirstMoved)
		cohort.Size += a.workers.Groups[group].Size

		for workload, moved := range a.record.Trials[group].FirstMoved {
			if first, has := cohort.FirstMoved[workload]; !a.isIgnored(workload) && (!has || moved.Before(first)) {
				cohort.FirstMoved[workload] = moved
			}
		}
		for _, at := range a.record.Trials[group].Emptied {
			cohort.Emptied = append(cohort.Emptied, at)
		}
		if first := a.record.DrainCanaries[group]; first != nil && first.Passed {
			cohort.HasMovedPods = true
		}
		cohorts[kind] = cohort
	}
	return cohorts
}

// listSets returns the StatefulSets with several members.
func (a *assessment) listSets(kinds map[topology.Ref]pace.Kind, cohorts map[pace.Kind]pace.Cohort) map[string]pace.Set {
	sets := map[string]pace.Set{}
	for workload, pods := range a.ledger.Workloads {
		if !strings.Contains(workload, "/StatefulSet/") || pods.Wanted < 2 || a.isIgnored(workload) {
			continue
		}

		set := pace.Set{Replicas: pods.Wanted}
		for _, pod := range pods.Ready {
			id := a.ledger.Nodes[pod.Node].Instance
			isOnTrial := !a.in.Dispositions[id].IsOld() && cohorts[kinds[a.instances[id].Owner()]].IsOnTrial(workload, a.in.At)
			if isOnTrial || a.isEvicting(id) {
				set.AtRisk++
			}
		}

		// A member that was broken before would otherwise keep the rollout waiting for ever.
		if before := a.record.Workloads[workload].Ready; a.ledger.IsShort(workload, before) {
			set.AtRisk += min(before, pods.Wanted) - len(pods.Ready)
		}
		sets[workload] = set
	}
	return sets
}

// needsTrial reports whether the pods of a worker move to nodes that may harm them.
func (a *assessment) needsTrial(id string) bool {
	return a.node(id).Ready && !a.isReverted(a.groupOf(id))
}
