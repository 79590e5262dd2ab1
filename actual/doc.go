// Package actual describes the current state of a cluster.
//
// A [State] has its AWS resources, which package discovery reads. [Observer.Observe] adds etcd and Kubernetes, and returns the
// [Observation] from which a reconcile decides. The observer reaches all three through interfaces, so this package imports no client.
package actual
