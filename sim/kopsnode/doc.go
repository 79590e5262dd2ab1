// Package kopsnode simulates the software that runs on an instance of a kops cluster.
//
// A node boots as on AWS, only from the user data and the state store that kops wrote. It hangs where a real node would: if
// a file's hash differs from the one in the user data, if a key was removed from its keyset, or if a volume is attached to
// another instance. A control-plane node runs etcd members (package etcdmanager), an API server (package kubesim), a
// kops-controller that admits workers, and kops's channels.
//
// Start with [Nodes.Boot], which is an [awssim.Boot], then read node.go. The package depends on kops's formats, but not on
// the product.
package kopsnode
