package health

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// An index sorts the instances and pods once, so that no check searches all of them for each group, workload or failure.
type index struct {
	// members is [Cluster.Members] by instance ID. workers are those outside the control plane.
	members map[string]topology.Instance
	workers []topology.Instance
	// owned has the members of each group or pool. active leaves out those that were detached to be replaced.
	owned, active map[topology.Ref][]topology.Instance
	// pods is keyed by NAMESPACE/KIND/NAME.
	pods map[string]podCounts
}

// podCounts counts the pods of one workload.
type podCounts struct {
	// wanted is 0 if the controller is unknown.
	wanted int
	// ready leaves out the pods of failed nodes, which stay ready for a while.
	ready int
	// live have neither ended nor are terminating. created are those of them that are newer than the previous report.
	live, created int
}

func buildIndex(observed evidence, previousAt time.Time) index {
	built := index{
		members: map[string]topology.Instance{},
		owned:   map[topology.Ref][]topology.Instance{},
		active:  map[topology.Ref][]topology.Instance{},
		pods:    countPods(observed, previousAt),
	}

	for _, instance := range observed.Members() {
		built.members[instance.ID] = instance
		if instance.Role != topology.ControlPlane {
			built.workers = append(built.workers, instance)
		}

		attachedTo := cmp.Or(instance.Group, instance.Pool)
		built.active[attachedTo] = append(built.active[attachedTo], instance)
		built.owned[instance.Owner()] = append(built.owned[instance.Owner()], instance)
	}
	return built
}

func countPods(observed evidence, previousAt time.Time) map[string]podCounts {
	isNodeReady := map[string]bool{}
	for _, node := range observed.Nodes {
		isNodeReady[node.Name] = node.Ready
	}

	all := map[string]podCounts{}
	for _, workload := range observed.Workloads {
		all[workload.ID()] = podCounts{wanted: workload.Replicas}
	}

	for _, pod := range observed.Pods {
		if !pod.Ready && pod.Problem == "" {
			continue
		}

		counts := all[pod.Workload]
		counts.live++
		if pod.Ready && isNodeReady[pod.Node] {
			counts.ready++
		}
		if pod.Created.After(previousAt) {
			counts.created++
		}
		all[pod.Workload] = counts
	}
	return all
}
