// Package review plans open pull requests and reports what merging them would do to the clusters.
//
// Start with [Service] in service.go. It polls the open pull requests of a repository, finds the clusters that each one changes
// (compare.go), and plans them against AWS (planner.go). It reports the result in commit statuses (status.go) and in one comment
// (comment.go). approvals.go decides whether it has the approvals for its risk. command.go handles the comment /quorate plan.
// pull.go has the steps of one review, in order.
//
// A pull request is untrusted input. None of its content is executed, no address in it is contacted, and its text is always
// escaped. The caller supplies the planner, which is read-only.
package review
