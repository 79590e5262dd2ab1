// Package promotion decides whether the repository's rules allow a cluster to change now.
//
// The rules are in quorate.yaml, for example: staging before production, and only at night. Package sync/rules evaluates
// them as a pure function, and this package gathers its input. The service makes three calls:
//
//   - [Promotion.SetHead] for each new commit, with its rules (rulebook.go) and its clusters.
//   - [Promotion.Decide] before it applies a plan (decide.go). Start here.
//   - [Promotion.Record] after each reconcile (progress.go), to track which clusters are changing and since when each is
//     healthy.
//
// Only the rules at the head apply. Approvals are not checked here: what is merged is authorised, and sync/review reports them
// before the merge.
package promotion
