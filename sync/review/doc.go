// Package review answers: what would become of the clusters if this pull request were merged?
//
// A [Service] follows the open pull requests of a repository. It finds the clusters that each one touches (compare.go),
// plans them against AWS (plan.go), and says the result in statuses (status.go) and one comment (comment.go).
// command.go and runcommands.go have the orders that users write in comments. Start with service.go.
//
// A pull request is data from a stranger. Nothing of it is run, no address in it is asked, and its text is printed as
// text only. The planner is handed in, and can change nothing.
package review
