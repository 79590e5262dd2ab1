// Package checkup inspects a cluster for quorate status and quorate check. The status is built as in a reconcile; see
// [Sources.Status].
//
// [Sources.Gather] collects [Facts] from AWS, etcd, Kubernetes, the state store and the API servers, in parallel, and
// changes nothing. [Judge] is a pure function from facts to [Finding]s: what `kops validate cluster` checks, and more.
// What could not be learned is a finding too: unknown is never ok. Start with the table in judge.go; each check has a
// file.
package checkup
