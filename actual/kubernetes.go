package actual

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
)

// KubernetesAPI is what an [Observer] reads of a cluster's API. [kubeclient.Cluster] implements it, and documents the methods.
type KubernetesAPI interface {
	NodeLister
	Node(ctx context.Context, name string) (kube.Node, error)
	Readiness(ctx context.Context, node string) kube.Readiness
	Pods(ctx context.Context, namespace string) ([]kube.Pod, error)
	CriticalWorkloads(ctx context.Context, namespace string) ([]kube.Workload, error)
	Replicas(ctx context.Context) (wanted, ready map[string]int, _ error)
	ReplicaSetSize(ctx context.Context, id string) (int, error)
	LocalServices(ctx context.Context) ([]kube.Service, error)
	InstalledAddons(ctx context.Context) (map[string]string, time.Time, error)
}

// A NodeLister lists the Kubernetes nodes by EC2 instance ID.
type NodeLister interface {
	Nodes(ctx context.Context) (map[string]kube.Node, error)
}

// Nodes are the Kubernetes nodes, or why they are unknown.
type Nodes struct {
	// HasAccess is false without credentials for the API.
	HasAccess  bool
	ByInstance map[string]kube.Node
	Err        error
	// ListedAt is when the list arrived, by the local clock. It is zero if none did.
	ListedAt time.Time
}

// AreKnown reports whether the API has listed the nodes.
func (n Nodes) AreKnown() bool { return n.HasAccess && n.Err == nil }

// nodesMaxAge is how often a kubelet renews its lease. A younger list would say nothing new about a node that has failed.
const nodesMaxAge = 10 * time.Second

// ReuseOrList returns the nodes if they have just been listed, and otherwise lists them.
func (n Nodes) ReuseOrList(ctx context.Context, api NodeLister) Nodes {
	if api != nil && time.Since(n.ListedAt) <= nodesMaxAge {
		return n
	}
	return ListNodes(ctx, api)
}

// Kubernetes is what the cluster's API has reported.
type Kubernetes struct {
	Nodes Nodes
	Pods  []kube.Pod
	// OnlySystemPods is set if Pods may have only the namespaces that health is assessed from.
	OnlySystemPods bool
	// Namespaces are those whose pods were listed. It is nil for all.
	Namespaces []string
	// Replicas has the number of pods that each Deployment and StatefulSet wants, and ReadyReplicas how many its controller counts as ready.
	// Replicas also has each watched ReplicaSet of another controller that may lack pods.
	Replicas, ReadyReplicas map[string]int
	// Err is why Nodes, Pods or Replicas are unknown. Nothing else is read then.
	Err error

	// Workloads are the controllers of the system-critical pods.
	Workloads    []kube.Workload
	WorkloadsErr error

	// LocalServices are the Services with externalTrafficPolicy: Local.
	LocalServices    []kube.Service
	LocalServicesErr error

	// Addons has the manifest hashes of the addons that kops has installed, by name. None was updated after AddonsUpdatedAt.
	Addons          map[string]string
	AddonsUpdatedAt time.Time
	AddonsErr       error
}

// HasPodsOf reports whether the observation has all pods of a workload, and knows how many it wants.
func (k Kubernetes) HasPodsOf(workload string) bool {
	isListed := k.Namespaces == nil || slices.Contains(k.Namespaces, kube.NamespaceOf(workload))
	return k.Err == nil && k.Replicas != nil && isListed
}

// IsAtLeast reports whether the controller of a workload says that it has this many ready pods, or all that it wants.
func (k Kubernetes) IsAtLeast(workload string, pods int) bool {
	wanted, isKnown := k.Replicas[workload]
	return isKnown && pods != AlwaysListPods && k.ReadyReplicas[workload] >= min(pods, wanted)
}

// ListNodes lists the nodes. api is nil without credentials.
func ListNodes(ctx context.Context, api NodeLister) Nodes {
	if api == nil {
		return Nodes{}
	}

	nodes, err := api.Nodes(ctx)
	if err != nil {
		return Nodes{HasAccess: true, Err: err}
	}
	return Nodes{HasAccess: true, ByInstance: nodes, ListedAt: time.Now()}
}

