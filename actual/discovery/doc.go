// Package discovery reads the current state of a cluster from AWS.
//
// Start with [Observe]. It returns an [actual.State]: the topology (the graph of the cluster's AWS resources) that package diff compares
// with the desired one, the AWS IDs of those resources, the instances, and leftovers, which have the cluster's tags but are not
// part of the topology. The package only makes Describe, Get and List calls, and a test enforces this.
//
// kinds.go maps each resource kind to the calls that read it, and each kind has its own file, such as subnet.go. An observation
// takes at most three rounds of calls, regardless of the size of the cluster. The calls of one round run in parallel. Their errors
// are joined, so each is wrapped where the call is made, with what was being read.
//
// Values are canonical, so they can be compared for equality: slices are sorted, prefixes are masked and AWS's own tags are
// removed. A resource belongs to the cluster if it has both of the ownership tags that kops writes (ownership.go). Two resources
// with the same name are an error; the package never guesses which one is in use.
package discovery
