package kopsnode

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
)

// The priority classes that kops validate cluster checks.
const (
	nodeCritical    = "system-node-critical"
	clusterCritical = "system-cluster-critical"
)

// crashBackOff is the kubelet's longest delay between two restarts of a container, in simulated time.
const crashBackOff = 5 * time.Minute

var podType = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}

// storedPod is a pod of a Deployment, or one that a user created. Static and DaemonSet pods are derived from their node.
type storedPod struct {
	object           corev1.Pod // without a status
	deployment       string     // NAMESPACE/NAME; empty if no controller replaces the pod
	started          time.Time  // when its containers start, once it has a node
	unreachableSince time.Time  // when its node was first seen down; zero while the node is up
}

// podState is the state of all containers of a pod.
type podState int

const (
	podStarting podState = iota
	podReady
	podUnready
	podCrashing
)

func stateOf(crashes bool) podState {
	if crashes {
		return podCrashing
	}
	return podReady
}

// withStatus returns the pod as the kubelet of this node reports it.
func (n *node) withStatus(pod corev1.Pod, state podState, started time.Time) corev1.Pod {
	since, address := metav1.NewTime(started), n.host.PrivateIP.String()
	container := corev1.ContainerStatus{Ready: state == podReady}
	pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, HostIP: address, PodIP: address, StartTime: &since}
	switch state {
	case podStarting:
		pod.Status.Phase = corev1.PodPending
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
	case podCrashing:
		container.RestartCount = 1 + int32(time.Since(started)/n.config.RealDuration(crashBackOff))
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: "back-off 5m0s restarting failed container"}
		container.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", FinishedAt: metav1.Now()}
		if n.currentFaults().SlowCrashes {
			container.LastTerminationState.Terminated.StartedAt = metav1.NewTime(time.Now().Add(-time.Minute))
			container.Ready, container.State = true, corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}
		}
	case podReady, podUnready:
		container.State.Running = &corev1.ContainerStateRunning{StartedAt: since}
	}
	for _, spec := range pod.Spec.Containers {
		container.Name = spec.Name
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, container)
	}
	condition := func(kind corev1.PodConditionType, isTrue bool) corev1.PodCondition {
		status := corev1.ConditionFalse
		if isTrue {
			status = corev1.ConditionTrue
		}
		return corev1.PodCondition{Type: kind, Status: status, LastTransitionTime: since}
	}
	// When a node goes down, the node controller changes only Ready. The rest stays as the kubelet last reported it.
	pod.Status.Conditions = []corev1.PodCondition{
		condition(corev1.PodReady, container.Ready && n.isAlive()), condition(corev1.ContainersReady, container.Ready), condition(corev1.PodScheduled, true),
	}
	return pod
}

func isReady(pod corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func (c *cluster) renderPod(p *storedPod) corev1.Pod {
	pod, on := p.object, c.nodes[p.object.Spec.NodeName]
	switch {
	case on == nil:
		pod.Status = corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable,
			Message: fmt.Sprintf("0/%d nodes are available", len(c.objects)), LastTransitionTime: pod.CreationTimestamp,
		}}}
		return pod
	case time.Now().Before(p.started):
		return on.withStatus(pod, podStarting, pod.CreationTimestamp.Time)
	}
	return on.withStatus(pod, stateOf(c.crashes(on, pod.Spec.PriorityClassName, p.deployment)), p.started)
}

// systemPods returns a node's static pods and DaemonSet pods.
func (c *cluster) systemPods(n *node, sets []daemonSet) []corev1.Pod {
	node, faults := c.objects[n.host.InstanceID], n.currentFaults()
	var list []corev1.Pod
	add := func(pod corev1.Pod, state podState) {
		list = append(list, n.withStatus(pod, state, node.CreationTimestamp.Time))
	}
	for _, name := range n.nodeup.EtcdClusters {
		add(staticPod(node, "etcd-manager-"+name), podReady) // it has no probe, so this says nothing about etcd
	}
	if len(n.managers) > 0 {
		state := podUnready
		if n.isServing() {
			state = podReady
		}
		add(staticPod(node, "kube-apiserver"), state)
		if !n.hasInstanceType(faults.MissingScheduler) {
			add(staticPod(node, "kube-scheduler"), state)
		}
		if n.hasInstanceType(faults.CrashControllerManager) {
			state = podCrashing
		}
		add(staticPod(node, "kube-controller-manager"), state)
	}
	for _, set := range sets {
		pod := nodePod(node, set.name, set.container, nodeCritical, controllerRef("apps/v1", "DaemonSet", set.name, set.uid()))
		pod.Namespace = set.namespace
		add(pod, stateOf(c.crashes(n, nodeCritical, set.key())))
	}
	return list
}

