// Package authorization decides which manifests and rules of the branch may be applied: those that needed no approval, or had it.
//
// The status on a pull request only prevents a mistake. A push, an administrator or the Rebase button all get past it. So a [Check]
// judges what has really reached the branch, merge by merge, and keeps each cluster at its last authorised manifests otherwise. It
// never looks at AWS, because two approved merges would then add up to a plan that no one has approved.
//
// Start with [Check.Begin]. walk.go has the search through the merges, and package review implements [Reviews].
package authorization
