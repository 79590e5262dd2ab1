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
// [Promotion.Earlier] tells a plan which AMIs the earlier environments have run (images.go).
//
// Only the rules at the head apply. Approvals are not checked here: what is merged is authorized, and sync/review reports them
// before the merge.
//
// An admission ends with another change for its cluster, unless that waits while the admitted part goes on (package edits). It
// does not count if an earlier environment has failed since. proof.go tracks the soak of each edited setting. A slot
// ends when the cluster has finished its current node, and either waits for another cluster, or has neither an admitted change, an
// unfinished rollout nor a pause. Both end when the rollout is validated. A cluster without a record may be at work or unhealthy, so the others wait for
// its next reconcile. A change also begins only just after a reconcile of each earlier cluster (looks.go).
//
// Admissions go by UnsizedDigest, which leaves out the sizes of worker groups. Soaks, overrides and limits go by SpecDigest,
// which leaves out quorate.dev/paused and quorate.dev/confirm. Digest says whether anything was edited.
package promotion
