package checkup

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

const drainsCheck = "drains"

// A Drain is a node that is to be drained. Without a node it says why those nodes are unknown.
type Drain struct {
	Node  kube.Node
	Group topology.Ref
	// Obstacles are what blocks its pods, and Owners whose pods they are, as KIND/NAME.
	Obstacles []kube.Obstacle
	Owners    []string
	// Unseen says why it is unknown what blocks it.
	Unseen string
}

// drains is nil without access to Kubernetes.
func (s Sources) drains(ctx context.Context, planned reconcile.Planned) []Drain {
	if s.Kubernetes == nil || len(topology.ControlPlaneGroups(planned.State.Topology)) == 0 {
		return nil
	}
	nodes, err := s.Kubernetes.Nodes(ctx)
	if err != nil {
		return []Drain{{Unseen: printable.WithoutDialErrors(err.Error())}}
	}
	var all []Drain
	for _, m := range planned.State.Instances {
		node := nodes[m.ID]
		if node.Draining.IsZero() && !node.SetAside {
			continue
		}
		group := cmp.Or(m.Group, m.Detached)
		all = append(all, drainOf(ctx, s.Kubernetes, node, group, planned.Cluster.Rolling[group]))
	}
	slices.SortFunc(all, func(a, b Drain) int { return cmp.Compare(a.Node.Name, b.Node.Name) })
	return all
}

func drainOf(ctx context.Context, kubernetes KubernetesAPI, node kube.Node, group topology.Ref, pace topology.RollingUpdate) Drain {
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

// listDrainWaits are nodes whose pods do not go, or have not gone yet.
func (f Facts) listDrainWaits() []condition.Condition {
	var all []condition.Condition
	for _, d := range f.Drains {
		if d.Node.Name == "" && !slices.ContainsFunc(f.Control.Value.Status.Nodes, controlplane.Node.Ready) {
			continue // Kubernetes cannot answer, and the control plane is reported already
		}
		c := d.why().Begun(d.Node.Draining)
		if d.Node.SetAside && len(d.Obstacles) > 0 {
			c = c.Suffix("; the other nodes come first")
		}
		if force := f.Cluster.Rolling[d.Group].ForceAfter; force > 0 && !d.Node.Draining.IsZero() {
			c = c.Lasting(d.Node.Draining, d.Node.Draining.Add(force)).Suffix("; then it is drained by force (quorate.dev/drain-force-after)")
		}
		all = append(all, c)
	}
	return all
}

func (d Drain) why() condition.Condition {
	switch {
	case d.Node.Name == "":
		return condition.Of(condition.DrainsUnseen, "why", d.Unseen)
	case d.Unseen != "":
		return condition.Of(condition.DrainUnseen, "node", d.Node.Name, "why", d.Unseen)
	case len(d.Obstacles) == 0 && d.Node.SetAside:
		return condition.Of(condition.DrainPostponed, "node", d.Node.Name)
	case len(d.Obstacles) == 0:
		return condition.Of(condition.DrainEnding, "node", d.Node.Name)
	}
	o := d.Obstacles[0]
	how := "let its owner run more pods, or allow one to be unavailable"
	if o.Budget == "" {
		how = "let its owner move or delete the pod"
	}
	if !o.Never {
		how += "; it goes on by itself when they are healthy"
	}
	blocked := condition.Of(condition.DrainBlocked, "node", d.Node.Name, "by", o, "how", how)
	return blocked.By(cmp.Or(condition.Actor(strings.Join(d.Owners, ", ")), blocked.Who))
}

// checkDrains only warns: a drain is no fault of the cluster, and the check of Kubernetes reports an API that does not answer.
func checkDrains(f Facts) []Finding {
	var found []Finding
	for _, d := range f.Drains {
		found = append(found, warning(d.Node.Name, d.why().Cause(), "").of(d.why()))
	}
	if len(found) == 0 {
		return ok("no node is known to be draining")
	}
	return found
}
