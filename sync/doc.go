// Package sync runs the service that watches a Git repository and reconciles its clusters.
//
// A [Service] is the loop around package reconcile. It polls the repository, reconciles the clusters that have changed, are
// waiting, have failed or are due for a drift check, and posts a commit status for each. Start with service.go, then read
// controller.go and poll.go.
//
// Among the subpackages, git reads the repository, hosts talks to Git hosts, rules evaluates quorate.yaml, reconcile
// works on one cluster, and view shows users what happened. schedule and queue decide which cluster is next, leader elects the
// active replica, and state stores what the next leader needs.
package sync
