// Package rules parses a repository's approval rules and decides whether they allow a change now.
//
// Start with [Rules.Decide], a pure function from a [Request] to a [Verdict]. It runs the gates in gates.go in order. The rules
// are in quorate.yaml at the root of the repository. [Read] decodes that file and reports all of its problems at once.
//
// These rules do not protect etcd quorum. Package apply/quorum decides whether an instance may be taken out of
// service, and no rule can override it.
package rules
