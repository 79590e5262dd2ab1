// Package drift answers: which differences did a commit ask for, and what happens to the others?
//
// Like kubectl apply, it compares three sides: the manifests, AWS, and the manifests that were applied last ([Applied]). A difference
// that no commit asked for is drift. [Classify] is a pure function that corrects or reports it, by the cluster's policy, by earlier
// corrections ([History]) and by confirmations. A [Tracker] loads and saves the record. Start with classify.go.
package drift
