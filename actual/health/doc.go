// Package health decides whether a cluster is healthy. No other package defines cluster health.
//
// [Assess] is a pure function from an [actual.Observation] of AWS, etcd and Kubernetes to a [Report]. It does not need Git, kops or
// valid manifests. [Validate] implements the checks of "kops validate cluster"; rollouts compare its result with the failures
// that existed before they began. [AssessControlPlane] and [AssessWorkers] give the detail that operations and the quorum gate
// read.
package health