func staticPod(node *corev1.Node, app string) corev1.Pod {
	pod := nodePod(node, app, app, clusterCritical, controllerRef("v1", "Node", node.Name, node.UID))
	pod.Annotations, pod.Spec.HostNetwork = map[string]string{corev1.MirrorPodAnnotationKey: pod.Name}, true
	return pod
}

func nodePod(node *corev1.Node, app, container, priority string, owners []metav1.OwnerReference) corev1.Pod {
	name := app + "-" + node.Name
	return corev1.Pod{
		TypeMeta: podType,
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Namespace: metav1.NamespaceSystem, UID: types.UID(name), ResourceVersion: "1", CreationTimestamp: node.CreationTimestamp,
			Labels: map[string]string{"k8s-app": app}, OwnerReferences: owners,
		},
		Spec: corev1.PodSpec{NodeName: node.Name, PriorityClassName: priority, Containers: []corev1.Container{{Name: container}}},
	}
}

func controllerRef(apiVersion, kind, name string, uid types.UID) []metav1.OwnerReference {
	return []metav1.OwnerReference{{APIVersion: apiVersion, Kind: kind, Name: name, UID: uid, Controller: new(true)}}
}

// allPods returns every pod with its status: the stored ones by name, then those of each node.
func (c *cluster) allPods() []corev1.Pod {
	var list []corev1.Pod
	for _, key := range slices.Sorted(maps.Keys(c.pods)) {
		list = append(list, c.renderPod(c.pods[key]))
	}
	sets := c.daemonSets()
	for _, n := range c.registeredNodes() {
		list = append(list, c.systemPods(n, sets)...)
	}
	return list
}

func keyOf(object metav1.Object) string { return object.GetNamespace() + "/" + object.GetName() }

func (c *cluster) findPod(key string) (corev1.Pod, bool) {
	for _, pod := range c.allPods() {
		if keyOf(&pod) == key {
			return pod, true
		}
	}
	return corev1.Pod{}, false
}

func (c *cluster) listPods(r request) (any, *apierrors.StatusError) {
	list, selected := corev1.PodList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"}}, r.selector()
	for _, pod := range c.allPods() {
		if selected(&pod, fields.Set{"spec.nodeName": pod.Spec.NodeName, "status.phase": string(pod.Status.Phase)}) {
			list.Items = append(list.Items, pod)
		}
	}
	return list, nil
}

func (c *cluster) getPod(r request) (any, *apierrors.StatusError) {
	pod, found := c.findPod(r.key())
	if !found {
		return nil, notFound("pods", r.name())
	}
	return pod, nil
}

// createPod creates a pod, which must have a nodeName. The pod starts immediately, and replaces any pod of the same name.
func (c *cluster) createPod(r request) (any, *apierrors.StatusError) {
	var pod corev1.Pod
	if err := json.Unmarshal(r.body, &pod); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	if c.objects[pod.Spec.NodeName] == nil {
		return nil, notFound("nodes", pod.Spec.NodeName)
	}
	pod.Namespace = r.namespace()
	return c.renderPod(c.storePod(pod, "")), nil
}

func (c *cluster) storePod(pod corev1.Pod, deployment string) *storedPod {
	c.serial++
	if pod.Name == "" {
		pod.Name = fmt.Sprintf("%s%05d", pod.GenerateName, c.serial)
	}
	if len(pod.Spec.Containers) == 0 {
		pod.Spec.Containers = []corev1.Container{{Name: "app"}}
	}
	pod.TypeMeta, pod.UID, pod.ResourceVersion, pod.CreationTimestamp = podType, types.UID(fmt.Sprint("pod-", c.serial)), "1", metav1.Now()
	stored := &storedPod{object: pod, deployment: deployment, started: time.Now()}
	c.pods[keyOf(&pod)] = stored
	return stored
}

// deletePod removes a pod without a grace period.
func (c *cluster) deletePod(r request) (any, *apierrors.StatusError) {
	p := c.pods[r.key()]
	if p == nil {
		return nil, notFound("pods", r.name())
	}
	pod := c.renderPod(p)
	delete(c.pods, r.key())
	c.reconcilePods()
	return pod, nil
}
