package kubesim

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

// newNodeObject returns the Node object that the kubelet registers, with the labels that kops-controller adds at once.
func (n *Node) newNodeObject() *corev1.Node {
	zone, name := n.machine.Host.Zone, n.name()
	labels := map[string]string{
		corev1.LabelHostname: name, corev1.LabelTopologyZone: zone, corev1.LabelTopologyRegion: strings.TrimRight(zone, "abcdef"),
		corev1.LabelInstanceTypeStable: n.machine.Host.InstanceType,
	}
	maps.Copy(labels, n.machine.Config.Kubelet.Labels)
	maps.Copy(labels, n.identify())

	object := &corev1.Node{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Node"},
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name), ResourceVersion: "1", Labels: labels, CreationTimestamp: n.cluster.now()},
		Spec:       corev1.NodeSpec{ProviderID: "aws:///" + zone + "/" + name},
		Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: n.machine.Host.PrivateIP.String()}, {Type: corev1.NodeHostName, Address: name}},
			NodeInfo:  corev1.NodeSystemInfo{KubeletVersion: n.version()},
		},
	}
	for _, taint := range n.machine.Config.Kubelet.Taints { // KEY=VALUE:EFFECT
		rest, effect, _ := strings.Cut(taint, ":")
		key, value, _ := strings.Cut(rest, "=")
		object.Spec.Taints = append(object.Spec.Taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
	}
	return object
}

// conditions returns the node conditions that the kubelet and the node controller report.
func (n *Node) conditions(since metav1.Time) []corev1.NodeCondition {
	faults := n.cluster.currentFaults()
	ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "KubeletReady", LastHeartbeatTime: n.cluster.now(), LastTransitionTime: since}
	if changed := n.kubeletChanged.Load(); changed != nil {
		ready.LastTransitionTime = *changed
	}

	switch {
	case !n.isAlive():
		ready.Status, ready.Reason = corev1.ConditionUnknown, "NodeStatusUnknown"
	case n.isIn(faults.NotReady):
		ready.Status, ready.Reason, ready.Message = corev1.ConditionFalse, "KubeletNotReady", "container runtime network not ready: cni plugin not initialized"
	}
	if !n.isIn(faults.NetworkUnavailable) {
		return []corev1.NodeCondition{ready}
	}
	return []corev1.NodeCondition{
		{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue, Reason: "NoRouteCreated", Message: "Node created without a route", LastTransitionTime: since},
		ready,
	}
}

// renderNode returns a shallow copy with a status. That is safe because stored objects are replaced, and never modified.
func (c *Cluster) renderNode(name string) *corev1.Node {
	object := *c.objects[name]
	object.Status.Conditions = c.nodes[name].conditions(object.CreationTimestamp)
	return &object
}

// Nodes returns the Node objects, sorted by name. A node is named after the ID of its instance.
func (c *Cluster) Nodes() []corev1.Node {
	c.lock()
	defer c.unlock()

	return c.allNodes()
}

func (c *Cluster) allNodes() []corev1.Node {
	list := make([]corev1.Node, 0, len(c.objects))
	for _, n := range c.registeredNodes() {
		list = append(list, *c.renderNode(n.name()))
	}
	return list
}

// IsNodeReady reports whether the node's Ready condition is True.
func IsNodeReady(node corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// IsDrained reports whether a node is cordoned, and has only static pods and pods of DaemonSets.
func (c *Cluster) IsDrained(name string) bool {
	c.lock()
	defer c.unlock()

	return len(c.pods.byNode[name]) == 0 && c.objects[name] != nil && c.objects[name].Spec.Unschedulable
}

// UpdateNode changes the metadata or spec of a Node, if it exists. change must not call the cluster.
func (c *Cluster) UpdateNode(name string, change func(*corev1.Node)) {
	c.lock()
	defer c.unlock()

	if object := c.objects[name].DeepCopy(); object != nil {
		change(object)
		c.updateNode(object)
		c.labelFromTags(c.nodes[name])
	}
}

// SetVolumes sets the IDs of the EBS volumes that a Node's status reports as attached and in use.
func (c *Cluster) SetVolumes(name string, ids ...string) {
	var attached []corev1.AttachedVolume
	var inUse []corev1.UniqueVolumeName
	for _, id := range ids {
		volume := corev1.UniqueVolumeName("kubernetes.io/csi/ebs.csi.aws.com^" + id)
		attached = append(attached, corev1.AttachedVolume{Name: volume})
		inUse = append(inUse, volume)
	}

	c.UpdateNode(name, func(node *corev1.Node) {
		node.Status.VolumesAttached = attached
		node.Status.VolumesInUse = inUse
	})
}

// DeleteNode deletes a Node and its pods. [Node.Register] creates it again.
func (c *Cluster) DeleteNode(name string) {
	c.lock()
	defer c.unlock()

	delete(c.objects, name)
}

func (c *Cluster) listNodes(r request) (runtime.Object, *apierrors.StatusError) {
	return &corev1.NodeList{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"},
		Items:    filter(c.allNodes(), r.selector()),
	}, nil
}

func (c *Cluster) getNode(r request) (runtime.Object, *apierrors.StatusError) {
	if c.objects[r.name()] == nil {
		return nil, notFound("nodes", r.name())
	}
	return c.renderNode(r.name()), nil
}

// deleteNode removes the object. As in Kubernetes, the kubelet registers again only when it restarts.
func (c *Cluster) deleteNode(r request) (runtime.Object, *apierrors.StatusError) {
	if c.objects[r.name()] == nil {
		return nil, notFound("nodes", r.name())
	}
	delete(c.objects, r.name())
	return newSuccess(), nil
}

// patchNode applies a strategic merge patch or, for any other content type, a JSON merge patch.
func (c *Cluster) patchNode(r request) (runtime.Object, *apierrors.StatusError) {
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

	// The client sees its own patch, and not yet what kops-controller makes of it.
	response := c.renderNode(r.name())
	c.labelFromTags(c.nodes[r.name()])
	return response, nil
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
func (c *Cluster) updateNode(object *corev1.Node) {
	for key, value := range object.Labels {
		if before, found := c.objects[object.Name].Labels[key]; !found || before != value {
			c.nodes[object.Name].labeledAt[key] = c.config.Now()
		}
	}

	version, _ := strconv.Atoi(object.ResourceVersion) // only this package writes it
	object.ResourceVersion = strconv.Itoa(version + 1)
	c.objects[object.Name] = object
}
