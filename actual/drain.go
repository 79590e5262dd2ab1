package actual

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A DrainInspector finds what blocks a drain, without evicting any pod. [kubeclient.Cluster] implements it.
type DrainInspector interface {
	DryRunDrain(ctx context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error)
	Owners(ctx context.Context, pods []string) ([]string, error)
}

// A Drain is a node that is being drained, or whose drain was blocked and is retried after the other nodes.
type Drain struct {
	Node kube.Node
	// ForceAfter is quorate.dev/drain-force-after of its group.
	ForceAfter time.Duration
	// Blockers are what blocks the eviction of the node's pods. Owners are those of the first blocker's pods, as KIND/NAME.
	Blockers []kube.DrainBlocker
	Owners   []string
	// Err is why the blockers are unknown.
	Err error
}

// ReadDrains returns the drains of the observed nodes, in the order of their instances.
func ReadDrains(ctx context.Context, api DrainInspector, seen Observation, rolling map[topology.Ref]topology.RollingUpdate) []Drain {
	var drains []Drain
	for _, instance := range seen.Instances {
		node := seen.Kubernetes.Nodes.ByInstance[instance.ID]
		if !instance.IsGone() && (!node.Draining.IsZero() || node.DrainPostponed) {
			drains = append(drains, readDrain(ctx, api, node, rolling[instance.Owner()]))
		}
	}
	return drains
}

// readDrain finds what blocks the drain of one node. A failure to do so is part of the result.
func readDrain(ctx context.Context, api DrainInspector, node kube.Node, settings topology.RollingUpdate) Drain {
	drain := Drain{Node: node, ForceAfter: settings.ForceAfter}

	blockers, err := api.DryRunDrain(ctx, []kube.NodeGroup{{Nodes: []kube.Node{node}, Settings: settings}})
	if err != nil {
		drain.Err = err
		return drain
	}

	drain.Blockers = slices.Concat(blockers...)
	if len(drain.Blockers) > 0 {
		drain.Owners, drain.Err = api.Owners(ctx, drain.Blockers[0].Pods)
	}
	return drain
}

// Describe says what the drain waits for, since when, and who can unblock it.
func (d Drain) Describe() condition.Condition {
	wait := d.waitReason().WithSince(d.Node.Draining)
	if d.Node.DrainPostponed && len(d.Blockers) > 0 {
		wait = wait.Suffix("; the other nodes come first")
	}
	if d.ForceAfter > 0 && !d.Node.Draining.IsZero() {
		wait = wait.WithPeriod(d.Node.Draining, d.Node.Draining.Add(d.ForceAfter)).
			Suffix("; then it is drained by force (quorate.dev/drain-force-after)")
	}
	return wait
}

func (d Drain) waitReason() condition.Condition {
	switch {
	case d.Err != nil:
		return condition.Of(condition.DrainNotObserved, "drain", "the drain of node "+d.Node.Name, "why", d.Err)
	case len(d.Blockers) == 0 && d.Node.DrainPostponed:
		return condition.Of(condition.DrainPostponed, "what", "node "+d.Node.Name, "why", "pods could not be evicted")
	case len(d.Blockers) == 0:
		return condition.Of(condition.DrainEnding, "node", d.Node.Name)
	}

	blocker := d.Blockers[0]
	remedy := "let its owner run more pods, or allow one to be unavailable"
	if blocker.Budget == "" {
		remedy = "let its owner move or delete the pod"
	}
	if !blocker.Permanent {
		remedy += "; the drain continues by itself once the pods are healthy"
	}

	blocked := condition.Of(condition.DrainBlocked, "node", d.Node.Name, "by", blocker, "how", remedy)
	if owners := strings.Join(d.Owners, ", "); owners != "" {
		blocked = blocked.WithActor(condition.Actor(owners))
	}
	return blocked
}
