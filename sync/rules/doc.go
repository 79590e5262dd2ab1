// Package rules parses a repository's rules, and decides whether they allow a change.
//
// The rules are in quorate.yaml at the root of the repository. [Read] decodes that file and reports all of its problems at once.
// Two pure functions evaluate them:
//
//   - [Rules.RequiredApprovals] says who must approve a pull request before it is merged.
//   - [Rules.Decide] says whether a merged change may be applied now. It runs the gates in decide.go in order.
//
// These rules do not protect etcd quorum. Package apply/quorum decides whether an instance may be taken out of
// service, and no rule can override it.
package rules
