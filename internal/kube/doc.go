// Package kube answers: what does Kubernetes say of this instance, and may it be drained?
//
// Start with [Cluster.Nodes]: it tells which node each instance is, and how it is. [Cluster.Drain] takes one step in draining a node,
// and returns at once with the pods that still run there, and why. It cordons the node, takes it out of load balancers,
// and evicts through the eviction API, which keeps every PodDisruptionBudget. It never waits: how far a node is can be
// read from the node and its pods. [Cluster.Rehearse] finds the pods that could never be evicted, before anything
// starts.
//
// [Ports] leads to ports that only programs on a control-plane instance itself can reach, and [Cluster.Readiness] asks
// its API server.
//
// kubectl's drain library chooses and evicts the pods. The package knows nothing of AWS.
package kube
