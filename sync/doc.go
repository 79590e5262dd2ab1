// Package sync answers: what happens to a cluster after a commit is pushed?
//
// A [Service] is the loop around the reconciles of package reconcile. It polls a repository, reconciles the clusters
// that changed, waited, failed or are due for a drift check, and posts a status for each. Start with service.go, then
// read poll.go.
//
// Of the folders here, git reads repositories, hosts talks to Git hosts, approval knows rules and approvals, reconcile
// works on one cluster, and view shows users what happened. schedule says which cluster is next, and memory hands over
// to the next leader.
package sync
