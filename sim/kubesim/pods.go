package kubesim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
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
	key              string     // NAMESPACE/NAME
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

// withFaults returns the state of a pod after the faults that select single pods.
func (n *Node) withFaults(pod *corev1.Pod, state podState) podState {
	faults := n.cluster.currentFaults()
	switch {
	case state != podReady:
		return state
	case faults.FailsReadiness != nil && faults.FailsReadiness(*pod):
		return podUnready
	case faults.Crashes != nil && faults.Crashes(*pod, n.machine.Host.InstanceType):
		return podCrashing
	}
	return podReady
}

// isReady is [IsPodReady] without the cost of rendering the pod.
func (c *Cluster) isReady(p *storedPod) bool {
	on := c.nodes[p.object.Spec.NodeName]
	if on == nil || !on.isAlive() || p.isTerminating() || c.config.Now().Before(p.started) {
		return false
	}

	state := on.withFaults(&p.object, stateOf(c.crashes(on, p.object.Spec.PriorityClassName, p.deployment)))
	return state == podReady || (state == podCrashing && c.currentFaults().SlowCrashes)
}

// withStatus returns the pod as the kubelet of this node reports it.
func (n *Node) withStatus(pod corev1.Pod, state podState, started time.Time) corev1.Pod {
	state = n.withFaults(&pod, state)

	since, address := metav1.NewTime(started), n.machine.Host.PrivateIP.String()
	now := n.cluster.now()
	container := corev1.ContainerStatus{Ready: state == podReady}
	pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, HostIP: address, PodIP: address, StartTime: &since}
	switch state {
	case podStarting:
		pod.Status.Phase = corev1.PodPending
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
	case podCrashing:
		container.RestartCount = 1 + int32(now.Sub(started)/n.cluster.config.RealDuration(crashBackOff))
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: "back-off 5m0s restarting failed container"}
		container.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", FinishedAt: now}
		if n.cluster.currentFaults().SlowCrashes {
			container.LastTerminationState.Terminated.StartedAt = metav1.NewTime(now.Add(-time.Minute))
			container.Ready, container.State = true, corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}}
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

// IsPodReady reports whether the pod is ready and not terminating.
func IsPodReady(pod corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func (c *Cluster) renderPod(p *storedPod) corev1.Pod {
	pod, on := p.object, c.nodes[p.object.Spec.NodeName]
	switch {
	case on == nil:
		pod.Status = corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable,
			Message: fmt.Sprintf("0/%d nodes are available", len(c.objects)), LastTransitionTime: pod.CreationTimestamp,
		}}}
		return pod
	case c.config.Now().Before(p.started):
		return on.withStatus(pod, podStarting, pod.CreationTimestamp.Time)
	}
	return on.withStatus(pod, stateOf(c.crashes(on, pod.Spec.PriorityClassName, p.deployment)), p.started)
}

// appendSystemPods appends a node's static pods and DaemonSet pods.
func (c *Cluster) appendSystemPods(list []corev1.Pod, n *Node, sets []daemonSet) []corev1.Pod {
	node, faults := c.objects[n.name()], n.cluster.currentFaults()
	add := func(pod corev1.Pod, state podState) {
		list = append(list, n.withStatus(pod, state, node.CreationTimestamp.Time))
	}
	for _, name := range n.machine.Config.EtcdClusters {
		if !faults.MissingEtcdPods {
			add(staticPod(node, "etcd-manager-"+name), podReady) // it has no probe, so this says nothing about etcd
		}
	}
	if n.machine.isControlPlane() {
		state := podUnready
		if n.isServing() {
			state = podReady
		}
		add(staticPod(node, "kube-apiserver"), state)
		if !n.isIn(faults.MissingScheduler) {
			add(staticPod(node, "kube-scheduler"), state)
		}
		if n.isIn(faults.CrashControllerManager) {
			state = podCrashing
		}
		add(staticPod(node, "kube-controller-manager"), state)
	}
	if n.controller != nil {
		list = append(list, c.renderController(n))
	}
	for _, set := range sets {
		if set.selects(node) {
			list = append(list, c.renderDaemonPod(set, n))
		}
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

// Pods returns the pods of one namespace, or of all if it is "".
func (c *Cluster) Pods(namespace string) []corev1.Pod {
	c.lock()
	defer c.unlock()

	return c.renderPods(namespace, c.pods.list(namespace), c.registeredNodes())
}

// renderPods returns pods of a namespace with their status: the given stored ones, then the system pods of the given nodes.
func (c *Cluster) renderPods(namespace string, stored []*storedPod, nodes []*Node) []corev1.Pod {
	// The static pods are in kube-system, which always has a DaemonSet.
	sets := c.daemonSets()
	hasSystemPods := slices.ContainsFunc(sets, func(set daemonSet) bool { return set.namespace == namespace })
	if namespace != metav1.NamespaceAll && !hasSystemPods {
		nodes = nil
	}

	// Growing the list would cost more than filling it.
	size := len(stored) + len(nodes)*len(sets)
	for _, n := range nodes {
		if n.machine.isControlPlane() {
			size += len(n.machine.Config.EtcdClusters) + 3 // the API server, the scheduler and the controller manager
		}
	}

	list := make([]corev1.Pod, 0, size)
	for _, p := range stored {
		list = append(list, c.renderPod(p))
	}
	for _, n := range nodes {
		list = c.appendSystemPods(list, n, sets)
	}
	return filter(list, func(pod metav1.Object) bool { return isInNamespace(pod, namespace) })
}

func keyOf(object metav1.Object) string { return object.GetNamespace() + "/" + object.GetName() }

func (c *Cluster) listPods(r request) (runtime.Object, *apierrors.StatusError) {
	// A drain asks for one node, so the pods of the others need not be rendered.
	var pods []corev1.Pod
	if name, found := strings.CutPrefix(r.FormValue("fieldSelector"), "spec.nodeName="); found && c.objects[name] != nil {
		pods = c.renderPods(r.namespace(), c.pods.byNode[name], []*Node{c.nodes[name]})
	} else {
		pods = c.renderPods(r.namespace(), c.pods.list(r.namespace()), c.registeredNodes())
	}

	return &corev1.PodList{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"},
		Items:    filter(pods, r.selector()),
	}, nil
}

func (c *Cluster) getPod(r request) (runtime.Object, *apierrors.StatusError) {
	if p := c.pods.byKey[r.key()]; p != nil {
		return new(c.renderPod(p)), nil
	}

	// The name of a system pod ends in that of its node.
	var nodes []*Node
	for name := range c.objects {
		if strings.HasSuffix(r.name(), name) {
			nodes = append(nodes, c.nodes[name])
		}
	}

	for _, pod := range c.renderPods(r.namespace(), nil, nodes) {
		if pod.Name == r.name() {
			return new(pod), nil
		}
	}
	return nil, notFound("pods", r.name())
}

// NewJobPod returns the pod JOB-NODE, with the label app=JOB. A drain must evict it, and nothing waits for a replacement.
func NewJobPod(namespace, job, node string) corev1.Pod {
	return corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:       namespace,
			Name:            job + "-" + node,
			Labels:          map[string]string{"app": job},
			OwnerReferences: controllerRef("batch/v1", "Job", job, types.UID("job-"+job)),
		},
		Spec: corev1.PodSpec{NodeName: node},
	}
}

