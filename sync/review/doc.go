// Package review plans open pull requests and reports what merging them would do to the clusters.
//
// Start with [Service] in service.go. It polls the open pull requests of a repository, finds the clusters that each one changes
// (compare.go), and plans them against AWS (planner.go). It reports the result in commit statuses (status.go) and in one comment
// (comment.go). approvals.go decides whether it has the approvals for its risk. command.go handles the comment /quorate plan.
// pull.go has the steps of one review, in order.
//
// A pull request is untrusted input. None of its content is executed, no address in it is contacted, and its text is always
// escaped. The caller supplies the planner, which is read-only.
//
// An approval counts for subjects: each risk of each cluster, each deleted resource, each security finding, and a change of the
// rules. A push with the same digest of edits keeps them, and any other digest ends all approvals. The reviewers who counted are
// kept for the last 200 pull requests, for the audit log. Each commit of the base is merged with each pull request again, because
// comparing the two bases would miss a new common ancestor. A field that cannot be decoded counts as absent, except in a review,
// which may have withdrawn an approval.
package review
