package kubesim

import (
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// These durations are in simulated time.
const (
	podStartup = 10 * time.Second
	// unreachableToleration is how long a pod stays on a node that is down: Kubernetes's default tolerationSeconds.
	unreachableToleration = 5 * time.Minute
)

const (
	coreDNSKey       = "kube-system/coredns"
	controlPlaneRole = "node-role.kubernetes.io/control-plane" // a label and a taint
	workerRole       = "node-role.kubernetes.io/node"          // a label
	// templateHash is the hash of every pod template. Templates never change in the simulation.
	templateHash     = "5d8f7c9b6"
	replicaSetSuffix = "-" + templateHash
)

// newCoreDNS returns the Deployment that every cluster has. Unlike kops's, it tolerates the control plane, so that a
// cluster without workers can be healthy.
func newCoreDNS() *appsv1.Deployment {
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "coredns"},
		Spec: appsv1.DeploymentSpec{Replicas: new(int32(2)), Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"k8s-app": "kube-dns"}},
			Spec: corev1.PodSpec{
				PriorityClassName: clusterCritical, Containers: []corev1.Container{{Name: "coredns"}},
				Tolerations: []corev1.Toleration{{Key: controlPlaneRole, Operator: corev1.TolerationOpExists}},
			},
		}},
	}
}

// NewDeployment returns a Deployment whose pods have the label app=NAME.
func NewDeployment(namespace, name string, replicas int) *appsv1.Deployment {
	podLabels := map[string]string{"app": name}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(replicas)),
			Selector: &metav1.LabelSelector{MatchLabels: podLabels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: podLabels}},
		},
	}
}

// ApplyDeployment creates or scales a Deployment. A change of its template affects only the pods that are created later.
func (c *Cluster) ApplyDeployment(d *appsv1.Deployment) {
	c.lock()
	defer c.unlock()

	c.storeDeployment(d.DeepCopy())
	c.reconcilePods()
}

// DeleteDeployment deletes a Deployment and its pods.
func (c *Cluster) DeleteDeployment(namespace, name string) {
	c.lock()
	defer c.unlock()

	delete(c.deployments, namespace+"/"+name)
}

func (c *Cluster) storeDeployment(d *appsv1.Deployment) {
	d.TypeMeta = metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"}
	d.UID = types.UID("deployment-" + d.Namespace + "-" + d.Name)
	d.CreationTimestamp = c.now()
	if d.Spec.Replicas == nil {
		d.Spec.Replicas = new(int32(1))
	}

	c.deployments[keyOf(d)] = d
}

// reconcilePods does the work of the pod garbage collector, the ReplicaSet controller and the scheduler.
func (c *Cluster) reconcilePods() {
	maps.DeleteFunc(c.pods, func(_ string, p *storedPod) bool { return c.shouldDelete(p) })
	c.scaleDeployments()

	for _, key := range slices.Sorted(maps.Keys(c.pods)) {
		switch p := c.pods[key]; {
		case p.object.Spec.NodeName == "":
			c.schedule(p)
		case p.deployment == coreDNSKey && !p.isTerminating() && c.isControlPlane(p.object.Spec.NodeName):
			c.moveToWorker(p)
		}
	}
}

// scaleDeployments creates the pods that are missing, and terminates the youngest where there are too many.
func (c *Cluster) scaleDeployments() {
	replicas := map[string]int32{}
	for _, key := range slices.Sorted(maps.Keys(c.pods)) {
		p := c.pods[key]
		if p.deployment == "" || p.isTerminating() {
			continue
		}

		replicas[p.deployment]++
		if replicas[p.deployment] > *c.deployments[p.deployment].Spec.Replicas {
			c.terminatePod(p)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(c.deployments)) {
		for range *c.deployments[key].Spec.Replicas - replicas[key] {
			c.createReplica(c.deployments[key])
		}
	}
}

func (c *Cluster) schedule(p *storedPod) {
	if name := c.selectNode(p); name != "" {
		p.object.Spec.NodeName = name
		p.started = c.now().Add(c.config.RealDuration(c.config.PodStartup()))
	}
}

func (c *Cluster) shouldDelete(p *storedPod) bool {
	name := p.object.Spec.NodeName
	switch {
	case p.deployment != "" && c.deployments[p.deployment] == nil, name != "" && c.objects[name] == nil:
		return true
	case p.isTerminating(): // only the kubelet can confirm that it has ended
		return c.nodes[name].isAlive() && !c.currentFaults().HangTerminations && !c.config.Now().Before(p.object.DeletionTimestamp.Time)
	case p.deployment == "" || name == "" || c.nodes[name].isAlive():
		p.unreachableSince = time.Time{}
		return false
	case p.unreachableSince.IsZero():
		p.unreachableSince = c.config.Now()
	}
	return c.now().Sub(p.unreachableSince) >= c.config.RealDuration(unreachableToleration)
}

func (c *Cluster) createReplica(d *appsv1.Deployment) *storedPod {
	set := replicaSetOf(d)
	return c.storePod(corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: d.Namespace, GenerateName: set.Name + "-",
			Labels:          labels.Merge(d.Spec.Template.Labels, labels.Set{appsv1.DefaultDeploymentUniqueLabelKey: templateHash}),
			OwnerReferences: controllerRef("apps/v1", "ReplicaSet", set.Name, set.UID),
		},
		Spec: d.Spec.Template.Spec,
	}, keyOf(d))
}

// moveToWorker replaces a pod on the control plane by one that has already started, if a worker can take it.
func (c *Cluster) moveToWorker(p *storedPod) {
	if name := c.selectNode(p); name != "" && !c.isControlPlane(name) {
		delete(c.pods, keyOf(&p.object))
		c.createReplica(c.deployments[p.deployment]).object.Spec.NodeName = name
	}
}

