// Package validation answers: is this cluster healthy, and what has got worse since the rollout began?
//
// [health.Validate] is the one definition of healthy for nodes and pods. It checks what `kops validate cluster` checks, and
// `quorate check` prints its failures.
//
// A [Tracker] applies that definition to a rollout. [Observe] compares the failures with a baseline from before the first
// change, and adds evicted workloads, addons and the user's checks. The tracker then says whether the next instance may
// be replaced, whether a group must roll back, and whether the rollout is complete. What it remembers between reconciles
// is a [Record], which the caller stores. The package does no I/O. See docs/how-to/protect-workloads.md and ADR 28.
package validation
