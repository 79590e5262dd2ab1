// Package sync runs the service that watches a Git repository and reconciles its clusters.
//
// The service is a loop (loop.go) around two procedures, each of which reads from top to bottom:
//
//   - [term.poll] (poll.go) asks package branch what may be applied of the newest commit, and hands that to package fleet.
//   - [term.reconcile] (reconcile.go) takes a job from the fleet, and runs package reconcile on it under the cluster's lease.
//
// Both hand their results to package report. The parts return values, only these procedures connect them, and nothing calls the
// loop. The one exception is source.go, through which a reconcile asks for the rules and the newest commit at the moment of acting.
//
// [New] builds a [Service] (service.go). [Service.Run] starts its servers (web.go, webhooks.go) and waits until it is the leader
// (leadership.go). For each term as the leader, term.go opens the parts. Commands use the service without the loop (session.go,
// doctor.go).
package sync
