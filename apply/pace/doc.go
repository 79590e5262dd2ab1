// Package pace decides which of the workers that the plan replaces or removes go next, and how many more each group launches.
//
// Start with [Share], the one decision for all groups whose manifests set no pace. It builds on [Next], which is all that a group with a
// pace of the user's needs. Both are pure functions of the current instances. They keep no state, so a rollout resumes after a restart.
// The pace only proposes: no worker leaves unless apply/availability allows it.
//
// Control-plane nodes are not handled here. apply/node replaces them one at a time.
package pace
