package watch

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
)

// A Record is what the watch remembers. It is stored as JSON. No method modifies the maps of its receiver.
type Record struct {
	// Written is when Quorate last wrote to the cluster.
	Written time.Time `json:"written,omitzero"`
	// Disturbed is when it last wrote something that can break what runs, and Commit is the commit that asked for that.
	Disturbed time.Time `json:"disturbed,omitzero"`
	Commit    string    `json:"commit,omitempty"`
	// IsUnproven is set from then until the change is a success.
	IsUnproven bool `json:"unproven,omitempty"`
	// Settled is when the change's effects were first observed to have had their time. What falls short later does not delay the success.
	Settled time.Time `json:"settled,omitzero"`
	// HasBaseline is set once the cluster's load balancers have been searched for.
	HasBaseline bool `json:"hasBaseline,omitempty"`

	// Balancers is keyed by KIND/NAME, Workloads by NAMESPACE/KIND/NAME, and Checks by name.
	Balancers map[string]Balancer `json:"balancers,omitempty"`
	Workloads map[string]Workload `json:"workloads,omitempty"`
	Checks    map[string]Check    `json:"checks,omitempty"`
}

func (r Record) clone() Record {
	r.Balancers = cloneMap(r.Balancers)
	r.Workloads = cloneMap(r.Workloads)
	r.Checks = cloneMap(r.Checks)
	return r
}

// cloneMap never returns nil.
func cloneMap[V any](m map[string]V) map[string]V {
	cloned := make(map[string]V, len(m))
	maps.Copy(cloned, m)
	return cloned
}

// IsOpen reports whether Quorate has written within the last hour.
func (r Record) IsOpen(now time.Time) bool { return now.Sub(r.Written) < Duration }

// isAfterWrite reports whether a shortfall that is first seen now counts.
//
// Say the service was down when the hour ended. What it finds at its start may have begun within the hour, and the subjects are still on
// record, because only an observation drops them. But the next run of a CI job may come a week later, and must not fail for what has
// happened since. So such a shortfall counts for one more hour.
func (r Record) isAfterWrite(now time.Time) bool { return now.Sub(r.Written) < 2*Duration }

// WithWrite returns the record after a write that cannot break what runs, such as that of a tag.
func (r Record) WithWrite(now time.Time) Record {
	r.Written = now
	return r
}

// WithDisturbance returns the record after any other write.
func (r Record) WithDisturbance(now time.Time, commit string) Record {
	r.Written, r.Disturbed, r.Commit = now, now, commit
	r.IsUnproven, r.Settled = true, time.Time{}
	return r
}

// WithSuccess returns the record after the change has been reported as a success.
func (r Record) WithSuccess() Record {
	r.IsUnproven, r.Settled = false, time.Time{}
	return r
}

// WithDrains returns the record before these instances are drained. seen is the latest observation.
func (r Record) WithDrains(seen actual.Observation, instances []string) Record {
	r = r.clone()
	pods := indexPods(seen)
	for _, id := range pods.listWorkloadsOn(func(instance string) bool { return slices.Contains(instances, instance) }) {
		pods.markEvicted(r.Workloads, id)
	}
	return r
}

// OnlyDamage returns the record without the subjects that have not failed. It is for a time when everything is down on purpose.
func (r Record) OnlyDamage() Record {
	r = r.clone()
	maps.DeleteFunc(r.Balancers, func(_ string, b Balancer) bool { return !b.IsDamaged })
	maps.DeleteFunc(r.Checks, func(_ string, check Check) bool { return !check.IsDamaged })
	maps.DeleteFunc(r.Workloads, func(id string, w Workload) bool { return !w.IsDamaged && !r.isBehindBalancer(id) })
	return Record{Balancers: r.Balancers, Workloads: r.Workloads, Checks: r.Checks}
}

func (r Record) isBehindBalancer(workload string) bool {
	for _, balancer := range r.Balancers {
		if slices.Contains(balancer.Workloads, workload) {
			return true
		}
	}
	return false
}

// WithDamageOf returns the record with the damage of an earlier one, which could not be read when this one began.
func (r Record) WithDamageOf(earlier Record) Record {
	r, earlier = r.clone(), earlier.OnlyDamage()
	maps.Copy(r.Balancers, earlier.Balancers)
	maps.Copy(r.Workloads, earlier.Workloads)
	maps.Copy(r.Checks, earlier.Checks)
	return r
}

// NeedsBaseline reports whether the next observation should search for the cluster's load balancers.
func (r Record) NeedsBaseline(now time.Time) bool {
	return r.IsOpen(now) && (!r.HasBaseline || r.IsUnproven)
}

// ListReads returns what an observation must include for [Advance]. An hour after the last write, that is only what is still short.
func (r Record) ListReads() actual.Watched {
	reads := actual.Watched{Workloads: map[string]int{}}
	for id, workload := range r.Workloads {
		switch {
		case workload.IsEvicted && workload.ShortSince.IsZero():
			reads.Workloads[id] = workload.Best
		case workload.IsEvicted:
			reads.Workloads[id] = actual.AlwaysListPods
		}
	}

	for _, key := range slices.Sorted(maps.Keys(r.Balancers)) {
		balancer := r.Balancers[key]
		if balancer.ID != "" {
			reads.Balancers = append(reads.Balancers, actual.Balancer{ID: balancer.ID, Groups: balancer.Groups, TargetsPods: balancer.TargetsPods})
		}
		for _, id := range balancer.Workloads {
			reads.Workloads[id] = actual.AlwaysListPods
		}

		// Say its owner gives a Service externalTrafficPolicy: Local. The nodes without its pods then fail their checks on purpose.
		mayFollowPods := len(balancer.Workloads) > 0 || !balancer.ShortSince.IsZero()
		reads.LocalServices = reads.LocalServices || (mayFollowPods && !balancer.TargetsPods)
	}
	return reads
}
