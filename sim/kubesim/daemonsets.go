package kubesim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// daemonSet is a DaemonSet that tolerates every taint.
type daemonSet struct {
	namespace, name, container, priority string
	// nodeSelector is empty for a pod on every node.
	nodeSelector map[string]string
}

// newDaemonSet returns a DaemonSet that is critical if it is in kube-system.
func newDaemonSet(namespace, name string) daemonSet {
	set := daemonSet{namespace: namespace, name: name, container: name}
	if namespace == metav1.NamespaceSystem {
		set.priority = nodeCritical
	}
	return set
}

// ebsCSINode runs in every cluster, even before its addon is installed.
var ebsCSINode = daemonSet{
	namespace: metav1.NamespaceSystem,
	name:      "ebs-csi-node",
	container: "ebs-plugin",
	priority:  nodeCritical,
}

func (d daemonSet) key() string    { return d.namespace + "/" + d.name }
func (d daemonSet) uid() types.UID { return types.UID("daemonset-" + d.namespace + "-" + d.name) }

func (d daemonSet) object() appsv1.DaemonSet {
	object := appsv1.DaemonSet{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSet"},
		ObjectMeta: metav1.ObjectMeta{Namespace: d.namespace, Name: d.name, UID: d.uid()},
	}
	object.Spec.Template.Spec.NodeSelector = d.nodeSelector
	return object
}

func (d daemonSet) selects(node *corev1.Node) bool {
	for key, wanted := range d.nodeSelector {
		if value, found := node.Labels[key]; !found || value != wanted {
			return false
		}
	}
	return true
}

// ApplyDaemonSet creates or replaces a DaemonSet, whose pods start and stop as the labels of the nodes change. Only one in
// kube-system is critical. [Faults.CrashWorkloads] makes its pods crash.
func (c *Cluster) ApplyDaemonSet(namespace, name string, nodeSelector map[string]string) {
	c.lock()
	defer c.unlock()

	set := newDaemonSet(namespace, name)
	set.nodeSelector = nodeSelector
	c.appliedSets[set.key()] = set
}

func (c *Cluster) daemonSets() []daemonSet {
	sets := []daemonSet{ebsCSINode}
	for _, name := range slices.Sorted(maps.Keys(c.addons)) {
		sets = append(sets, c.addons[name].daemonSets...)
	}

	for _, key := range c.config.DaemonSets {
		namespace, name, _ := strings.Cut(key, "/")
		sets = append(sets, newDaemonSet(namespace, name))
	}
	for _, key := range slices.Sorted(maps.Keys(c.appliedSets)) {
		sets = append(sets, c.appliedSets[key])
	}
	return sets
}

// renderDaemonPod returns the pod of a DaemonSet on a node that it selects.
func (c *Cluster) renderDaemonPod(set daemonSet, n *Node) corev1.Pod {
	node := c.objects[n.name()]
	pod := nodePod(node, set.name, set.container, set.priority, controllerRef("apps/v1", "DaemonSet", set.name, set.uid()))
	pod.Namespace = set.namespace
	pod.Spec.NodeSelector = set.nodeSelector
	state := stateOf(c.crashes(n, set.priority, set.key()))

	selectedAt := n.lastLabeledAt(set.nodeSelector)
	if selectedAt.IsZero() {
		return n.withStatus(pod, state, node.CreationTimestamp.Time)
	}

	// The pod is younger than its node, and another one each time that the label returns.
	pod.CreationTimestamp = metav1.NewTime(selectedAt)
	pod.UID = types.UID(fmt.Sprint(pod.Name, "-", selectedAt.Unix()))

	started := selectedAt.Add(c.config.RealDuration(podStartup))
	if c.config.Now().Before(started) {
		return n.withStatus(pod, podStarting, selectedAt)
	}
	return n.withStatus(pod, state, started)
}

// lastLabeledAt returns when the node got the last of the labels, or zero if it has registered with them all.
func (n *Node) lastLabeledAt(labels map[string]string) (last time.Time) {
	for key := range labels {
		if at := n.labeledAt[key]; at.After(last) {
			last = at
		}
	}
	return last
}

func (c *Cluster) listDaemonSets(r request) (runtime.Object, *apierrors.StatusError) {
	list := appsv1.DaemonSetList{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSetList"}}
	for _, set := range c.daemonSets() {
		if object := set.object(); r.selector()(&object) {
			list.Items = append(list.Items, object)
		}
	}
	return &list, nil
}

func (c *Cluster) getDaemonSet(r request) (runtime.Object, *apierrors.StatusError) {
	// A drain evicts the pod of a DaemonSet that it cannot find.
	for _, set := range append(c.daemonSets(), newDaemonSet(metav1.NamespaceSystem, controllerName)) {
		if set.key() == r.key() {
			return new(set.object()), nil
		}
	}
	return nil, notFound("daemonsets", r.name())
}
