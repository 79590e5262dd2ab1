// Package validation finds what has become unhealthy since a rollout began, and decides whether the rollout may continue.
//
// [health.Validate] is the only definition of healthy nodes and pods. It checks what `kops validate cluster` checks, and
// `quorate check` prints its failures.
//
// A [Tracker] applies that definition to a rollout. [Observe] compares the failures with a baseline from before the first
// change, and also checks evicted workloads, addons and the user's checks. The tracker then says whether the next instance may
// be replaced, whether a group must roll back, and whether the rollout is complete. Its state between reconciles is a
// [Record], which the caller stores. The package does no I/O. See docs/how-to/protect-workloads.md and ADR 28.
package validation
