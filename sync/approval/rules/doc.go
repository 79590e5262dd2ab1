// Package rules answers one question: do the approval rules let this change happen now?
//
// Start with [Rules.Decide], a pure function from a [Question] to a [Verdict]. It asks the objections of the table in
// objections.go, in their order. The rules are in quorate.yaml at the root of the repository; [Read] decodes it, and
// names every problem at once.
//
// These rules say nothing about quorum. Whether an instance may go is decided by apply/controlplane/quorum, and no rule
// can overrule that.
package rules