// CreatePod creates a pod that no controller replaces. With a nodeName it starts immediately, and otherwise it is scheduled.
func (c *Cluster) CreatePod(pod corev1.Pod) {
	c.lock()
	defer c.unlock()

	c.storePod(pod, "")
	c.reconcilePods()
}

// createPod creates a pod, which must have a nodeName. The pod starts immediately, and replaces any pod of the same name.
func (c *Cluster) createPod(r request) (runtime.Object, *apierrors.StatusError) {
	var pod corev1.Pod
	if err := r.decode(&pod); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	if c.objects[pod.Spec.NodeName] == nil {
		return nil, notFound("nodes", pod.Spec.NodeName)
	}
	pod.Namespace = r.namespace()
	return new(c.renderPod(c.storePod(pod, ""))), nil
}

func (c *Cluster) storePod(pod corev1.Pod, deployment string) *storedPod {
	c.serial++
	if pod.Name == "" {
		pod.Name = fmt.Sprintf("%s%05d", pod.GenerateName, c.serial)
	}
	if len(pod.Spec.Containers) == 0 {
		pod.Spec.Containers = []corev1.Container{{Name: "app"}}
	}
	pod.TypeMeta, pod.UID, pod.ResourceVersion, pod.CreationTimestamp = podType, types.UID(fmt.Sprint("pod-", c.serial)), "1", c.now()
	stored := &storedPod{key: keyOf(&pod), object: pod, deployment: deployment, started: c.config.Now()}
	c.pods.add(stored)
	return stored
}

// DeletePod removes a pod without a grace period, and without calling [Config.OnEviction].
func (c *Cluster) DeletePod(namespace, name string) {
	c.lock()
	defer c.unlock()

	if p := c.pods.byKey[namespace+"/"+name]; p != nil {
		c.pods.remove(p.key)
		c.reconcileDeployment(p.deployment)
	}
}

// DeletePods is [Cluster.DeletePod] for all pods of a namespace, except static ones and those of DaemonSets.
func (c *Cluster) DeletePods(namespace string) {
	c.lock()
	defer c.unlock()

	for _, p := range c.pods.list(namespace) {
		c.pods.remove(p.key)
	}
	c.reconcilePods()
}

// deletePod terminates a pod within [Config.PodShutdown].
func (c *Cluster) deletePod(r request) (runtime.Object, *apierrors.StatusError) {
	p := c.pods.byKey[r.key()]
	if p == nil {
		return nil, notFound("pods", r.name())
	}
	pod := c.renderPod(p)
	if p.isTerminating() {
		return &pod, nil
	}

	c.terminatePod(p)
	if d := c.deployments[p.deployment]; d != nil && c.currentFaults().ReturnEvictedPods {
		c.pods.bind(c.createReplica(d), pod.Spec.NodeName)
	}
	c.reconcileDeployment(p.deployment)

	if c.config.OnEviction != nil {
		c.evicted = append(c.evicted, pod)
	}
	return &pod, nil
}

func (c *Cluster) terminatePod(p *storedPod) {
	if c.config.PodShutdown == 0 || p.object.Spec.NodeName == "" {
		c.pods.remove(p.key)
		return
	}

	grace := c.config.RealDuration(c.config.PodShutdown)
	p.object.DeletionTimestamp = new(metav1.NewTime(c.now().Add(grace)))
	p.object.DeletionGracePeriodSeconds = new(int64(grace.Seconds()))
}

func (p *storedPod) isTerminating() bool { return p.object.DeletionTimestamp != nil }
