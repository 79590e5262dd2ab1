// Package drift answers: what changed in AWS after the manifests were applied, who did it, and is it put back?
//
// Drift is a difference that a reconcile finds although the same manifests had been applied to their end before. A tag
// on the cluster's security groups remembers that ([Applied]). [Classify] is a pure function: it splits a plan into what
// is corrected now and what waits for a decision, by the cluster's policy and by earlier corrections ([History]). A [Tracker]
// does so for the service, and keeps the history in a folder. Start with judge.go.
package drift
