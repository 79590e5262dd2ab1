// Package kopsnode answers one question: what runs on a simulated instance?
//
// It boots as on AWS: from the user data and the state store that kops wrote, and from nothing else. Where a real node
// waits for ever, this one does, too: for a file with another hash than the user data says, a key that has left its
// keyset, or a volume that another instance has. On a control-plane node run etcd members as etcd-manager runs them
// (package etcdmanager), a small part of an API server, a kops-controller that lets workers in, and kops's channels.
// Pods are only objects: no container runs, and [Faults] decides which of them crash.
//
// Start with [Nodes.Boot], which is an [awssim.Boot], then read node.go. The package knows kops's formats, and nothing
// of the product.
package kopsnode
