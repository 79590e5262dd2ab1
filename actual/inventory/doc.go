// Package inventory detects which clusters of an account have changed in AWS since they were last reconciled.
//
// A [Recorder] records the AWS reads of a reconcile. The resulting [Baseline] has the requests and a hash of each response.
// [Account.Compare] lists the resources of the whole account once, and evaluates the requests of all baselines against those
// lists. [Rotation.Reread] repeats the requests that have no account-wide list.
//
// The inventory only detects that something has changed. It is never used for planning, and keeps no resources in memory.
// Anything uncertain counts as a change: an error, a read that reads.go does not handle, or an account-wide list that disagrees
// with the cluster's own read.
package inventory
