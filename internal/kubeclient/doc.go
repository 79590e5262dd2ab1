// Package kubeclient reads nodes and pods from the Kubernetes API, and drains nodes.
//
// Start with [Cluster.Nodes], which returns the node of each instance and its status. [Cluster.Drain] takes one step in
// draining a node: it cordons the node, excludes it from load balancers, and evicts pods through the eviction API, which
// respects PodDisruptionBudgets. It never waits, and returns the pods that are left and why. All progress is stored in the node
// and its pods. [Cluster.DryRunDrain] finds the pods that would block a drain, before it starts.
//
// [PortForwarder] forwards ports that are reachable only from a control-plane instance itself, and [Cluster.Readiness] checks that
// instance's API server.
//
// Pods are selected for eviction as by kubectl drain. The package does not depend on AWS.
package kubeclient
