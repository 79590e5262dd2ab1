package kube

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"
)

// Placement is the part of a pod's spec that restricts it to some kinds of nodes. The zero value accepts any node without taints.
type Placement struct {
	NodeSelector map[string]string
	Affinity     *corev1.Affinity
	Tolerations  []corev1.Toleration
}

// RejectionReason returns why the scheduler would never put the pod on the node, or "" if it might. Free resources, volumes, other
// pods and taints that follow a node's state are not considered.
func (p Placement) RejectionReason(node Node) string {
	for _, taint := range node.Taints {
		tolerates := func(t corev1.Toleration) bool { return t.ToleratesTaint(klog.Logger{}, &taint, true) }
		if taint.Effect != corev1.TaintEffectPreferNoSchedule && !isStateTaint(taint) && !slices.ContainsFunc(p.Tolerations, tolerates) {
			return "it does not tolerate the taint " + taint.ToString()
		}
	}
	object := &corev1.Node{}
	object.Name = node.Name
	object.Labels = node.Labels
	required := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: corev1.PodSpec{NodeSelector: p.NodeSelector, Affinity: p.Affinity}})
	if matches, err := required.Match(object); err == nil && !matches {
		return "its node selector or affinity does not match"
	}
	return ""
}

// isStateTaint reports whether the taint reflects a node's temporary state. Kubernetes, the cluster autoscaler and the node
// termination handler set such taints.
func isStateTaint(t corev1.Taint) bool {
	return strings.HasPrefix(t.Key, "node.kubernetes.io/") || strings.HasSuffix(t.Key, "ClusterAutoscaler") || strings.HasPrefix(t.Key, "aws-node-termination-handler/")
}

// locationLabels differ between the nodes of one group.
var locationLabels = []string{
	corev1.LabelHostname, corev1.LabelTopologyZone, corev1.LabelFailureDomainBetaZone, "topology.k8s.aws/zone-id", "topology.ebs.csi.aws.com/zone",
}

// WithLocationOf returns a copy of the node that has the name, and the host name and zone labels, of another node.
func (n Node) WithLocationOf(other Node) Node {
	labels := map[string]string{}
	maps.Copy(labels, n.Labels)
	for _, key := range locationLabels {
		if value, has := other.Labels[key]; has {
			labels[key] = value
		}
	}
	n.Name = other.Name
	n.Labels = labels
	return n
}
