// Package rollout chooses the next move in the replacement of a control-plane node.
//
// [Replacement.Next] is a pure function from the current facts to one [Move], or to a condition to wait for. The moves are, in
// order: take a snapshot, update the group's settings, tag the instance as leaving, deregister it from its load balancers, drain
// the node, transfer etcd leadership, check quorum again, and terminate the instance.
//
// The process may die after any move. The next process continues from what AWS and Kubernetes report. Whether etcd keeps its
// quorum without the node is an input here; apply/controlplane computes it.
package rollout
