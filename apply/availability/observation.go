package availability

import (
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// An Observation is what the gate decides from.
type Observation struct {
	// Groups has the Auto Scaling groups and the node pools that exist, or that the manifests add.
	Groups map[topology.Ref]Group
	// Workers has the instances that are not terminating, by ID.
	Workers map[string]Worker
	// Balancers leaves out those in quorate.dev/ignore-health.
	Balancers []Balancer
	// Emptying and LosingBalancers are those of [input.Target].
	Emptying        confirm.Request
	LosingBalancers map[string][]string
}

// A Group is an Auto Scaling group or a node pool.
type Group struct {
	Role topology.Role
	// Size is how many nodes it has without a surge. Wanted is how many it is to have, which is zero if it is being deleted.
	Size, Wanted   int
	MaxUnavailable int
	// IsDeleted is set for a node pool that the plan deletes. Any other may launch nodes, however few it wants now.
	IsDeleted bool
	// Zones are those that Auto Scaling keeps balanced. It is empty for a node pool, and while AZRebalance is suspended.
	Zones []string
	// Balancers are those that the manifests attach to it.
	Balancers []topology.Ref
	// Detaches has the names of the references of those that the plan detaches from it.
	Detaches []string
}

// A Worker is an instance with its node.
type Worker struct {
	Group topology.Ref
	Zone  string
	// Ready is set for a Ready node. For a bastion, and without access to Kubernetes, it is enough that the instance is in service.
	Ready bool
	// Cordoned is set if another client has cordoned the node, or is removing it. Draining is set if Quorate has cordoned it.
	Cordoned, Draining bool
	// Detached is set if it has left its Auto Scaling group. Protected is set if Auto Scaling cannot choose it for termination.
	Detached, Protected bool
	// IsOld is set if the plan or a rollback replaces or removes it.
	IsOld bool
}

// IsAvailable reports whether the worker can take pods.
func (w Worker) IsAvailable() bool { return w.Ready && !w.Cordoned && !w.Draining }

// A Balancer is a load balancer with the pods that decide which of its targets are healthy.
type Balancer struct {
	actual.Balancer
	// Pods is how many such pods are wanted. It is zero if every node can be healthy, whatever runs on it.
	Pods int
	// MaxTargets is how many healthy targets those pods can make. If its targets are nodes, that is less while some pods share one.
	MaxTargets int
	// Hosts has the IDs of the instances that run a ready one of those pods.
	Hosts map[string]bool
}

// FollowsPods reports whether a node is healthy in it only while the node runs one of certain pods.
func (b Balancer) FollowsPods() bool { return b.Pods > 0 }

// IgnoreAs returns the name of a load balancer in quorate.dev/ignore-health.
func IgnoreAs(balancer actual.Balancer) string { return "load-balancer/" + balancer.Name() }

// Observe extracts the gate's observation from that of a reconcile.
func Observe(in input.Cluster) Observation {
	now := Observation{
		Groups:          map[topology.Ref]Group{},
		Workers:         map[string]Worker{},
		Emptying:        in.Emptying,
		LosingBalancers: in.LosingBalancers,
	}
	for _, instance := range in.Instances {
		if !instance.IsGone() && !instance.IsInWarmPool() {
			now.Workers[instance.ID] = observeWorker(in, instance)
		}
	}

	for _, have := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := have.Ref()

		// An autoscaler lowers the desired capacity after a failed launch. The group needs that node all the same.
		group := Group{Role: have.Role, Size: max(in.SizeOf(ref), in.Limits.Groups[ref].Capacity)}
		_, group.MaxUnavailable = in.Rolling[ref].SurgeAndUnavailable(group.Size)
		if !slices.Contains(have.SuspendedProcesses, "AZRebalance") {
			group.Zones = have.Zones
		}
		now.Groups[ref] = group
	}

	for _, want := range topology.Of[topology.AutoScalingGroup](in.Want) {
		group := now.Groups[want.Ref()]
		group.Role = want.Role
		group.Wanted = min(max(group.Size, in.MinSize(want)), want.Max)
		group.Balancers = want.Balancers()
		group.Detaches = in.Plan.Change(want.Ref()).ListDetachments()
		now.Groups[want.Ref()] = group
	}

	for _, pool := range topology.NodePoolsIn(in.Rolling) {
		now.Groups[pool] = observePool(in, pool)
	}

	var ignored []string
	for _, settings := range in.Rolling {
		ignored = append(ignored, settings.IgnoreHealth...)
	}
	for _, balancer := range in.Balancers {
		switch {
		case slices.Contains(ignored, IgnoreAs(balancer)):
			continue
		case balancer.TargetsPods:
			now.Balancers = append(now.Balancers, observePodTargets(in.Kubernetes, balancer, in.Limits.Owed[balancer.Ref]))
		default:
			now.Balancers = append(now.Balancers, observeBalancer(in.Kubernetes, balancer))
		}
	}
	return now
}

