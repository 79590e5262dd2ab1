package kube

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"github.com/quorate/quorate/internal/topology"
)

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
