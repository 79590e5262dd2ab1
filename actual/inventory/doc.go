// Package inventory answers: which clusters of an account have changed in AWS since they were last reconciled?
//
// A [Recorder] notes what AWS answered to each read of a reconcile. Its [Baseline] has the questions, and a hash of each answer.
// [Account.Compare] lists the resources of the whole account once, and answers the questions of all baselines from those lists.
// What AWS cannot list for an account, [Rotation.Reread] asks for again.
//
// The inventory only says that something has changed. No plan is made from it, and no resource is kept in memory. Every doubt
// counts as a change: an error, a read that reads.go does not know, a list that differs from the cluster's own.
package inventory