func observeWorker(in input.Cluster, instance topology.Instance) Worker {
	worker := Worker{
		Group:     instance.Owner(),
		Zone:      instance.Zone,
		Detached:  !instance.Detached.IsZero(),
		Protected: instance.Protected || !instance.InService(),
		IsOld:     in.Dispositions[instance.ID].IsOld() || (in.IsRolledBack(instance.Owner()) && in.IsFromAttempt(instance)),
	}
	worker.Ready = instance.InService() || (worker.Detached && instance.State == "running")

	nodes := in.Kubernetes.Nodes.ByInstance
	if len(nodes) > 0 && instance.Role != topology.Bastion {
		node := nodes[instance.ID]
		worker.Ready = worker.Ready && node.Ready
		worker.Cordoned = node.IsCordonedByOthers() || node.Deleting
		worker.Draining = !node.Draining.IsZero()
	}
	return worker
}

// observePool describes one of Karpenter's groups. Unless it is static, it has no size to return to. Its Ready nodes then count as its
// size, so that those which Karpenter adds and consolidates use up none of maxUnavailable.
func observePool(in input.Cluster, ref topology.Ref) Group {
	change := in.Plan.Change(ref)
	pool, _ := change.Have.(topology.NodePool)

	ready := 0
	for _, instance := range topology.ActiveInstances(ref, in.Instances) {
		node := in.Kubernetes.Nodes.ByInstance[instance.ID]
		isConsolidated := node.Deleting && !diff.ContainsInstance(change.Old, instance)
		if observeWorker(in, instance).Ready && !isConsolidated {
			ready++
		}
	}

	group := Group{Role: topology.Worker, Size: max(ready, pool.Replicas), IsDeleted: change.Effect == diff.Delete}
	group.Wanted = max(0, group.Size-len(change.Surplus()))

	settings := in.Rolling[ref]
	settings.MaxSurge = topology.Count{}
	_, group.MaxUnavailable = settings.SurgeAndUnavailable(group.Size)
	return group
}

// observeBalancer finds the pods that a load balancer reaches only on their own nodes.
func observeBalancer(seen actual.Kubernetes, balancer actual.Balancer) Balancer {
	pods := map[string]int{} // by workload
	nodes := map[string]bool{}
	ready := 0
	for _, pod := range seen.ListLocalPods(balancer) {
		pods[pod.Workload]++
		if pod.Ready {
			ready++
			nodes[pod.Node] = true
		}
	}

	observed := Balancer{Balancer: balancer, Pods: countWantedPods(seen, pods)}
	observed.MaxTargets = min(observed.Pods, len(nodes)+max(0, observed.Pods-ready))

	if len(nodes) > 0 {
		observed.Hosts = map[string]bool{}
		for id, node := range seen.Nodes.ByInstance {
			observed.Hosts[id] = nodes[node.Name]
		}
	}
	return observed
}

// countWantedPods returns how many pods some workloads want, given how many each has. The replicas also count a pod that is yet to be
// created again, and leave out one that is terminating.
func countWantedPods(seen actual.Kubernetes, pods map[string]int) (wanted int) {
	for workload, count := range pods {
		if replicas, isKnown := seen.Replicas[workload]; isKnown {
			count = replicas
		}
		wanted += count
	}
	return wanted
}

// observePodTargets finds the pods of a load balancer with ip targets. A pod that has just moved is none of its targets yet, so they are
// found by their workloads. If those are DaemonSets, every node can be healthy.
func observePodTargets(seen actual.Kubernetes, balancer actual.Balancer, owed input.Owed) Balancer {
	balancer.Workloads = lists.Union(balancer.Workloads, owed.Workloads)
	observed := Balancer{Balancer: balancer, Hosts: map[string]bool{}}

	// While the workloads are unknown, nothing shows that fewer pods are wanted.
	if len(balancer.Workloads) == 0 || seen.Replicas == nil {
		for id := range balancer.Targets {
			observed.Hosts[id] = true
			observed.Pods += max(1, balancer.CountHealthy(id))
		}
		observed.Pods = max(observed.Pods, owed.Targets)
		observed.MaxTargets = observed.Pods
		return observed
	}

	pods := map[string]int{} // by workload
	for _, workload := range balancer.Workloads {
		pods[workload] = 0
	}

	nodes := map[string]bool{}
	runsOnEachNode := false
	for _, pod := range seen.Pods {
		switch _, isTarget := pods[pod.Workload]; {
		case isTarget && pod.PerNode:
			runsOnEachNode = true
		case isTarget:
			pods[pod.Workload]++
			nodes[pod.Node] = nodes[pod.Node] || pod.Ready
		}
	}
	for id, node := range seen.Nodes.ByInstance {
		observed.Hosts[id] = nodes[node.Name]
	}

	observed.MaxTargets = countWantedPods(seen, pods)
	if observed.MaxTargets > 0 || !runsOnEachNode {
		observed.Pods = max(1, observed.MaxTargets) // a workload that is scaled to zero is owed nothing
	}
	return observed
}
