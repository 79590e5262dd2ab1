package explain

import (
	"cmp"
	"context"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/checkup"
	"github.com/quorate/quorate/topology"
)

// Gather sees what a check sees of the control plane and of the lease, and what blocks the drains. What cannot be seen is
// said in the facts; without AWS there are none.
func Gather(ctx context.Context, s checkup.Sources, c desired.Cluster) (f Facts, err error) {
	others := slices.DeleteFunc(checkup.Checks(), func(name string) bool { return name == "control-plane" || name == "lease" })
	if f.Facts, err = s.Gather(ctx, c, others...); err != nil {
		return Facts{}, err
	}
	if f.Plan.EndsCluster() || len(topology.ControlPlaneGroups(f.State.Topology)) == 0 {
		f.Control = checkup.Fact[checkup.Control]{} // it goes, however it is, or is yet to come
	}
	if s.Kubernetes != nil && !f.Stopped {
		f.Drains = drains(ctx, s.Kubernetes, f)
	}
	return f, nil
}

func drains(ctx context.Context, kubernetes checkup.KubernetesAPI, f Facts) []Drain {
	nodes, err := kubernetes.Nodes(ctx)
	if err != nil {
		return []Drain{{Unseen: err.Error()}}
	}
	var all []Drain
	for _, m := range f.State.Instances {
		node, known := nodes[m.ID]
		if !known || node.Draining.IsZero() && !node.SetAside {
			continue
		}
		group := cmp.Or(m.Group, m.Detached)
		all = append(all, drainOf(ctx, kubernetes, node, group, f.Cluster.Rolling[group]))
	}
	slices.SortFunc(all, func(a, b Drain) int { return cmp.Compare(a.Node.Name, b.Node.Name) })
	return all
}

func drainOf(ctx context.Context, kubernetes checkup.KubernetesAPI, node kube.Node, group topology.Ref, pace topology.RollingUpdate) Drain {
	d := Drain{Node: node, Group: group}
	found, err := kubernetes.Rehearse(ctx, []kube.NodeGroup{{Nodes: []kube.Node{node}, Settings: pace}})
	if d.Obstacles = slices.Concat(found...); len(d.Obstacles) > 0 {
		d.Owners, err = kubernetes.Owners(ctx, d.Obstacles[0].Pods)
	}
	if err != nil {
		d.Unseen = err.Error()
	}
	return d
}
