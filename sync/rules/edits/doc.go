// Package edits decides which edits of a cluster's manifests go ahead while others wait.
//
//	manifests at the head  =  admitted manifests  +  waiting edits, each with its commit
//
// A [Record] has the admitted manifests. [NewQueue] compares them with the head and the commits in between, and [Queue.Admit] returns
// the parts of the head that may be applied by themselves. Start there. No function of this package does I/O.
package edits