// rereadNodes reads the nodes of a few instances by the names that they have in [Observer.Nodes]. If one has none, only a list can
// show whether it has joined since.
func (o Observer) rereadNodes(ctx context.Context, instances []string) Nodes {
	hasNoName := func(id string) bool { return o.Nodes.ByInstance[id].Name == "" }
	if o.Kubernetes == nil || len(instances) == 0 || slices.ContainsFunc(instances, hasNoName) {
		return ListNodes(ctx, o.Kubernetes)
	}

	nodes := Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}
	for _, id := range instances {
		node, err := o.Kubernetes.Node(ctx, o.Nodes.ByInstance[id].Name)
		if err != nil {
			return Nodes{HasAccess: true, Err: err}
		}
		if node.Instance == id {
			nodes.ByInstance[id] = node
		}
	}
	return nodes
}

// readWorkloads reads the pods, and whatever else the request asks of Kubernetes. Failures are part of the result.
func (o Observer) readWorkloads(ctx context.Context, nodes Nodes, req Request) (seen Kubernetes) {
	defer condition.Recover(&seen.Err)

	seen = Kubernetes{Nodes: nodes, Err: nodes.Err}
	if !nodes.AreKnown() {
		return seen
	}

	// The controllers come first, because they say whose pods are worth listing.
	if (req.Rollout && req.AllPods) || len(req.Watched.Workloads) > 0 {
		if seen.Replicas, seen.ReadyReplicas, seen.Err = o.Kubernetes.Replicas(ctx); seen.Err != nil {
			return seen
		}
	}

	seen.OnlySystemPods = !req.AllPods
	seen.Namespaces = req.listPodNamespaces(seen)
	seen.Pods, seen.Err = listIn(ctx, seen.Namespaces, o.Kubernetes.Pods)
	if seen.Err != nil {
		return seen
	}

	// Argo Rollouts deploys by scaling one ReplicaSet down and another up. A list would also return ten old ones for each Deployment.
	for _, id := range req.listShortReplicaSets(seen.Pods) {
		if seen.Replicas[id], seen.Err = o.Kubernetes.ReplicaSetSize(ctx, id); seen.Err != nil {
			return seen
		}
	}

	seen.Workloads, seen.WorkloadsErr = listIn(ctx, req.Namespaces, o.Kubernetes.CriticalWorkloads)
	if req.Watched.LocalServices {
		seen.LocalServices, seen.LocalServicesErr = o.Kubernetes.LocalServices(ctx)
	}
	if req.Addons {
		seen.Addons, seen.AddonsUpdatedAt, seen.AddonsErr = o.Kubernetes.InstalledAddons(ctx)
	}
	return seen
}

// listPodNamespaces returns the namespaces whose pods are read, or nil for all.
func (req Request) listPodNamespaces(seen Kubernetes) []string {
	if req.AllPods || len(req.Namespaces) == 0 {
		return nil
	}

	namespaces := slices.Clone(req.Namespaces)
	for workload, pods := range req.Watched.Workloads {
		if !seen.IsAtLeast(workload, pods) {
			namespaces = append(namespaces, kube.NamespaceOf(workload))
		}
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

// listShortReplicaSets returns the watched ReplicaSets that may have fewer ready pods than the watch expects.
func (req Request) listShortReplicaSets(pods []kube.Pod) (ids []string) {
	ready := map[string]int{}
	for _, pod := range pods {
		if pod.Ready {
			ready[pod.Workload]++
		}
	}

	for id, expected := range req.Watched.Workloads {
		if kube.IsKind(id, kube.KindReplicaSet) && (expected == AlwaysListPods || ready[id] < expected) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// listIn lists objects in the given namespaces, or in all if there are none.
func listIn[T any](ctx context.Context, namespaces []string, list func(context.Context, string) ([]T, error)) ([]T, error) {
	if len(namespaces) == 0 {
		return list(ctx, "")
	}

	var all []T
	for _, namespace := range namespaces {
		listed, err := list(ctx, namespace)
		if err != nil {
			return nil, fmt.Errorf("namespace %s: %w", namespace, err)
		}
		all = append(all, listed...)
	}
	return all, nil
}

// CriticalNamespaces returns kube-system and the namespaces that have or want system-critical pods.
func (k Kubernetes) CriticalNamespaces() []string {
	namespaces := map[string]bool{"kube-system": true}
	for _, workload := range k.Workloads {
		namespaces[workload.Namespace] = true
	}
	for _, pod := range k.Pods {
		if pod.Critical {
			namespaces[pod.Namespace()] = true
		}
	}
	return slices.Sorted(maps.Keys(namespaces))
}
