// Package controlplane answers: may this control-plane node go now, and what is the next move?
//
// It guards quorum, and can be read alone. Read in this order:
//
//  1. quorum: may these etcd members be down at the same time, now? A table of rules.
//  2. status.go: the control plane as it is now, by what AWS, etcd and Kubernetes say. observe.go asks them, facts.go
//     judges the answers of AWS, and package health asks the members of etcd.
//  3. gate.go: [Status.MayGo] lets one node go when every other one has recovered and quorum agrees.
//  4. replace.go: how a node is replaced, move by move. rollout, a pure function, decides which move is next. moves.go
//     makes the moves, backup.go takes the snapshots, and leadership.go transfers etcd leadership.
//  5. repair.go: what is done about a node that is broken. repair, a pure function, decides what that is. diagnose.go
//     gathers its facts, and witness.go asks who else knows how an instance is.
//  6. halt.go: when nothing may roll, and how a roll goes back. release.go: nodes that stay after all, or are gone.
//     irreversible.go: steps that cannot be rolled back. member.go: a node whose members get new volumes.
//  7. maintenance.go: compaction and defragmentation. nospace.go: what is done while etcd is out of space.
//
// A [Run] is all that one reconcile does here. It changes AWS only through a [Writer] and a [Remover], and uses no type
// of the AWS SDK. The operations ask here when worker groups may roll, and mark and halt them by the same rules.
package controlplane
