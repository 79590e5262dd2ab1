package rollout

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A Forecast says where pods can run once a plan has been applied. It knows labels, taints and zones, but not free resources.
type Forecast struct {
	// leaving has the workers that the plan removes, by node name.
	leaving map[string]leavingNode
	staying []kube.Node
	// launching are the worker groups that can get a new node.
	launching []topology.AutoScalingGroup
	// zones are those that keep or can get a worker.
	zones map[string]bool
}

type leavingNode struct {
	kube.Node
	zone  string
	group topology.AutoScalingGroup
}

// NewForecast returns the forecast for a plan. ok is false if the plan leaves pods the same choice of nodes, or if Karpenter may
// launch any node that they need.
func NewForecast(plan diff.Plan, want topology.Topology, state actual.State, nodes map[string]kube.Node) (forecast Forecast, ok bool) {
	forecast = Forecast{leaving: map[string]leavingNode{}, zones: map[string]bool{}}
	kept := map[topology.Ref]int{}
	for _, instance := range (health.Cluster{Instances: state.Instances}).Members() {
		if instance.NodePool != "" {
			return Forecast{}, false
		}
		node, hasJoined := nodes[instance.ID]
		if !hasJoined {
			continue
		}

		change := plan.Change(instance.Owner())
		switch {
		case instance.Role != topology.Worker:
			forecast.staying = append(forecast.staying, node)
		case diff.ContainsInstance(change.Old, instance):
			group, _ := change.Have.(topology.AutoScalingGroup)
			forecast.leaving[node.Name] = leavingNode{Node: node, zone: instance.Zone, group: group}
			ok = ok || changesPlacement(change, instance)
		default:
			forecast.staying = append(forecast.staying, node)
			forecast.zones[instance.Zone] = true
			kept[instance.Group]++
		}
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if group.Role == topology.Worker && kept[group.Ref()] < group.Max {
			forecast.launching = append(forecast.launching, group)
			for _, zone := range group.Zones {
				forecast.zones[zone] = true
			}
		}
	}
	return forecast, ok
}

// changesPlacement reports whether the instance may have no successor with the same zone, labels and taints.
func changesPlacement(change diff.Change, instance topology.Instance) bool {
	have, _ := change.Have.(topology.AutoScalingGroup)
	want, _ := change.Want.(topology.AutoScalingGroup)
	return len(change.Surplus()) > 0 || !slices.Contains(want.Zones, instance.Zone) || !maps.Equal(have.Tags, want.Tags)
}

// ListMisfits describes each workload with an evicted pod that is predicted to fit on no node.
func (f Forecast) ListMisfits(pods []kube.Pod) (warnings []string) {
	listed := map[string]bool{}
	for _, pod := range pods {
		from, mustMove := f.leaving[pod.Node]
		if !mustMove || !pod.Movable || listed[pod.Workload] {
			continue
		}
		if why := f.findRejection(pod, from); why != "" {
			listed[pod.Workload] = true
			warnings = append(warnings, "pod "+pod.Name+" of "+pod.Workload+" may fit on no node after this change: "+why)
		}
	}
	return warnings
}

// findRejection returns why no remaining or new node would accept the pod, or "" if one would.
func (f Forecast) findRejection(pod kube.Pod, from leavingNode) string {
	if pod.Placement.FitsAny(f.staying) {
		return ""
	}

	why := "no node that accepts it remains"
	for _, group := range f.launching {
		for _, zone := range group.Zones {
			successor := from.Successor(from.group, group, zone)
			why = pod.Placement.RejectionReason(successor)
			if why == "" {
				return ""
			}
		}
	}
	return why
}

// A StrandedClaim is the PersistentVolumeClaim of a pod in a zone that is left without workers.
type StrandedClaim struct{ Claim, Pod, Zone string }

func (s StrandedClaim) String() string { return s.Claim + " of pod " + s.Pod + " in " + s.Zone }

// ListStrandedClaims returns the claims that no node can mount afterwards if their volumes are bound to their zones.
func (f Forecast) ListStrandedClaims(pods []kube.Pod) (stranded []StrandedClaim) {
	for _, pod := range pods {
		if from, mustMove := f.leaving[pod.Node]; mustMove && !f.zones[from.zone] {
			for _, claim := range pod.Placement.Claims {
				stranded = append(stranded, StrandedClaim{Claim: claim, Pod: pod.Name, Zone: from.zone})
			}
		}
	}
	return stranded
}

// LostLabels says what a plan's changes in place do to the workloads that select node labels.
type LostLabels struct {
	// Warnings describe each workload with a pod whose node no longer matches its selector or affinity.
	Warnings []string
	// Stranded names those of them that run, and would be left with no node at all.
	Stranded []string
}

// FindLostLabels compares the pods with the labels that their nodes have once the plan is applied. nodes are by instance ID.
func FindLostLabels(plan diff.Plan, nodes map[string]kube.Node, pods []kube.Pod) (lost LostLabels) {
	before := map[string]kube.Node{} // by name
	for _, node := range nodes {
		before[node.Name] = node
	}
	after, unfinished := predictLabels(plan, nodes)
	remaining := slices.Collect(maps.Values(after))

	fits := map[string]bool{} // by workload
	for _, pod := range pods {
		losesNode := pod.Node != "" && pod.Placement.Selects(before[pod.Node]) && !pod.Placement.Selects(after[pod.Node])
		if !losesNode || pod.Terminating {
			continue
		}

		if _, isListed := fits[pod.Workload]; !isListed {
			fits[pod.Workload] = pod.Placement.FitsAny(remaining)
			lost.Warnings = append(lost.Warnings, describeLostLabel(pod, fits[pod.Workload]))
		}

		// A pod that an unfinished change has started must not hold up the revert of that change.
		isEstablished := pod.Ready && !hasStartedFor(pod, unfinished[pod.Node])
		if isEstablished && !fits[pod.Workload] && !slices.Contains(lost.Stranded, pod.Workload) {
			lost.Stranded = append(lost.Stranded, pod.Workload)
		}
	}
	return lost
}

// predictLabels returns the nodes with their planned labels, and the changes that they have now, both by the name of the node.
func predictLabels(plan diff.Plan, nodes map[string]kube.Node) (map[string]kube.Node, map[string]topology.Relabel) {
	after := map[string]kube.Node{}
	for _, node := range nodes {
		after[node.Name] = node
	}

	unfinished := map[string]topology.Relabel{}
	for _, change := range plan.Changes {
		for _, instance := range change.Relabeled {
			if node, hasJoined := nodes[instance.ID]; hasJoined {
				node.Labels = instance.Labels.Apply(node.Labels)
				after[node.Name] = node
				unfinished[node.Name] = instance.Relabel
			}
		}
	}
	return after, unfinished
}

func describeLostLabel(pod kube.Pod, fitsElsewhere bool) string {
	consequence := "its pods keep running, but no node would accept a successor"
	switch {
	case pod.PerNode:
		consequence = "Kubernetes deletes its pods from those nodes"
	case fitsElsewhere:
		consequence = "its pods keep running, and their successors go to other nodes"
	}
	return fmt.Sprintf("%s selects a label that goes away, as on node %s: %s", pod.Workload, pod.Node, consequence)
}
