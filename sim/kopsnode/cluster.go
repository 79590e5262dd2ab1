package kopsnode

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
)

// cluster holds the Kubernetes objects that a real API server keeps in etcd. Statuses are not stored: they are computed for
// each request from the nodes, the clock and the faults. The caller must hold mu, except for register, tryRegister and
// servingNodes.
type cluster struct {
	region *Nodes

	mu      sync.Mutex
	nodes   map[string]*node        // by name, which is the instance's id
	objects map[string]*corev1.Node // by name; missing for a Node that was deleted
	serial  int                     // the last number used in a pod's name or UID

	// By NAMESPACE/NAME.
	pods        map[string]*storedPod
	deployments map[string]*appsv1.Deployment
	budgets     map[string]policyv1.PodDisruptionBudget

	addons  map[string]*installedAddon // by name
	channel []byte                     // the bootstrap channel that was last applied in full
}

func (all *Nodes) cluster(name string) *cluster {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.clusters[name]
	if c == nil {
		c = &cluster{
			region: all, nodes: map[string]*node{}, objects: map[string]*corev1.Node{}, pods: map[string]*storedPod{},
			deployments: map[string]*appsv1.Deployment{coreDNSKey: newCoreDNS()},
			budgets:     map[string]policyv1.PodDisruptionBudget{}, addons: map[string]*installedAddon{},
		}
		all.clusters[name] = c
	}
	return c
}

// register creates the Node of a kubelet that has started. After a reboot the object is kept.
func (c *cluster) register(n *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := n.host.InstanceID
	c.nodes[name] = n
	if c.objects[name] == nil {
		c.objects[name] = n.newNodeObject()
	}
}

// withCluster locks the cluster, runs its controllers, and calls f.
func (n *node) withCluster(f func(*cluster)) {
	c := n.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	exists := map[string]bool{}
	for _, i := range n.host.Instances() {
		exists[i.ID] = i.State != "terminated"
	}
	for name := range c.nodes {
		if !exists[name] { // as the cloud controller manager does
			delete(c.nodes, name)
			delete(c.objects, name)
		}
	}
	c.reconcilePods()
	f(c)
}

// registeredNodes returns the nodes that have a Node object, sorted by name.
func (c *cluster) registeredNodes() []*node {
	var list []*node
	for _, name := range slices.Sorted(maps.Keys(c.objects)) {
		list = append(list, c.nodes[name])
	}
	return list
}

// servingNodes returns the nodes on which the API server and kops-controller are up.
func (c *cluster) servingNodes() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []*node
	for _, name := range slices.Sorted(maps.Keys(c.nodes)) {
		if n := c.nodes[name]; n.isServing() {
			list = append(list, n)
		}
	}
	return list
}

// LookupHost resolves the API name of a cluster without a load balancer to the nodes that serve the API, as dns-controller
// would. The simulation does not write these records to the hosted zone.
func (all *Nodes) LookupHost(name string) []netip.Addr {
	var addresses []netip.Addr
	for _, prefix := range []string{"api.", "api.internal."} {
		all.mu.Lock()
		c := all.clusters[strings.TrimPrefix(name, prefix)]
		all.mu.Unlock()
		if c == nil || !strings.HasPrefix(name, prefix) {
			continue
		}
		for _, n := range c.servingNodes() {
			addresses = append(addresses, n.host.PrivateIP)
		}
	}
	return addresses
}
