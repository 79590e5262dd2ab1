// Package diff computes the changes that turn a cluster's actual AWS resources into the desired ones, and the effect of each
// change.
//
// Start with [Policy.Between], which returns a [Plan]. Each resource kind has a file with a table that says which [Effect] a
// difference in each field has; subnet.go and volume.go are good examples. Throughout the package, "want" is the desired state
// and "have" is the actual state.
//
// All functions are pure: they use no context, clock or client.
package diff
