// Package kube describes nodes, pods and workloads as plain values.
//
// Start with [Node] and [Pod]. Package kubeclient reads them from the Kubernetes API.
package kube
