package kube

import (
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"github.com/quorate/quorate/internal/topology"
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
	// FormatErr is set if an annotation is damaged, or from a newer release. A kubelet can forge that, so it protects only this node.
	FormatErr error
}

// IsEmpty reports whether Quorate's drain has ended, and the node has taken no pod since.
func (n Node) IsEmpty() bool { return !n.Draining.IsZero() && !n.DrainedAt.IsZero() && !n.Schedulable }

// IsScaleDownDisabled reports whether a user has told the cluster autoscaler to keep the node.
func (n Node) IsScaleDownDisabled() bool { return n.HadBeforeDrain(ScaleDownDisabledAnnotation) }

// WithProtectionAsSurge returns the node as it is if Quorate, and not a user, has told the cluster autoscaler to keep it.
func (n Node) WithProtectionAsSurge() Node {
	isProtection := func(part string) bool { return part == ScaleDownDisabledAnnotation }
	n.PriorCordon = strings.Join(slices.DeleteFunc(strings.Split(n.PriorCordon, ","), isProtection), ",")
	n.ProtectedAsSurge = true
	return n
}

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

// Placement is the part of a pod's spec that restricts it to some kinds of nodes. The zero value accepts any node without taints.
type Placement struct {
	NodeSelector map[string]string
	Affinity     *corev1.Affinity
	Tolerations  []corev1.Toleration
	// Claims are its PersistentVolumeClaims, as NAMESPACE/NAME.
	Claims []string
}

// RejectionReason returns why the scheduler would never put the pod on the node, or "" if it might. Free resources, volumes, other
// pods and taints that follow a node's state are not considered.
func (p Placement) RejectionReason(node Node) string {
	for _, taint := range node.Taints {
		keepsPodsOff := taint.Effect != corev1.TaintEffectPreferNoSchedule && !isStateTaint(taint)
		if keepsPodsOff && !p.tolerates(taint) {
			return "it does not tolerate the taint " + taint.ToString()
		}
	}

	if !p.Selects(node) {
		return "its node selector or affinity does not match"
	}
	return ""
}

// Selects reports whether the node selector and the required affinity match the node. An affinity that cannot be evaluated does.
func (p Placement) Selects(node Node) bool {
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeSelector: p.NodeSelector, Affinity: p.Affinity}}
	candidate := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node.Name, Labels: node.Labels}}

	matches, err := nodeaffinity.GetRequiredNodeAffinity(pod).Match(candidate)
	return matches || err != nil
}

func (p Placement) tolerates(taint corev1.Taint) bool {
	const enableComparisonOperators = true // Gt and Lt
	return slices.ContainsFunc(p.Tolerations, func(toleration corev1.Toleration) bool {
		return toleration.ToleratesTaint(klog.Logger{}, &taint, enableComparisonOperators)
	})
}

// FitsAny reports whether the scheduler might put the pod on one of the nodes.
func (p Placement) FitsAny(nodes []Node) bool {
	return slices.ContainsFunc(nodes, func(node Node) bool { return p.RejectionReason(node) == "" })
}

// Tolerating returns the placement of a pod that tolerates the taints of a node, and selects no labels.
func Tolerating(node Node) Placement {
	var tolerations []corev1.Toleration
	for _, taint := range node.Taints {
		tolerations = append(tolerations, corev1.Toleration{Key: taint.Key, Value: taint.Value, Effect: taint.Effect})
	}
	return Placement{Tolerations: tolerations}
}

// isStateTaint reports whether the taint reflects a node's temporary state. Kubernetes, the cluster autoscaler and the node
// termination handler set such taints.
func isStateTaint(t corev1.Taint) bool {
	return strings.HasPrefix(t.Key, "node.kubernetes.io/") ||
		strings.HasSuffix(t.Key, "ClusterAutoscaler") ||
		strings.HasPrefix(t.Key, "aws-node-termination-handler/")
}

// ZoneLabels are the node labels whose value is the name of the node's zone.
var ZoneLabels = []string{corev1.LabelTopologyZone, corev1.LabelFailureDomainBetaZone, "topology.ebs.csi.aws.com/zone"}

// Successor predicts the node that replaces n in a zone. from is the group of n, and to is the group that launches the successor.
// The labels that no manifest sets are copied from n.
func (n Node) Successor(from, to topology.AutoScalingGroup, zone string) Node {
	next := Node{Labels: map[string]string{}}
	for key, value := range n.Labels {
		if _, isFromManifest := from.Tags[topology.TagLabelPrefix+key]; !isFromManifest {
			next.Labels[key] = value
		}
	}

	next.Labels[topology.TagGroup] = to.Tags[topology.TagGroup]
	for _, tag := range slices.Sorted(maps.Keys(to.Tags)) {
		if key, isLabel := strings.CutPrefix(tag, topology.TagLabelPrefix); isLabel {
			next.Labels[key] = to.Tags[tag]
		}
		if key, isTaint := strings.CutPrefix(tag, topology.TagTaintPrefix); isTaint {
			value, effect, _ := strings.Cut(to.Tags[tag], ":")
			next.Taints = append(next.Taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
		}
	}
	return next.InZone(zone)
}

// IsSmallerThan reports whether a node has less CPU or memory than another, by over a tenth. Nodes of one type differ slightly.
func (n Node) IsSmallerThan(other Node) bool {
	return n.MilliCPU*10 < other.MilliCPU*9 || n.Memory*10 < other.Memory*9
}

// InZone returns a copy of the node with the labels of another zone.
func (n Node) InZone(zone string) Node {
	labels := map[string]string{}
	maps.Copy(labels, n.Labels)
	for _, key := range ZoneLabels {
		labels[key] = zone
	}
	n.Labels = labels
	return n
}
