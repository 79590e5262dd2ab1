// Package authorization decides which manifests and rules of the branch may be applied: those that needed no approval, or had it.
//
// The status on a pull request only prevents a mistake. A push, an administrator or the Rebase button all get past it. So a [Check]
// judges what has really reached the branch, merge by merge, and keeps each cluster at its last authorized manifests otherwise. It
// judges no plan against AWS, because two approved merges would then add up to a plan that no one has approved.
//
// What is authorized is stored with each cluster, as [Stored], so it follows the cluster to another service or repository.
//
// Start with [Check.Begin]. cluster.go finds where a cluster was last authorized, merges.go lists the merges since, and walk.go judges
// them. [JudgeLocal] does the same for a command. Package review implements [Reviews].
package authorization