func (c *Cluster) isControlPlane(name string) bool {
	_, found := c.objects[name].Labels[controlPlaneRole]
	return found
}

// selectNode returns the name of the best node for a pod, or "" if none fits. It prefers workers, then nodes without
// a PreferNoSchedule taint, then those with the fewest replicas of the pod.
func (c *Cluster) selectNode(p *storedPod) string {
	replicas := map[string]int{}
	for _, other := range c.pods {
		if other.deployment == p.deployment {
			replicas[other.object.Spec.NodeName]++
		}
	}
	best, lowest := "", []int(nil)
	for _, n := range c.registeredNodes() {
		name := n.name()
		if !c.fits(p.object.Spec, n) {
			continue
		}
		if hasNoRoom := c.currentFaults().HasNoRoom; hasNoRoom != nil && hasNoRoom(name, replicas[name]) {
			continue
		}

		cost := []int{0, countUntolerated(p.object.Spec, c.objects[name], corev1.TaintEffectPreferNoSchedule), replicas[name]}
		if c.isControlPlane(name) {
			cost[0] = 1
		}
		if best == "" || slices.Compare(cost, lowest) < 0 {
			best, lowest = name, cost
		}
	}
	return best
}

func (c *Cluster) fits(pod corev1.PodSpec, n *Node) bool {
	faults, object := n.cluster.currentFaults(), c.objects[n.name()]
	critical := pod.PriorityClassName == nodeCritical || pod.PriorityClassName == clusterCritical
	return n.isAlive() && !n.isIn(faults.NotReady) && !n.isIn(faults.NetworkUnavailable) && !object.Spec.Unschedulable &&
		(critical || !n.isIn(faults.RejectUserPods)) &&
		labels.SelectorFromSet(pod.NodeSelector).Matches(labels.Set(object.Labels)) &&
		countUntolerated(pod, object, corev1.TaintEffectNoSchedule, corev1.TaintEffectNoExecute) == 0
}

func countUntolerated(pod corev1.PodSpec, node *corev1.Node, effects ...corev1.TaintEffect) (count int) {
	for _, taint := range node.Spec.Taints {
		tolerates := func(t corev1.Toleration) bool {
			return (t.Key == "" || t.Key == taint.Key) && (t.Effect == "" || t.Effect == taint.Effect) &&
				(t.Operator == corev1.TolerationOpExists || t.Value == taint.Value)
		}
		if slices.Contains(effects, taint.Effect) && !slices.ContainsFunc(pod.Tolerations, tolerates) {
			count++
		}
	}
	return count
}

func (c *Cluster) createDeployment(r request) (runtime.Object, *apierrors.StatusError) {
	var d appsv1.Deployment
	if err := r.decode(&d); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	d.Namespace = r.namespace()
	if c.deployments[keyOf(&d)] != nil {
		return nil, apierrors.NewAlreadyExists(appsv1.Resource("deployments"), d.Name)
	}
	c.storeDeployment(&d)
	c.reconcilePods()
	return c.renderDeployment(&d), nil
}

func (c *Cluster) renderDeployment(stored *appsv1.Deployment) *appsv1.Deployment {
	d := *stored
	d.Status = appsv1.DeploymentStatus{Replicas: *d.Spec.Replicas}
	for _, p := range c.pods {
		if p.deployment == keyOf(&d) && IsPodReady(c.renderPod(p)) {
			d.Status.ReadyReplicas++
			d.Status.AvailableReplicas++
		}
	}
	return &d
}

func (c *Cluster) listDeployments(r request) (runtime.Object, *apierrors.StatusError) {
	list := appsv1.DeploymentList{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DeploymentList"}}
	for _, key := range slices.Sorted(maps.Keys(c.deployments)) {
		if d := c.deployments[key]; r.selector()(d) {
			list.Items = append(list.Items, *c.renderDeployment(d))
		}
	}
	return &list, nil
}

func (c *Cluster) getDeployment(r request) (runtime.Object, *apierrors.StatusError) {
	d := c.deployments[r.key()]
	if d == nil {
		return nil, notFound("deployments", r.name())
	}
	return c.renderDeployment(d), nil
}

func (c *Cluster) deleteDeployment(r request) (runtime.Object, *apierrors.StatusError) {
	if c.deployments[r.key()] == nil {
		return nil, notFound("deployments", r.name())
	}
	delete(c.deployments, r.key())
	return newSuccess(), nil
}

func replicaSetOf(d *appsv1.Deployment) appsv1.ReplicaSet {
	return appsv1.ReplicaSet{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "ReplicaSet"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: d.Namespace, Name: d.Name + replicaSetSuffix, UID: d.UID + replicaSetSuffix,
			OwnerReferences: controllerRef("apps/v1", "Deployment", d.Name, d.UID),
		},
		Spec:   appsv1.ReplicaSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template},
		Status: appsv1.ReplicaSetStatus{Replicas: d.Status.Replicas, ReadyReplicas: d.Status.ReadyReplicas, AvailableReplicas: d.Status.AvailableReplicas},
	}
}

func (c *Cluster) getReplicaSet(r request) (runtime.Object, *apierrors.StatusError) {
	key, found := strings.CutSuffix(r.key(), replicaSetSuffix)
	if !found || c.deployments[key] == nil {
		return nil, notFound("replicasets", r.name())
	}
	return new(replicaSetOf(c.renderDeployment(c.deployments[key]))), nil
}

// listStatefulSets lists none: tests of StatefulSets use the real controllers of sim/kubetest.
func (*Cluster) listStatefulSets(request) (runtime.Object, *apierrors.StatusError) {
	return &appsv1.StatefulSetList{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSetList"}}, nil
}
