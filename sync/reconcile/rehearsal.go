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

// Kubernetes is what a plan asks the Kubernetes API of a cluster; [kube.Cluster] answers.
type Kubernetes interface {
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	Rehearse(ctx context.Context, groups []kube.NodeGroup) ([][]kube.Obstacle, error)
}

// nodesLimit bounds the question for nodes: a Kubernetes that is down must not hold up its own repair.
const nodesLimit = 20 * time.Second

// nodes are what Kubernetes knows of the instances, or why that is unknown.
type nodes struct {
	known map[string]kube.Node
	err   error
}

// nodes asks once for a plan. There is nothing to ask about a cluster without instances, or one
// that ends or stops.
func (p Planner) nodes(ctx context.Context, c desired.Cluster, instances []topology.Instance) nodes {
	if p.Kubernetes == nil || len(instances) == 0 || c.Policy.Deletion || c.Policy.Stopped {
		return nodes{}
	}
	ctx, cancel := context.WithTimeout(ctx, nodesLimit)
	defer cancel()
	known, err := p.Kubernetes.Nodes(ctx)
	return nodes{known, err}
}

// marked says by instance id which nodes ask to be replaced.
func (n nodes) marked() map[string]bool {
	marked := map[string]bool{}
	for instance, node := range n.known {
		marked[instance] = node.Marked
	}
	return marked
}

// versions fills in which Kubernetes an instance runs where its template does not tell.
func (n nodes) versions(instances []topology.Instance) []topology.Instance {
	instances = slices.Clone(instances)
	for i, m := range instances {
		instances[i].KubernetesVersion = cmp.Or(m.KubernetesVersion, n.known[m.ID].Version)
	}
	return instances
}

// rehearse says what reviewers should know before instances are replaced: which pods could not be moved from
// them, or that none will be. A Kubernetes that does not answer is no reason to have no plan.
func (p Planner) rehearse(ctx context.Context, planned *Planned, n nodes) {
	var undrained, names []string
	var groups []kube.NodeGroup
	for _, change := range planned.Plan.WithAddonRolls().Changes {
		group, ok := change.Drains()
		switch going := n.replacedBy(change); {
		case !ok || group.Role == topology.ControlPlane || group.Role == topology.Bastion:
		case p.Kubernetes == nil:
			undrained = append(undrained, group.Name)
		case len(going) > 0:
			names, groups = append(names, change.Ref.Name), append(groups, kube.NodeGroup{Nodes: going, Settings: planned.rolling()[group.Ref()]})
		}
	}
	if len(undrained) > 0 {
		fate := "they are not terminated without it, unless the Cluster has quorate.dev/cloud-only"
		if isCloudOnly(planned.Cluster) {
			fate = "without it they are terminated undrained"
		}
		planned.Warnings = append(planned.Warnings, "no access to Kubernetes: whether the instances of "+strings.Join(undrained, ", ")+
			" can be drained is unknown, and "+fate+"; give --keys-from-state or --kubeconfig")
	}
	planned.rehearseGroups(ctx, p.Kubernetes, names, groups)
}

// replacedBy returns the nodes of the instances that a change terminates.
func (n nodes) replacedBy(change diff.Change) []kube.Node {
	var going []kube.Node
	for _, m := range change.Old {
		if node, known := n.known[m.ID]; known {
			going = append(going, node)
		}
	}
	return going
}

// rehearseGroups rehearses all groups at once, so that the pods are listed once.
func (p *Planned) rehearseGroups(ctx context.Context, api Kubernetes, names []string, groups []kube.NodeGroup) {
	if len(groups) == 0 {
		return
	}
	found, err := api.Rehearse(ctx, groups)
	if err != nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("whether the instances of %s can be drained is unknown: %v", strings.Join(names, ", "), err))
		return
	}
	for i, obstacles := range found {
		for _, o := range obstacles {
			verb := "would be blocked now"
			if o.Never {
				verb = "can never end"
			}
			p.Blockers = append(p.Blockers, fmt.Sprintf("the roll of %s %s: %s", names[i], verb, o))
		}
	}
	p.Warnings = append(p.Warnings, p.Blockers...)
}

// listBlockers says what the plan would wait for if it started now.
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
	for _, s := range p.Rollout.Stages {
		if len(s.Instances) > 0 && len(s.Margins) > 0 && s.Margins[0].Voters == 1 && !p.Cluster.Rolling[s.Group].AllowDowntime {
			blockers = append(blockers, `the only control-plane node is not replaced until the Cluster has the annotation quorate.dev/allow-downtime: "true"`)
		}
	}
	return append(blockers, p.Blockers...)
}
