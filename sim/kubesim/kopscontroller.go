package kubesim

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// LabelTagPrefix begins the key of each tag that kops derives from a node label.
const LabelTagPrefix = "k8s.io/cluster-autoscaler/node-template/label/"

// statusReportPeriod is how often an idle kubelet updates its Node, in simulated time: the default nodeStatusReportFrequency.
const statusReportPeriod = 5 * time.Minute

// LabelsInTags returns the node labels that an instance's tags stand for.
func LabelsInTags(tags map[string]string) map[string]string {
	labels := map[string]string{}
	for key, value := range tags {
		if label, isLabel := strings.CutPrefix(key, LabelTagPrefix); isLabel {
			labels[label] = value
		}
	}
	return labels
}

// identify returns the labels that kops-controller wants the node to have now.
func (n *Node) identify() map[string]string {
	n.identifiedAt = n.cluster.config.Now()
	if n.machine.Host.CurrentTags == nil {
		return nil
	}
	return LabelsInTags(n.machine.Host.CurrentTags())
}

// labelFromTags does what kops-controller does whenever a Node changes. It adds and overwrites labels, and leaves a label whose tag
// is gone. The real one also removes the label of a role that the tags lack, which would break tests that tag instances by hand.
func (c *Cluster) labelFromTags(n *Node) {
	object := c.objects[n.name()]

	labels := map[string]string{}
	maps.Copy(labels, object.Labels)
	maps.Copy(labels, n.identify())
	if maps.Equal(labels, object.Labels) {
		return
	}

	object = object.DeepCopy()
	object.Labels = labels
	c.updateNode(object)
}

// labelReportingNodes lets kops-controller see each kubelet's periodic status report. A label's tag so reaches the Node within
// minutes, even if no client patches it.
func (c *Cluster) labelReportingNodes() {
	lastDue := c.config.Now().Add(-c.config.RealDuration(statusReportPeriod))
	for name, n := range c.nodes {
		if !n.identifiedAt.After(lastDue) && c.objects[name] != nil && n.isAlive() {
			c.labelFromTags(n)
		}
	}
}

// A controllerPod is the pod of kops-controller on one control-plane node.
type controllerPod struct {
	created time.Time
	// roles are those that its ConfigMap had when it started (cmd/kops-controller/main.go reads the file once).
	roles []string
}

const (
	controllerName  = "kops-controller"
	controllerAddon = controllerName + ".addons.k8s.io"
)

var nodesRoles = regexp.MustCompile(`"nodesRoles":\[(.*?)\]`)

// parseNodeRoles returns the roles that kops-controller's addon lists.
func parseNodeRoles(manifest []byte) []string {
	match := nodesRoles.FindSubmatch(manifest)
	if match == nil {
		return nil
	}
	return strings.Split(strings.ReplaceAll(string(match[1]), `"`, ""), ",")
}

// startControllers gives each control-plane node that has none a pod of kops-controller. The DaemonSet's strategy is OnDelete, so an
// update of the addon leaves the others alone.
func (c *Cluster) startControllers() {
	addon := c.addons[controllerAddon]
	for _, name := range c.controlPlane {
		if n := c.nodes[name]; addon != nil && n != nil && n.controller == nil {
			n.controller = &controllerPod{created: c.config.Now(), roles: addon.nodeRoles}
		}
	}
}

// restartController replaces a pod of kops-controller, given as NAMESPACE/NAME. It returns false for any other pod.
func (c *Cluster) restartController(pod string) bool {
	node, isController := strings.CutPrefix(pod, metav1.NamespaceSystem+"/"+controllerName+"-")
	if !isController || c.nodes[node] == nil {
		return false
	}

	c.nodes[node].controller = nil
	c.startControllers()
	return true
}

// renderController returns the node's pod of kops-controller. Only one that was restarted takes time to become ready.
func (c *Cluster) renderController(n *Node) corev1.Pod {
	set := newDaemonSet(metav1.NamespaceSystem, controllerName)
	node := c.objects[n.name()]
	pod := nodePod(node, set.name, set.container, clusterCritical, controllerRef("apps/v1", "DaemonSet", set.name, set.uid()))
	pod.CreationTimestamp = metav1.NewTime(n.controller.created)

	started := n.controller.created.Add(c.config.RealDuration(podStartup))
	isRestarted := n.controller.created.After(c.addonsUpdatedAt) && node.CreationTimestamp.Time.Before(c.addonsUpdatedAt)
	if isRestarted && c.config.Now().Before(started) {
		return n.withStatus(pod, podStarting, n.controller.created)
	}
	return n.withStatus(pod, podReady, n.controller.created)
}

// Admits reports whether the kops-controller on this control-plane node lets an instance with an IAM role join.
func (n *Node) Admits(role string) bool {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return n.controller == nil || slices.Contains(n.controller.roles, role)
}
