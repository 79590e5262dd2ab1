package kopsnode

import (
	"net/netip"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/sim/kubesim"
)

// cluster is the Kubernetes of one cluster, and the nodes that have booted into it.
type cluster struct {
	kubernetes *kubesim.Cluster

	mu    sync.Mutex
	nodes map[string]*node // by instance ID
}

func (all *Nodes) cluster(name string) *cluster {
	all.mu.Lock()
	defer all.mu.Unlock()

	c := all.clusters[name]
	if c == nil {
		c = &cluster{
			kubernetes: kubesim.New(kubesim.Config{RealDuration: all.config.RealDuration}),
			nodes:      map[string]*node{},
		}
		c.kubernetes.SetFaults(all.faults)
		all.clusters[name] = c
	}
	return c
}

// SetFaults replaces the faults of all clusters, including later ones. They take effect with the next API request.
func (all *Nodes) SetFaults(faults kubesim.Faults) {
	all.mu.Lock()
	defer all.mu.Unlock()

	all.faults = faults
	for _, c := range all.clusters {
		c.kubernetes.SetFaults(faults)
	}
}

// add starts the kubelet of a node that nodeup has configured. It does not create the Node object.
func (c *cluster) add(n *node) {
	n.kubernetes = c.kubernetes.AddNode(kubesim.Machine{
		Host:        n.host,
		Config:      n.nodeup.NodeConfig,
		Store:       n.boot.Store,
		KubeletUp:   func() bool { return n.ctx.Err() == nil },
		APIServerUp: n.isServing,
	})

	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[n.host.InstanceID] = n
}

// locatePod returns the node of a pod, or nil.
func (c *cluster) locatePod(namespace, name string) *node {
	pods := c.kubernetes.Pods(namespace)
	i := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Name == name })
	if i < 0 {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[pods[i].Spec.NodeName]
}

// servingNodes returns the nodes on which the API server and kops-controller are up.
func (c *cluster) servingNodes() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Each worker calls this while it boots, so only the few that serve are sorted.
	var list []*node
	for _, n := range c.nodes {
		if n.isServing() {
			list = append(list, n)
		}
	}
	slices.SortFunc(list, func(a, b *node) int { return strings.Compare(a.host.InstanceID, b.host.InstanceID) })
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
