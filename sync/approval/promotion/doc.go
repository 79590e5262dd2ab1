// Package promotion answers one question: do the repository's rules let this cluster change now?
//
// The rules are in quorate.yaml: staging before production, two approvals, only at night. Package sync/approval/rules
// applies them as a pure function. This package gathers the facts for it. The service makes three calls:
//
//   - [Promotion.SetHead] for each new commit, with its rules (rulebook.go) and its clusters.
//   - [Promotion.Decide] before it carries out a plan (decide.go). Start here.
//   - [Promotion.Record] after each reconcile (progress.go): which cluster is changing, and which is healthy since when.
//
// Who approved a change is asked of Git and the Git host (origin.go). A commit that changes the rules must also satisfy
// the rules before it (baseline.go). The package makes no plan and no call to AWS.
package promotion
