package planning

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// Kubernetes is the part of a cluster's Kubernetes API that planning uses. [kubeclient.Cluster] implements it.
type Kubernetes interface {
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	Pods(ctx context.Context, namespace string) ([]kube.Pod, error)
	ZonalClaims(ctx context.Context) (map[string]bool, error)
	DryRunDrain(ctx context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error)
	DriftedInstances(ctx context.Context) (map[string]bool, error)
	InstalledAddons(ctx context.Context) (map[string]string, time.Time, error)
}

// nodeList holds the Kubernetes nodes by instance ID, or the error from listing them.
type nodeList struct {
	actual.Nodes
	// drifted has the IDs of the instances that Karpenter means to replace, and driftErr says why they are unknown.
	drifted  map[string]bool
	driftErr error
}

// listNodes lists the cluster's nodes, once per plan. It skips the request if api is nil, if the cluster has no instances, or if it
// is being deleted or stopped.
func listNodes(ctx context.Context, api Kubernetes, cluster desired.Cluster, instances []topology.Instance) nodeList {
	isShuttingDown := cluster.Policy.Deletion || cluster.Policy.Stopped
	if api == nil || len(instances) == 0 || isShuttingDown {
		return nodeList{}
	}

	nodes := nodeList{Nodes: actual.ListNodes(ctx, api)}

	hasKarpenter := slices.ContainsFunc(instances, func(instance topology.Instance) bool { return !instance.Pool.IsZero() })
	if nodes.Err == nil && hasKarpenter {
		nodes.drifted, nodes.driftErr = api.DriftedInstances(ctx)
	}
	return nodes
}

// markedForUpdate returns, by instance ID, whether the node has the annotation kops.k8s.io/needs-update.
func (n nodeList) markedForUpdate() map[string]bool {
	marked := map[string]bool{}
	for instance, node := range n.ByInstance {
		marked[instance] = node.NeedsUpdate
	}
	return marked
}

// findUnjoined returns [diff.Policy.Unjoined].
func (n nodeList) findUnjoined(instances []topology.Instance) map[string]bool {
	unjoined := map[string]bool{}
	for _, instance := range instances {
		if _, hasNode := n.ByInstance[instance.ID]; n.AreKnown() && !hasNode {
			unjoined[instance.ID] = true
		}
	}
	return unjoined
}

// How useful a node is. A group that shrinks gives up its least useful nodes first.
const (
	rankDraining = iota - 1 // a drain that has begun is finished
	rankUnusable            // also the rank of an instance without a node
	rankCordoned
	rankInService
	rankProtected
)

// rankUsefulness returns [diff.Policy.Usefulness].
func (n nodeList) rankUsefulness() map[string]int {
	ranks := map[string]int{}
	for instance, node := range n.ByInstance {
		switch {
		case !node.Draining.IsZero():
			ranks[instance] = rankDraining
		case !node.Ready, node.Deleting:
			ranks[instance] = rankUnusable
		case node.IsScaleDownDisabled():
			ranks[instance] = rankProtected
		case !node.Schedulable:
			ranks[instance] = rankCordoned
		default:
			ranks[instance] = rankInService
		}
	}
	return ranks
}

// fillVersions returns a copy of instances in which a missing Kubernetes version is taken from the instance's node.
func (n nodeList) fillVersions(instances []topology.Instance) []topology.Instance {
	instances = slices.Clone(instances)
	for i, instance := range instances {
		if instance.KubernetesVersion == "" {
			instances[i].KubernetesVersion = n.ByInstance[instance.ID].Version
		}
	}
	return instances
}

// replacedBy returns the nodes of the instances that a change terminates.
func (n nodeList) replacedBy(change diff.Change) []kube.Node {
	var replaced []kube.Node
	for _, instance := range change.Old {
		if node, known := n.ByInstance[instance.ID]; known {
			replaced = append(replaced, node)
		}
	}
	return replaced
}

// LiveFacts give the plan of a pull request access to the running cluster. They must come from the merged manifests of that
// cluster, so that a pull request cannot choose an address or a credential.
type LiveFacts struct {
	// OpenAPI connects to the cluster's Kubernetes API. Without credentials, it returns [ErrNoKubernetes].
	OpenAPI func(context.Context) (UpgradeAPI, error)
	// ControlPlane is the status that the last reconcile observed, or nil.
	ControlPlane *health.ControlPlane
}

// UseLiveFacts makes the planner use live instead of its own connections to Kubernetes and etcd.
func (p *Planner) UseLiveFacts(ctx context.Context, live LiveFacts) {
	p.OpenUpgradeAPI = live.OpenAPI
	p.Kubernetes = nil
	p.ControlPlane = nil

	if _, err := live.OpenAPI(ctx); !errors.Is(err, ErrNoKubernetes) {
		p.Kubernetes = lazyKubernetes(live.OpenAPI)
	}
	if seen := live.ControlPlane; seen != nil && seen.HasHealthyMember() {
		p.ControlPlane = func(context.Context, desired.Cluster, topology.Bindings, actual.Nodes) (health.ControlPlane, error) {
			return *seen, nil
		}
	}
}

// lazyKubernetes connects on each call, and returns a connection failure as that call's error. The plan then gets a warning
// instead of failing.
type lazyKubernetes func(context.Context) (UpgradeAPI, error)

func (open lazyKubernetes) Nodes(ctx context.Context) (map[string]kube.Node, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.Nodes(ctx)
}

func (open lazyKubernetes) DryRunDrain(ctx context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.DryRunDrain(ctx, groups)
}

func (open lazyKubernetes) DriftedInstances(ctx context.Context) (map[string]bool, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.DriftedInstances(ctx)
}

func (open lazyKubernetes) InstalledAddons(ctx context.Context) (map[string]string, time.Time, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, time.Time{}, err
	}
	return api.InstalledAddons(ctx)
}

func (open lazyKubernetes) Pods(ctx context.Context, namespace string) ([]kube.Pod, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.Pods(ctx, namespace)
}

func (open lazyKubernetes) ZonalClaims(ctx context.Context) (map[string]bool, error) {
	api, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return api.ZonalClaims(ctx)
}
