package kube

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Node is the status of the Kubernetes node that runs on an EC2 instance.
type Node struct {
	Name string
	// Instance is the EC2 instance id, the last part of the node's provider id.
	Instance string

	// Ready is true only if the kubelet says so, and the node's network is not reported as unavailable.
	Ready bool
	// WasReady is set for a node that is not ready, and is known to have been.
	WasReady bool
	// Deleting is set for a node that an autoscaler or a termination handler is about to remove.
	Deleting bool
	// Since is when the node's Ready condition last changed. It is zero if the kubelet never reported.
	Since time.Time
	// Reason says why a node is not ready.
	Reason string

	// Schedulable is false for a cordoned node.
	Schedulable bool
	// Version is the kubelet's version.
	Version string

	// Draining is when Quorate began to drain the node; zero if it did not.
	Draining time.Time
	// DrainedAt is when that drain first found no pod left to evict.
	DrainedAt time.Time
	// ProtectedAsSurge is set while Quorate keeps the cluster autoscaler from removing the node.
	ProtectedAsSurge bool
	// DrainPostponed is set if the node could not be drained, and is retried after the other nodes.
	DrainPostponed bool
	// NeedsUpdate is set if the node has the annotation kops.k8s.io/needs-update, which requests its replacement.
	NeedsUpdate bool
	// Tainted is set while the node has the taint with which Quorate keeps pods off nodes that it is about to remove.
	Tainted bool
	// Stale is set by package apply/node for a node that predates a restore of etcd. A restore resets revisions, so the kubelet
	// may be watching from a revision far in the future. It then reports Ready, but neither starts nor stops pods.
	Stale bool

	// Volumes counts the persistent volumes that are attached to it.
	Volumes int

	// Labels and Taints are those of the Node object. Callers must not modify them.
	Labels map[string]string
	Taints []corev1.Taint
	// MilliCPU and Memory, in bytes, are what it can allocate to pods.
	MilliCPU, Memory int64

	// PriorCordon lists the parts of a cordon that the node had before the drain, separated by commas.
	PriorCordon string
	// PodsToEvict has the hashes of the pods that the drain evicts. It is nil until the drain has listed them.
	PodsToEvict []string
	// FormatErr is set if a newer release has annotated the node. A kubelet can forge that, so it protects only this node.
	FormatErr error
}

// IsEmpty reports whether Quorate's drain has ended, and the node has taken no pod since.
func (n Node) IsEmpty() bool { return !n.Draining.IsZero() && !n.DrainedAt.IsZero() && !n.Schedulable }

// IsScaleDownDisabled reports whether a user has told the cluster autoscaler to keep the node.
func (n Node) IsScaleDownDisabled() bool { return n.HadBeforeDrain(ScaleDownDisabledAnnotation) }

// IsCordonedByOthers reports whether the node has a cordon that is not Quorate's.
func (n Node) IsCordonedByOthers() bool { return n.HadBeforeDrain(Unschedulable) }

// HadBeforeDrain reports whether the node had this part of a cordon before Quorate began to drain it.
func (n Node) HadBeforeDrain(part string) bool {
	return slices.Contains(strings.Split(n.PriorCordon, ","), part)
}

// Two parts of a cordon, as [Node.PriorCordon] names them. The third is the label that excludes a node from load balancers.
const (
	Unschedulable               = "unschedulable"
	ScaleDownDisabledAnnotation = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
)

// Readiness is the result of /readyz on one node's API server. An API server uses the etcd members on its own instance, so it
// is ready only if both of them, main and events, serve requests and have quorum.
type Readiness struct {
	// Known is false if the check could not be made.
	Known, Ready bool
	// Reason says why the API server is not ready, or why its readiness is unknown.
	Reason string
}

// IsAccessDenied reports whether an API server has answered, and has rejected the credentials or the request.
func IsAccessDenied(err error) bool {
	return apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err)
}
