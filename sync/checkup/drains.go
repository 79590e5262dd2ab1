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

// A Drain is a node that is being drained, or whose drain was blocked and is retried after the other nodes. If the nodes could
// not be listed, there is one Drain with only ReadError set.
type Drain struct {
	Node  kube.Node
	Group topology.Ref
	// Blockers are what blocks the eviction of the node's pods.
	Blockers []kube.DrainBlocker
	// Owners are the owners of the first blocker's pods, as KIND/NAME.
	Owners []string
	// ReadError is the error that kept the nodes or the blockers from being read.
	ReadError string
}

// gatherDrains returns the drains in progress, sorted by node name. It returns nil without access to Kubernetes.
func (s Sources) gatherDrains(ctx context.Context, planned reconcile.Planned) []Drain {
	if s.Kubernetes == nil || len(topology.ControlPlaneGroups(planned.State.Topology)) == 0 {
		return nil
	}
	nodes, err := s.Kubernetes.Nodes(ctx)
	if err != nil {
		return []Drain{{ReadError: printable.WithoutDialErrors(err.Error())}}
	}
	var all []Drain
	for _, m := range planned.State.Instances {
		node := nodes[m.ID]
		if node.Draining.IsZero() && !node.DrainPostponed {
			continue
		}
		group := cmp.Or(m.Group, m.Detached)
		all = append(all, inspectDrain(ctx, s.Kubernetes, node, group, planned.Cluster.Rolling[group]))
	}
	slices.SortFunc(all, func(a, b Drain) int { return cmp.Compare(a.Node.Name, b.Node.Name) })
	return all
}

// inspectDrain finds what blocks the drain of a node, without evicting any pod.
func inspectDrain(ctx context.Context, kubernetes KubernetesAPI, node kube.Node, group topology.Ref, settings topology.RollingUpdate) Drain {
	d := Drain{Node: node, Group: group}
	found, err := kubernetes.DryRunDrain(ctx, []kube.NodeGroup{{Nodes: []kube.Node{node}, Settings: settings}})
	d.Blockers = slices.Concat(found...)
	if len(d.Blockers) > 0 {
		d.Owners, err = kubernetes.Owners(ctx, d.Blockers[0].Pods)
	}
	if err != nil {
		d.ReadError = err.Error()
	}
	return d
}

// listDrainWaits returns a condition for each drain that is blocked or not finished yet.
func (f Facts) listDrainWaits() []condition.Condition {
	var all []condition.Condition
	for _, d := range f.Drains {
		if d.Node.Name == "" && !slices.ContainsFunc(f.ControlPlane.Value.Status.Nodes, controlplane.Node.Ready) {
			continue // Kubernetes cannot answer, and the control plane is reported already
		}
		c := d.waitReason().WithSince(d.Node.Draining)
		if d.Node.DrainPostponed && len(d.Blockers) > 0 {
			c = c.Suffix("; the other nodes come first")
		}
		if force := f.Cluster.Rolling[d.Group].ForceAfter; force > 0 && !d.Node.Draining.IsZero() {
			c = c.WithPeriod(d.Node.Draining, d.Node.Draining.Add(force)).Suffix("; then it is drained by force (quorate.dev/drain-force-after)")
		}
		all = append(all, c)
	}
	return all
}

// waitReason returns the condition that says what the drain is waiting for, and who can unblock it.
func (d Drain) waitReason() condition.Condition {
	switch {
	case d.Node.Name == "":
		return condition.Of(condition.DrainNotObserved, "drain", "the drains", "why", d.ReadError)
	case d.ReadError != "":
		return condition.Of(condition.DrainNotObserved, "drain", "the drain of node "+d.Node.Name, "why", d.ReadError)
	case len(d.Blockers) == 0 && d.Node.DrainPostponed:
		return condition.Of(condition.DrainPostponed, "what", "node "+d.Node.Name, "why", "pods could not be evicted")
	case len(d.Blockers) == 0:
		return condition.Of(condition.DrainEnding, "node", d.Node.Name)
	}
	obstacle := d.Blockers[0]
	remedy := "let its owner run more pods, or allow one to be unavailable"
	if obstacle.Budget == "" {
		remedy = "let its owner move or delete the pod"
	}
	if !obstacle.Permanent {
		remedy += "; it goes on by itself when they are healthy"
	}
	blocked := condition.Of(condition.DrainBlocked, "node", d.Node.Name, "by", obstacle, "how", remedy)
	return blocked.WithActor(cmp.Or(condition.Actor(strings.Join(d.Owners, ", ")), blocked.Who))
}

// checkDrains returns a warning for each drain. It never fails: a drain is not a fault, and checkKubernetes reports an API
// that does not answer.
func checkDrains(f Facts) []Finding {
	var found []Finding
	for _, d := range f.Drains {
		found = append(found, warningFinding(d.Node.Name, d.waitReason().Cause(), "").withCondition(d.waitReason()))
	}
	if len(found) == 0 {
		return okFindings("no node is known to be draining")
	}
	return found
}
