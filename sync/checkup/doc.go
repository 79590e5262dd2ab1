// Package checkup inspects a cluster for quorate status and quorate check. It builds the status in the same way as a
// reconcile; see [Sources.Status].
//
// [Sources.Gather] collects [Facts] from AWS, etcd, Kubernetes, the state store and the API servers, in parallel, and changes
// nothing. A pure function then turns the facts into [Finding]s, which cover what `kops validate cluster` checks, and more. A
// fact that could not be gathered is a finding too: unknown never counts as OK. Start with the table of checks in judge.go.
package checkup
