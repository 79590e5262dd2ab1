package rollout

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A view is one observation and one plan, indexed for the rollout. It has no history, and never changes.
type view struct {
	in     input.Cluster
	plan   planSummary
	checks Checks
	// instances has the cluster's member instances, by ID.
	instances map[string]topology.Instance
	// workers is the observation as the worker gate sees it.
	workers availability.Observation
	// unknown is why the health of the nodes and pods cannot be assessed, or zero.
	unknown condition.Condition
}

func newView(in input.Cluster, plan planSummary, checks Checks) *view {
	v := &view{in: in, plan: plan, checks: checks, instances: map[string]topology.Instance{}, workers: availability.Observe(in)}
	for _, instance := range v.cluster().Members() {
		v.instances[instance.ID] = instance
	}

	switch {
	case v.isReadOnly():
		v.unknown = condition.Of(condition.HealthUnknown, "why", condition.Of(condition.EtcdReadOnly).String())
	case plan.createsCluster:
		v.unknown = condition.Of(condition.HealthUnknown, "why", "the cluster has no control plane yet")
	case in.Kubernetes.Err != nil:
		v.unknown = condition.Of(condition.HealthUnknown, "why", printable.WithoutDialErrors(in.Kubernetes.Err.Error()))
	}
	return v
}

// isReadOnly reports whether etcd rejects writes. The API then answers, but its data is stale and no node can register.
func (v *view) isReadOnly() bool { return v.in.Health != nil && v.in.Health.ReadOnly() }

// CheckPodsKnown returns a wait while the pods or the record are unknown. Any pod might then be a last replica.
func (v *view) CheckPodsKnown() condition.Condition {
	if !v.unknown.IsSet() && v.in.Kubernetes.OnlySystemPods {
		return condition.Of(condition.LeftToNext, "why", "no node is drained until the instances that are booting have joined")
	}
	return v.unknown
}

// groupOf returns the group that an instance belongs to or was detached from, as [view.findGroup] does.
func (v *view) groupOf(id string) trackedGroup { return v.findGroup(v.instances[id].Owner()) }

// cluster returns the observed instances, nodes and pods.
func (v *view) cluster() health.Cluster { return health.ClusterOf(v.in.Observation) }

// nodes returns the observed nodes, by instance ID.
func (v *view) nodes() map[string]kube.Node { return v.in.Kubernetes.Nodes.ByInstance }

// node returns the node of an instance, or zero if it has none.
func (v *view) node(id string) kube.Node { return v.nodes()[id] }

// isDraining reports whether the drain of an instance has begun.
func (v *view) isDraining(id string) bool { return !v.node(id).Draining.IsZero() }

// runsPods reports whether an instance exists, and is not drained. An empty one only waits for its connections and volumes.
func (v *view) runsPods(id string) bool {
	instance, exists := v.instances[id]
	return exists && (instance.Role == topology.ControlPlane || !v.node(id).IsEmpty())
}

// isIgnored reports whether quorate.dev/ignore-health lists the subject.
func (v *view) isIgnored(id string) bool { return id != "" && slices.Contains(v.plan.ignored, id) }

// findGroup returns the desired group with that reference. If there is none, only the default time limit is set.
func (v *view) findGroup(ref topology.Ref) trackedGroup {
	if i := slices.IndexFunc(v.plan.groups, func(g trackedGroup) bool { return g.Ref == ref }); i >= 0 {
		return v.plan.groups[i]
	}
	return trackedGroup{Limit: topology.DefaultReadyWithin}
}
