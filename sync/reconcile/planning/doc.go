// Package planning compares a cluster's manifests with AWS, and returns the plan with all that a user must know about it.
//
// It changes no AWS resource. Start with planner.go, where [Planner.Plan] goes through these steps:
//
//  1. Find out what to observe (kops.go), and read it from AWS (observe.go) and from Kubernetes (kubernetes.go).
//  2. Render the manifests with kops, and compute the differences (compare.go).
//  3. Make room for a restore of etcd (restore.go), and leave out the drift that is only reported (drift.go).
//  4. Check that AWS would accept the changes, and that the nodes could be drained (checks.go).
//  5. Sort the changes into steps (order.go), and estimate their duration (rollout.go) and their cost (impact.go).
//
// The result is a [Planned]. Any step can ask for a user's confirmation (confirmation.go).
package planning
