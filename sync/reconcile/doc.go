// Package reconcile moves one cluster toward the state that its manifests describe, one reconcile at a time.
//
// Start with [Reconciler.Run] in reconciler.go, which takes these steps:
//
//  1. Get a plan from package planning, and ask the rules about it (plan.go, rules.go).
//  2. Decide the [input.Mode] (mode.go), and store what must be on record before anything changes (records.go).
//  3. Observe etcd and Kubernetes (observe.go), and assess the cluster's health (health.go).
//  4. Run the operations that the mode allows (operations.go).
//  5. Build the status from the [Result] (statusinput.go).
//
// Without a plan, the cluster is still observed and repaired. [Reconciler.Probe] repeats step 3 between reconciles, and [Inspect]
// leaves out all that writes.
package reconcile
