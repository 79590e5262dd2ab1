// Package reconcile answers: how does one cluster come one step closer to its manifest?
//
// A [Planner] observes and plans, and can change nothing. A [Reconciler] plans, decides the [Mode], and does what
// that allows. Without a plan it still observes and repairs the cluster. A [Result] says how the reconcile ended.
// Read reconciler.go, mode.go, health.go and planner.go, in this order.
package reconcile
