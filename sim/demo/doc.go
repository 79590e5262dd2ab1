// Package demo demonstrates Quorate from end to end on the local computer.
//
// It runs on a simulated AWS region with real etcd members. It commits a manifest and waits for the cluster, rolls the
// control plane while a client writes, and changes AWS by hand so that Quorate corrects the drift.
//
// Start with scenario.go, which lists these steps. world.go sets up the region. writer.go records the acknowledged writes, and
// watcher.go records the lowest number of healthy members.
package demo
