package kopsnode

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
)

// cluster is what its nodes have in common: the objects of Kubernetes that are about them. A real API server
// keeps them in etcd.
type cluster struct {
	mu      sync.Mutex
	nodes   map[string]*node        // by name, which is the instance's id
	objects map[string]*corev1.Node // what clients may have changed

	workloads map[string]corev1.Pod // by NAMESPACE/NAME
	budgets   []policyv1.PodDisruptionBudget
}

func (all *Nodes) cluster(name string) *cluster {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.clusters[name]
	if c == nil {
		c = &cluster{nodes: map[string]*node{}, objects: map[string]*corev1.Node{}, workloads: map[string]corev1.Pod{}}
		all.clusters[name] = c
	}
	return c
}

// register is a kubelet's first word. One that comes again finds its object as it was.
func (c *cluster) register(n *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := n.host.InstanceID
	c.nodes[name] = n
	if c.objects[name] == nil {
		c.objects[name] = n.object()
	}
}

// all are the nodes whose instances exist, by name: the cloud's controller takes the others away.
func (c *cluster) all(exists map[string]bool) []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.nodes {
		if !exists[name] {
			delete(c.nodes, name)
			delete(c.objects, name)
		}
	}
	var list []*node
	for _, name := range slices.Sorted(maps.Keys(c.nodes)) {
		list = append(list, c.nodes[name])
	}
	return list
}

// controllers are the nodes on which kops-controller answers.
func (c *cluster) controllers() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []*node
	for _, name := range slices.Sorted(maps.Keys(c.nodes)) {
		if n := c.nodes[name]; n.serving() {
			list = append(list, n)
		}
	}
	return list
}

// LookupHost is what a cluster's DNS controller makes of the names of its API, where no load balancer has them: the
// nodes that serve it. Nobody writes that into the hosted zone here.
func (all *Nodes) LookupHost(name string) []netip.Addr {
	var addresses []netip.Addr
	for _, prefix := range []string{"api.", "api.internal."} {
		all.mu.Lock()
		c := all.clusters[strings.TrimPrefix(name, prefix)]
		all.mu.Unlock()
		if c == nil || !strings.HasPrefix(name, prefix) {
			continue
		}
		for _, n := range c.controllers() {
			addresses = append(addresses, n.host.PrivateIP)
		}
	}
	return addresses
}
