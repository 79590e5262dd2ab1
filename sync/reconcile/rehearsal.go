package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Kubernetes is the part of a cluster's Kubernetes API that planning uses. [kube.Cluster] implements it.
type Kubernetes interface {
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	Pods(ctx context.Context, namespace string) ([]kube.Pod, error)
	ZonalClaims(ctx context.Context) (map[string]bool, error)
	DryRunDrain(ctx context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error)
	DriftedInstances(ctx context.Context) (map[string]bool, error)
}

// listNodesTimeout limits the request for nodes, so that an API server that is down does not delay its own repair.
const listNodesTimeout = 20 * time.Second

// nodeList holds the Kubernetes nodes by instance ID, or the error from listing them.
type nodeList struct {
	byInstance map[string]kube.Node
	err        error
	// drifted has the IDs of the instances that Karpenter means to replace, and driftErr says why they are unknown.
	drifted  map[string]bool
	driftErr error
}

// listNodes lists the cluster's nodes, once per plan. It skips the request if the cluster has no instances, or is being deleted
// or stopped.
func (p Planner) listNodes(ctx context.Context, c desired.Cluster, instances []topology.Instance) nodeList {
	isShuttingDown := c.Policy.Deletion || c.Policy.Stopped
	if p.Kubernetes == nil || len(instances) == 0 || isShuttingDown {
		return nodeList{}
	}

	ctx, cancel := context.WithTimeout(ctx, listNodesTimeout)
	defer cancel()
	byInstance, err := p.Kubernetes.Nodes(ctx)
	nodes := nodeList{byInstance: byInstance, err: err}

	hasKarpenter := slices.ContainsFunc(instances, func(m topology.Instance) bool { return !m.Pool.IsZero() })
	if err == nil && hasKarpenter {
		nodes.drifted, nodes.driftErr = p.Kubernetes.DriftedInstances(ctx)
	}
	return nodes
}

// markedForUpdate returns, by instance ID, whether the node has the annotation kops.k8s.io/needs-update.
func (n nodeList) markedForUpdate() map[string]bool {
	marked := map[string]bool{}
	for instance, node := range n.byInstance {
		marked[instance] = node.NeedsUpdate
	}
	return marked
}

// rankUsefulness returns [diff.Policy.Usefulness]. An instance without a node has the rank zero.
func (n nodeList) rankUsefulness() map[string]int {
	ranks := map[string]int{}
	for instance, node := range n.byInstance {
		switch {
		case !node.Draining.IsZero(): // so that a drain which has begun is finished
			ranks[instance] = -1
		case !node.Ready, node.Deleting:
		case node.IsScaleDownDisabled():
			ranks[instance] = 3
		case !node.Schedulable:
			ranks[instance] = 1
		default:
			ranks[instance] = 2
		}
	}
	return ranks
}

// fillVersions returns a copy of instances in which a missing Kubernetes version is taken from the instance's node.
func (n nodeList) fillVersions(instances []topology.Instance) []topology.Instance {
	instances = slices.Clone(instances)
	for i, m := range instances {
		instances[i].KubernetesVersion = cmp.Or(m.KubernetesVersion, n.byInstance[m.ID].Version)
	}
	return instances
}

// rehearseDrains does a dry run of draining the instances that the plan replaces, and warns about the pods that could not be
// evicted. Without access to Kubernetes, it warns about that instead. It never fails the plan.
func (p Planner) rehearseDrains(ctx context.Context, planned *draft, nodes nodeList) {
	var undrained, names []string
	var groups []kube.NodeGroup
	for _, change := range planned.Plan.WithAddonRolls().Changes {
		group, ok := change.DrainedGroup()
		switch replaced := nodes.replacedBy(change); {
		case !ok || group.InstanceRole() == topology.ControlPlane || group.InstanceRole() == topology.Bastion:
		case p.Kubernetes == nil:
			undrained = append(undrained, change.Ref.Name)
		case len(replaced) > 0:
			names = append(names, change.Ref.Name)
			groups = append(groups, kube.NodeGroup{Nodes: replaced, Settings: planned.rollingSettings()[group.Ref()]})
		}
	}

	if len(undrained) > 0 {
		consequence := "they are not terminated without it, unless the Cluster has quorate.dev/cloud-only"
		if isCloudOnly(planned.Cluster) {
			consequence = "without it they are terminated undrained"
		}
		planned.Warnings = append(planned.Warnings, "no access to Kubernetes: whether the instances of "+strings.Join(undrained, ", ")+
			" can be drained is unknown, and "+consequence+"; give --keys-from-state or --kubeconfig")
	}

	planned.rehearseGroups(ctx, p.Kubernetes, names, groups)
}

// replacedBy returns the nodes of the instances that a change terminates.
func (n nodeList) replacedBy(change diff.Change) []kube.Node {
	var replaced []kube.Node
	for _, m := range change.Old {
		if node, known := n.byInstance[m.ID]; known {
			replaced = append(replaced, node)
		}
	}
	return replaced
}

// rehearseGroups simulates draining the groups, and adds each obstacle to Blockers and Warnings. It handles all groups in one
// call, so that pods are listed only once.
func (p *draft) rehearseGroups(ctx context.Context, api Kubernetes, names []string, groups []kube.NodeGroup) {
	if len(groups) == 0 {
		return
	}

	found, err := api.DryRunDrain(ctx, groups)
	if err != nil {
		p.Warnings = append(p.Warnings,
			fmt.Sprintf("whether the instances of %s can be drained is unknown: %v", strings.Join(names, ", "), err))
		return
	}

	for i, obstacles := range found {
		for _, o := range obstacles {
			verb := "would be blocked now"
			if o.Permanent {
				verb = "can never end"
			}
			p.Blockers = append(p.Blockers, fmt.Sprintf("the roll of %s %s: %s", names[i], verb, o))
		}
	}
	p.Warnings = append(p.Warnings, p.Blockers...)
}

// listBlockers returns the reasons why the plan would have to wait if it started now.
func (p Planned) listBlockers() []string {
	var blockers []string
	if p.Cluster.Policy.Paused != "" {
		blockers = append(blockers, "the cluster is paused: "+p.Cluster.Policy.Paused)
	}
	if p.Rollout.QuorumLost && len(p.Rollout.Stages) > 0 {
		blockers = append(blockers, "etcd has lost quorum, so no node is replaced until it has recovered")
	}
	for _, blocked := range p.Plan.Blocked {
		blockers = append(blockers, blocked.String())
	}

	for _, stage := range p.Rollout.Stages {
		replacesOnlyVoter := len(stage.Instances) > 0 && len(stage.Margins) > 0 && stage.Margins[0].Voters == 1
		if replacesOnlyVoter && !p.Cluster.Rolling[stage.Group].AllowDowntime {
			blockers = append(blockers,
				`the only control-plane node is not replaced until the Cluster has the annotation quorate.dev/allow-downtime: "true"`)
		}
	}
	return append(blockers, p.Blockers...)
}

// warnOfKarpenterNodes names the outdated nodes that the plan leaves to Karpenter, or says that they are unknown.
func (p *draft) warnOfKarpenterNodes(nodes nodeList) {
	if notice := p.Plan.KarpenterNotice(); notice.IsSet() {
		p.Warnings = append(p.Warnings, notice.String())
	}
	if nodes.driftErr != nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("whether Karpenter has outdated nodes is unknown: %v", nodes.driftErr))
	}
}
