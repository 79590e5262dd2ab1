package kopsnode

import (
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// object is the Node as its kubelet registers it.
func (n *node) object() *corev1.Node {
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

// current is the object with what the controllers of Kubernetes would see now.
func (n *node) current() corev1.Node {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	object := *n.cluster.objects[n.host.InstanceID].DeepCopy()
	status, reason := corev1.ConditionTrue, "KubeletReady"
	if n.ctx.Err() != nil {
		status, reason = corev1.ConditionUnknown, "NodeStatusUnknown"
	}
	object.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status, Reason: reason, LastHeartbeatTime: metav1.Now(), LastTransitionTime: object.CreationTimestamp}}
	return object
}

// pods are those that users created, and the static ones that matter to others. Those of etcd-manager have no probe: that they are ready
// says nothing of etcd.
func (n *node) pods() []corev1.Pod {
	list := n.listWorkloads()
	for _, name := range n.nodeup.EtcdClusters {
		list = append(list, n.pod("etcd-manager-"+name, true))
	}
	if len(n.managers) > 0 {
		for _, app := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
			list = append(list, n.pod(app, n.serving()))
		}
	}
	return list
}

func (n *node) pod(app string, ready bool) corev1.Pod {
	status := corev1.ConditionFalse
	if ready {
		status = corev1.ConditionTrue
	}
	name := app + "-" + n.host.InstanceID
	controls := true
	return corev1.Pod{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Namespace: metav1.NamespaceSystem, UID: types.UID(name), ResourceVersion: "1", Labels: map[string]string{"k8s-app": app},
			Annotations:     map[string]string{corev1.MirrorPodAnnotationKey: name},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: n.host.InstanceID, UID: types.UID(n.host.InstanceID), Controller: &controls}},
		},
		Spec: corev1.PodSpec{NodeName: n.host.InstanceID, HostNetwork: true, PriorityClassName: "system-cluster-critical", Containers: []corev1.Container{{Name: app}}},
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, PodIP: n.host.PrivateIP.String(), HostIP: n.host.PrivateIP.String(),
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: status}, {Type: corev1.ContainersReady, Status: status}},
		},
	}
}
