package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Kubernetes is what a plan asks the Kubernetes API of a cluster; [kube.Cluster] answers.
type Kubernetes interface {
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	Rehearse(ctx context.Context, nodes []kube.Node, pace topology.RollingUpdate) ([]kube.Obstacle, error)
}

// nodesLimit bounds the question for nodes: a Kubernetes that is down must not hold up its own repair.
const nodesLimit = 20 * time.Second

// nodes are what Kubernetes knows of the instances, or why that is unknown.
type nodes struct {
	known map[string]kube.Node
	err   error
}

// nodes asks once for a plan. There is nothing to ask about a cluster without instances, or one
// that ends.
func (p Planner) nodes(ctx context.Context, c desired.Cluster, instances []topology.Instance) nodes {
	if p.Kubernetes == nil || len(instances) == 0 || c.Policy.Deletion {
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
func (p Planner) rehearse(ctx context.Context, planned Planned, n nodes) []string {
	var notes []string
	if n.err != nil {
		notes = append(notes, fmt.Sprintf("whether nodes ask to be replaced, and whether instances can be drained, is unknown: %v", n.err))
	}
	var undrained []string
	for _, change := range planned.Plan.Changes {
		group, ok := change.Drains()
		switch {
		case !ok || group.Role == topology.ControlPlane || group.Role == topology.Bastion:
		case p.Kubernetes == nil:
			undrained = append(undrained, group.Name)
		default:
			notes = append(notes, p.rehearseGroup(ctx, change, planned.Cluster.Rolling[group.Ref()], n)...)
		}
	}
	if len(undrained) > 0 {
		notes = append(notes, "no access to Kubernetes: whether the instances of "+strings.Join(undrained, ", ")+
			" can be drained is unknown, and without it they are terminated undrained; give --keys-from-state or --kubeconfig")
	}
	return notes
}

// rehearseGroup tries to empty the instances of one group that go.
func (p Planner) rehearseGroup(ctx context.Context, change diff.Change, pace topology.RollingUpdate, n nodes) []string {
	var going []kube.Node
	for _, m := range change.Old {
		if node, known := n.known[m.ID]; known {
			going = append(going, node)
		}
	}
	if len(going) == 0 {
		return nil
	}
	obstacles, err := p.Kubernetes.Rehearse(ctx, going, pace)
	if err != nil {
		return []string{fmt.Sprintf("whether the instances of %s can be drained is unknown: %v", change.Ref.Name, err)}
	}
	var notes []string
	for _, o := range obstacles {
		verb := "would be blocked now"
		if o.Never {
			verb = "can never end"
		}
		notes = append(notes, fmt.Sprintf("the roll of %s %s: %s", change.Ref.Name, verb, o))
	}
	return notes
}
