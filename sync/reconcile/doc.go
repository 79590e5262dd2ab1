// Package reconcile moves one cluster toward the state that its manifests describe, one reconcile at a time.
//
// A [Planner] observes AWS and computes a plan. It is read-only. A [Reconciler] plans, decides the [input.Mode], and does what that
// mode allows. If there is no plan, it still observes and repairs the cluster. A [Result] describes how the reconcile ended.
//
// Start with reconciler.go, then read mode.go, health.go and planner.go.
package reconcile
