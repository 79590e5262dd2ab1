package reconcile

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/internal/topology"
)

// foreignTargetGroups are the target groups in a cluster's VPC that had none of its nodes or pods when a change began. Each costs a request
// to read, and AWS allows ten a second, so with 150 of them every step of a rollout would wait for half a minute.
type foreignTargetGroups struct {
	// digest identifies the manifests of the change.
	digest string
	arns   map[string]bool
}

// omitFrom returns the state without them.
func (f foreignTargetGroups) omitFrom(state actual.State) actual.State {
	isForeign := func(group actual.ServiceTargetGroup) bool { return f.arns[group.ARN] }
	state.Facts.ServiceTargetGroups = slices.DeleteFunc(slices.Clone(state.Facts.ServiceTargetGroups), isForeign)
	return state
}

// withSearch adds those in which an observation has found nothing of the cluster. One that has served it stays, even if it is empty now.
func (f foreignTargetGroups) withSearch(seen actual.Observation, owed availability.Owed) foreignTargetGroups {
	arns := map[string]bool{}
	maps.Copy(arns, f.arns)

	isEmpty := map[string]bool{}
	for _, balancer := range seen.Balancers {
		isTarget := func(instance topology.Instance) bool { return balancer.Targets[instance.ID] != "" }
		isEmpty[balancer.ID] = balancer.Err == nil && owed[balancer.Ref].Targets == 0 && !slices.ContainsFunc(seen.Instances, isTarget)
	}

	// With an overlay network, only the list of pods shows whose an address is.
	arePodsKnown := !seen.Kubernetes.Nodes.HasAccess || (seen.Kubernetes.Err == nil && !seen.Kubernetes.OnlySystemPods)
	for _, group := range seen.Facts.ServiceTargetGroups {
		if isEmpty[group.ARN] && !group.IsTagged && (arePodsKnown || !group.TargetsPods) {
			arns[group.ARN] = true
		}
	}
	return foreignTargetGroups{digest: f.digest, arns: arns}
}
