// Package diff compares a cluster's desired AWS resources with the actual ones, and defines the [Plan] that lists the differences.
//
// Start with plan.go and change.go for the types, and with [Input.CompareResource] for the comparison. Each resource kind has a table
// that says which [Effect] a difference in each field has. kinds.go lists the tables, which are in files named after the AWS service,
// such as vpc.go. The other files mostly answer questions about a finished plan, such as its risk.
//
// Package diff/planner builds whole plans, with the help of diff/nodes, diff/membership and diff/prune. In all of them, "want" is the
// desired state and "have" is the actual state, and all functions are pure: they use no context, clock or client.
package diff
