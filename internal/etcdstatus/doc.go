// Package etcdstatus describes etcd clusters as plain values: where their members are, and what a probe has found.
//
// Start with [Report]. Package etcdclient produces it.
package etcdstatus
