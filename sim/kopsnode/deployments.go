package kopsnode

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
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
	// templateHash is the hash of every pod template. Templates never change in the simulation.
	templateHash     = "5d8f7c9b6"
	replicaSetSuffix = "-" + templateHash
)

// newCoreDNS returns the Deployment that every cluster has. Unlike kops's, it tolerates the control plane, so that a
// cluster without workers can be healthy.
func newCoreDNS() *appsv1.Deployment {
	return withDefaults(&appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "coredns"},
		Spec: appsv1.DeploymentSpec{Replicas: new(int32(2)), Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"k8s-app": "kube-dns"}},
			Spec: corev1.PodSpec{
				PriorityClassName: clusterCritical, Containers: []corev1.Container{{Name: "coredns"}},
				Tolerations: []corev1.Toleration{{Key: controlPlaneRole, Operator: corev1.TolerationOpExists}},
			},
		}},
	})
}

func withDefaults(d *appsv1.Deployment) *appsv1.Deployment {
	d.TypeMeta = metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"}
	d.UID, d.CreationTimestamp = types.UID("deployment-"+d.Namespace+"-"+d.Name), metav1.Now()
	if d.Spec.Replicas == nil {
		d.Spec.Replicas = new(int32(1))
	}
	return d
}

// reconcilePods does the work of the pod garbage collector, the ReplicaSet controller and the scheduler.
func (c *cluster) reconcilePods() {
	replicas := map[string]int32{}
	for key, p := range c.pods {
		if c.shouldDelete(p) {
			delete(c.pods, key)
		} else {
			replicas[p.deployment]++
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.deployments)) {
		for range *c.deployments[key].Spec.Replicas - replicas[key] {
			c.createReplica(c.deployments[key])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.pods)) {
		switch p := c.pods[key]; {
		case p.object.Spec.NodeName == "":
			p.object.Spec.NodeName, p.started = c.selectNode(p), time.Now().Add(c.region.config.RealDuration(podStartup))
		case p.deployment == coreDNSKey && c.isControlPlane(p.object.Spec.NodeName):
			c.moveToWorker(p)
		}
	}
}

func (c *cluster) shouldDelete(p *storedPod) bool {
	name := p.object.Spec.NodeName
	switch {
	case p.deployment != "" && c.deployments[p.deployment] == nil, name != "" && c.objects[name] == nil:
		return true
	case p.deployment == "" || name == "" || c.nodes[name].isAlive():
		p.unreachableSince = time.Time{}
		return false
	case p.unreachableSince.IsZero():
		p.unreachableSince = time.Now()
	}
	return time.Since(p.unreachableSince) >= c.region.config.RealDuration(unreachableToleration)
}

func (c *cluster) createReplica(d *appsv1.Deployment) *storedPod {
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
func (c *cluster) moveToWorker(p *storedPod) {
	if name := c.selectNode(p); name != "" && !c.isControlPlane(name) {
		delete(c.pods, keyOf(&p.object))
		c.createReplica(c.deployments[p.deployment]).object.Spec.NodeName = name
	}
}

func (c *cluster) isControlPlane(name string) bool {
	_, found := c.objects[name].Labels[controlPlaneRole]
	return found
}

// selectNode returns the name of the best node for a pod, or "" if none fits. It prefers workers, then nodes without
// a PreferNoSchedule taint, then those with the fewest replicas of the pod.
func (c *cluster) selectNode(p *storedPod) string {
	replicas := map[string]int{}
	for _, other := range c.pods {
		if other.deployment == p.deployment {
			replicas[other.object.Spec.NodeName]++
		}
	}
	best, lowest := "", []int(nil)
	for _, n := range c.registeredNodes() {
		name := n.host.InstanceID
		if !c.fits(p.object.Spec, n) {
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

func (c *cluster) fits(pod corev1.PodSpec, n *node) bool {
	faults, object := n.currentFaults(), c.objects[n.host.InstanceID]
	critical := pod.PriorityClassName == nodeCritical || pod.PriorityClassName == clusterCritical
	return n.isAlive() && !n.hasInstanceType(faults.NotReady) && !n.hasInstanceType(faults.NetworkUnavailable) && !object.Spec.Unschedulable &&
		(critical || !n.hasInstanceType(faults.RejectUserPods)) &&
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

func (c *cluster) createDeployment(r request) (any, *apierrors.StatusError) {
	var d appsv1.Deployment
	if err := json.Unmarshal(r.body, &d); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	d.Namespace = r.namespace()
	if c.deployments[keyOf(&d)] != nil {
		return nil, apierrors.NewAlreadyExists(appsv1.Resource("deployments"), d.Name)
	}
	c.deployments[keyOf(&d)] = withDefaults(&d)
	c.reconcilePods()
	return c.renderDeployment(&d), nil
}

func (c *cluster) renderDeployment(stored *appsv1.Deployment) *appsv1.Deployment {
	d := *stored
	d.Status = appsv1.DeploymentStatus{Replicas: *d.Spec.Replicas}
	for _, p := range c.pods {
		if p.deployment == keyOf(&d) && isReady(c.renderPod(p)) {
			d.Status.ReadyReplicas++
			d.Status.AvailableReplicas++
		}
	}
	return &d
}

func (c *cluster) listDeployments(r request) (any, *apierrors.StatusError) {
	list := appsv1.DeploymentList{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DeploymentList"}}
	for _, key := range slices.Sorted(maps.Keys(c.deployments)) {
		if d := c.deployments[key]; r.selector()(d, nil) {
			list.Items = append(list.Items, *c.renderDeployment(d))
		}
	}
	return list, nil
}

func (c *cluster) getDeployment(r request) (any, *apierrors.StatusError) {
	d := c.deployments[r.key()]
	if d == nil {
		return nil, notFound("deployments", r.name())
	}
	return c.renderDeployment(d), nil
}

func (c *cluster) deleteDeployment(r request) (any, *apierrors.StatusError) {
	if c.deployments[r.key()] == nil {
		return nil, notFound("deployments", r.name())
	}
	delete(c.deployments, r.key())
	return success, nil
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

func (c *cluster) getReplicaSet(r request) (any, *apierrors.StatusError) {
	key, found := strings.CutSuffix(r.key(), replicaSetSuffix)
	if !found || c.deployments[key] == nil {
		return nil, notFound("replicasets", r.name())
	}
	return replicaSetOf(c.renderDeployment(c.deployments[key])), nil
}

// listStatefulSets lists none: tests of StatefulSets use the real controllers of sim/kubetest.
func (*cluster) listStatefulSets(request) (any, *apierrors.StatusError) {
	return appsv1.StatefulSetList{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSetList"}}, nil
}
