// Package drift separates the differences that a commit asked for from drift, and decides whether to correct or report the drift.
//
// Like kubectl apply, it makes a three-way comparison of the manifests, AWS, and the last applied manifests ([Applied]). A
// difference that no commit asked for is drift. [Classify] is a pure function that decides from the cluster's policy, earlier
// corrections ([History]) and confirmations. A [Tracker] loads and saves the history. Start with classify.go;
// requested.go finds the differences that are not drift, and reported.go takes the drift that is only reported out of the plan.
package drift
