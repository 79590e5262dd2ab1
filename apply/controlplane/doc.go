// Package controlplane replaces, repairs and maintains control-plane nodes without putting etcd quorum at risk.
//
// "The gate" is the quorum check that every disruption of a control-plane node needs. Read in this order:
//
//  1. Package quorum has the rules that decide whether a set of etcd members may be down at the same time.
//  2. status.go defines the observed state of the control plane. observe.go collects it from AWS, etcd and Kubernetes, facts.go
//     evaluates the AWS responses, and package etcdclient probes the etcd members.
//  3. gate.go allows the removal of one node if all others are ready and the quorum rules agree. permit.go turns that decision
//     into a permit for a disruptive AWS call.
//  4. replace.go replaces a node, one move at a time. Package rollout chooses the next move, moves.go executes it, backup.go
//     takes snapshots, and leadership.go transfers etcd leadership.
//  5. repair.go repairs broken nodes. Package repair chooses the action, diagnose.go gathers its input, and healthcheck.go runs
//     independent health checks of an instance.
//  6. halt.go halts and rolls back a failed rollout. release.go returns nodes to service and finishes replacements.
//     irreversible.go handles steps that cannot be rolled back. member.go removes a node whose members get new volumes.
//  7. maintenance.go compacts and defragments etcd. nospace.go handles the NOSPACE alarm.
//
// A [Run] holds the state of one reconcile. It changes AWS only through a [Writer] and a [Remover], and uses no AWS SDK types.
// Operations also use this package to decide when worker groups may roll, and to mark and halt those groups.
package controlplane
