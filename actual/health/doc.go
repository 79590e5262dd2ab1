// Package health decides whether a cluster is healthy. No other package defines cluster health.
//
// [Assess] is a pure function from an [actual.Observation] of AWS, etcd and Kubernetes to a [Report]. It does not need Git, kops or
// valid manifests. [Validate] implements the checks of "kops validate cluster"; rollouts compare its result with the failures
// that existed before they began. [AssessControlPlane] and [AssessWorkers] give the detail that operations and the quorum gate
// read.
//
// A group's size counts as wanted once AWS has had it, or a new group that waits for its turn would be missing. Instances that
// never join are counted here and not by the rollout, because an empty or held group launches its first one long after its
// rollout. The damage of a drain is health too, because a halt is shown only while a step runs, and a closed window runs none.
package health
