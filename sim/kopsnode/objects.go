package kopsnode

import (
	"encoding/json"
	"errors"
	"maps"
	"strconv"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

// newNodeObject returns the Node object that the kubelet registers.
func (n *node) newNodeObject() *corev1.Node {
	zone, name := n.host.Zone, n.host.InstanceID
	labels := map[string]string{
		corev1.LabelHostname: name, corev1.LabelTopologyZone: zone, corev1.LabelTopologyRegion: strings.TrimRight(zone, "abcdef"),
		corev1.LabelInstanceTypeStable: n.host.InstanceType,
	}
	maps.Copy(labels, n.nodeup.Kubelet.Labels)
	object := &corev1.Node{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Node"},
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name), ResourceVersion: "1", Labels: labels, CreationTimestamp: metav1.Now()},
		Spec:       corev1.NodeSpec{ProviderID: "aws:///" + zone + "/" + name},
		Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: n.host.PrivateIP.String()}, {Type: corev1.NodeHostName, Address: name}},
			NodeInfo:  corev1.NodeSystemInfo{KubeletVersion: "v" + strings.TrimPrefix(n.nodeup.KubernetesVersion, "v")},
		},
	}
	for _, taint := range n.nodeup.Kubelet.Taints { // KEY=VALUE:EFFECT
		rest, effect, _ := strings.Cut(taint, ":")
		key, value, _ := strings.Cut(rest, "=")
		object.Spec.Taints = append(object.Spec.Taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
	}
	return object
}

// conditions returns the node conditions that the kubelet and the node controller report.
func (n *node) conditions(since metav1.Time) []corev1.NodeCondition {
	faults := n.currentFaults()
	ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "KubeletReady", LastHeartbeatTime: metav1.Now(), LastTransitionTime: since}
	switch {
	case !n.isAlive():
		ready.Status, ready.Reason = corev1.ConditionUnknown, "NodeStatusUnknown"
	case n.hasInstanceType(faults.NotReady):
		ready.Status, ready.Reason, ready.Message = corev1.ConditionFalse, "KubeletNotReady", "container runtime network not ready: cni plugin not initialized"
	}
	if !n.hasInstanceType(faults.NetworkUnavailable) {
		return []corev1.NodeCondition{ready}
	}
	return []corev1.NodeCondition{
		{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue, Reason: "NoRouteCreated", Message: "Node created without a route", LastTransitionTime: since},
		ready,
	}
}

func (n *node) isAlive() bool { return n.ctx.Err() == nil }

func (c *cluster) renderNode(name string) *corev1.Node {
	object := c.objects[name].DeepCopy()
	object.Status.Conditions = c.nodes[name].conditions(object.CreationTimestamp)
	return object
}

func (c *cluster) listNodes(r request) (any, *apierrors.StatusError) {
	list, selected := corev1.NodeList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"}}, r.selector()
	for _, n := range c.registeredNodes() {
		if object := c.renderNode(n.host.InstanceID); selected(object, nil) {
			list.Items = append(list.Items, *object)
		}
	}
	return list, nil
}

func (c *cluster) getNode(r request) (any, *apierrors.StatusError) {
	if c.objects[r.name()] == nil {
		return nil, notFound("nodes", r.name())
	}
	return c.renderNode(r.name()), nil
}

// deleteNode removes the object. As in Kubernetes, the kubelet registers again only when it restarts.
func (c *cluster) deleteNode(r request) (any, *apierrors.StatusError) {
	if c.objects[r.name()] == nil {
		return nil, notFound("nodes", r.name())
	}
	delete(c.objects, r.name())
	return success, nil
}

// patchNode applies a strategic merge patch or, for any other content type, a JSON merge patch.
func (c *cluster) patchNode(r request) (any, *apierrors.StatusError) {
	old := c.objects[r.name()]
	if old == nil {
		return nil, notFound("nodes", r.name())
	}
	patched, err := applyPatch(old, r)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	if patched.ResourceVersion != "" && patched.ResourceVersion != old.ResourceVersion {
		return nil, apierrors.NewConflict(corev1.Resource("nodes"), r.name(), errors.New("the object has been modified; please apply your changes to the latest version and try again"))
	}
	patched.Name, patched.ResourceVersion = old.Name, old.ResourceVersion
	c.updateNode(patched)
	return c.renderNode(r.name()), nil
}

func applyPatch(old *corev1.Node, r request) (*corev1.Node, error) {
	data, err := json.Marshal(old)
	if err != nil {
		return nil, err
	}
	if r.Header.Get("Content-Type") == string(types.StrategicMergePatchType) {
		data, err = strategicpatch.StrategicMergePatch(data, r.body, old)
	} else {
		data, err = jsonpatch.MergePatch(data, r.body)
	}
	if err != nil {
		return nil, err
	}
	var patched corev1.Node
	return &patched, json.Unmarshal(data, &patched)
}

// updateNode stores a Node with the next resource version.
func (c *cluster) updateNode(object *corev1.Node) {
	version, _ := strconv.Atoi(object.ResourceVersion) // only this package writes it
	object.ResourceVersion = strconv.Itoa(version + 1)
	c.objects[object.Name] = object
}
