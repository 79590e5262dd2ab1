package kubesim

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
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
	// revisionKey is the annotation that numbers the revisions of a Deployment, from 1.
	revisionKey = "deployment.kubernetes.io/revision"
	// firstTemplateHash is the hash of every first revision. Later ones count up from it.
	firstTemplateHash int64 = 0x5d8f7c9b6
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
	c.reconcileDeployment(keyOf(d))
}

// ReviseDeployment makes d a new revision of its Deployment, and replaces all pods at once.
func (c *Cluster) ReviseDeployment(d *appsv1.Deployment) {
	c.lock()
	defer c.unlock()

	d = d.DeepCopy()
	c.storeDeployment(d)
	d.Annotations[revisionKey] = strconv.FormatInt(revisionOf(d)+1, 10)

	for _, p := range slices.Clone(c.pods.byDeployment[keyOf(d)]) {
		if !p.isTerminating() {
			c.terminatePod(p)
		}
	}
	c.reconcileDeployment(keyOf(d))
}

func revisionOf(d *appsv1.Deployment) int64 {
	revision, _ := strconv.ParseInt(d.Annotations[revisionKey], 10, 64) // only this package writes it
	return revision
}

func templateHashOf(d *appsv1.Deployment) string {
	return strconv.FormatInt(firstTemplateHash+revisionOf(d)-1, 16)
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
	d.CreationTimestamp, d.Generation = c.now(), 1
	revision := "1"
	if before := c.deployments[keyOf(d)]; before != nil {
		d.CreationTimestamp, d.Generation = before.CreationTimestamp, before.Generation+1
		revision = before.Annotations[revisionKey]
	}
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, revisionKey, revision)
	if d.Spec.Replicas == nil {
		d.Spec.Replicas = new(int32(1))
	}

	c.deployments[keyOf(d)] = d
}

// reconcilePods does the work of the pod garbage collector, the ReplicaSet controller and the scheduler.
func (c *Cluster) reconcilePods() {
	for key, p := range c.pods.byKey {
		if c.shouldDelete(p) {
			c.pods.remove(key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.deployments)) {
		c.scaleDeployment(key)
	}

	for _, p := range slices.Clone(c.pods.byDeployment[coreDNSKey]) {
		if node := p.object.Spec.NodeName; node != "" && !p.isTerminating() && c.isControlPlane(node) {
			c.moveToWorker(p)
		}
	}
	for _, p := range slices.Clone(c.pods.byNode[""]) {
		c.schedule(p)
	}
}

// reconcileDeployment is [Cluster.reconcilePods] for the pods of one Deployment. With "" it schedules those that have none.
func (c *Cluster) reconcileDeployment(key string) {
	if c.deployments[key] != nil {
		c.scaleDeployment(key)
	}
	for _, p := range c.pods.byDeployment[key] {
		if p.object.Spec.NodeName == "" {
			c.schedule(p)
		}
	}
}

// scaleDeployment creates the pods that are missing, and terminates the youngest if there are too many.
func (c *Cluster) scaleDeployment(key string) {
	wanted := int(*c.deployments[key].Spec.Replicas)
	live := slices.DeleteFunc(slices.Clone(c.pods.byDeployment[key]), (*storedPod).isTerminating)

	for _, p := range live[min(wanted, len(live)):] {
		c.terminatePod(p)
	}
	for range wanted - len(live) {
		c.createReplica(c.deployments[key])
	}
}

func (c *Cluster) schedule(p *storedPod) {
	if name := c.selectNode(p); name != "" {
		c.pods.bind(p, name)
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
			Labels:          labels.Merge(d.Spec.Template.Labels, labels.Set{appsv1.DefaultDeploymentUniqueLabelKey: templateHashOf(d)}),
			OwnerReferences: controllerRef("apps/v1", "ReplicaSet", set.Name, set.UID),
		},
		Spec: d.Spec.Template.Spec,
	}, keyOf(d))
}

// moveToWorker replaces a pod on the control plane by one that has already started, if a worker can take it.
func (c *Cluster) moveToWorker(p *storedPod) {
	if name := c.selectNode(p); name != "" && !c.isControlPlane(name) {
		c.pods.remove(p.key)
		c.pods.bind(c.createReplica(c.deployments[p.deployment]), name)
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
	for _, other := range c.pods.byDeployment[p.deployment] {
		replicas[other.object.Spec.NodeName]++
	}

	var best string
	var lowest [5]int
	for name, object := range c.objects {
		cost := [5]int{0, countUntolerated(&p.object.Spec, object, corev1.TaintEffectPreferNoSchedule), replicas[name]}
		if _, isControlPlane := object.Labels[controlPlaneRole]; isControlPlane {
			cost[0] = 1
		}
		if c.config.MaxPods > 0 {
			cost[3] = len(c.pods.byNode[name])
			cost[4] = scatter(name, c.serial)
		}

		isBetter := best == "" || cmp.Or(slices.Compare(cost[:], lowest[:]), cmp.Compare(name, best)) < 0
		if isBetter && c.fits(&p.object.Spec, c.nodes[name]) && c.hasRoom(name, replicas[name]) {
			best = name
			lowest = cost
		}
	}
	return best
}

// scatter stands for the scheduler's random choice among equal nodes. In the order of names, neighbors would share all their workloads.
func scatter(node string, seed int) int {
	const prime = 16777619 // of FNV
	hash := uint32(seed) * prime
	for _, letter := range []byte(node) {
		hash = (hash ^ uint32(letter)) * prime
	}
	return int(hash)
}

// hasRoom reports whether a node can take one more pod of a Deployment of which it has this many.
func (c *Cluster) hasRoom(node string, replicas int) bool {
	if c.config.MaxPods > 0 && len(c.pods.byNode[node]) >= c.config.MaxPods {
		return false
	}

	hasNoRoom := c.currentFaults().HasNoRoom
	return hasNoRoom == nil || !hasNoRoom(node, replicas)
}

func (c *Cluster) fits(pod *corev1.PodSpec, n *Node) bool {
	faults, object := n.cluster.currentFaults(), c.objects[n.name()]
	critical := pod.PriorityClassName == nodeCritical || pod.PriorityClassName == clusterCritical
	return n.isAlive() && !n.isIn(faults.NotReady) && !n.isIn(faults.NetworkUnavailable) && !object.Spec.Unschedulable &&
		(critical || !n.isIn(faults.RejectUserPods)) &&
		labels.SelectorFromSet(pod.NodeSelector).Matches(labels.Set(object.Labels)) &&
		countUntolerated(pod, object, corev1.TaintEffectNoSchedule, corev1.TaintEffectNoExecute) == 0
}

func countUntolerated(pod *corev1.PodSpec, node *corev1.Node, effects ...corev1.TaintEffect) (count int) {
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
	ready := int32(c.countReady(keyOf(&d)))
	d.Status = appsv1.DeploymentStatus{
		ObservedGeneration: d.Generation,
		Replicas:           *d.Spec.Replicas,
		UpdatedReplicas:    *d.Spec.Replicas,
		ReadyReplicas:      ready,
		AvailableReplicas:  ready,
	}
	return &d
}

// CountReady counts the ready pods of a Deployment.
func (c *Cluster) CountReady(namespace, name string) int {
	c.lock()
	defer c.unlock()

	return c.countReady(namespace + "/" + name)
}

func (c *Cluster) countReady(deployment string) (count int) {
	for _, p := range c.pods.byDeployment[deployment] {
		if c.isReady(p) {
			count++
		}
	}
	return count
}

func (c *Cluster) listDeployments(r request) (runtime.Object, *apierrors.StatusError) {
	list := appsv1.DeploymentList{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DeploymentList"}}
	isSelected := r.selector()
	for _, key := range slices.Sorted(maps.Keys(c.deployments)) {
		if d := c.deployments[key]; isSelected(d) {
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
	suffix := "-" + templateHashOf(d)
	return appsv1.ReplicaSet{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "ReplicaSet"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: d.Namespace, Name: d.Name + suffix, UID: d.UID + types.UID(suffix),
			OwnerReferences: controllerRef("apps/v1", "Deployment", d.Name, d.UID),
		},
		Spec:   appsv1.ReplicaSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template},
		Status: appsv1.ReplicaSetStatus{Replicas: d.Status.Replicas, ReadyReplicas: d.Status.ReadyReplicas, AvailableReplicas: d.Status.AvailableReplicas},
	}
}

// getReplicaSet finds only that of the present revision, as with a revisionHistoryLimit of zero.
func (c *Cluster) getReplicaSet(r request) (runtime.Object, *apierrors.StatusError) {
	d := c.deployments[r.key()[:max(0, strings.LastIndex(r.key(), "-"))]]
	if d == nil || r.name() != d.Name+"-"+templateHashOf(d) {
		return nil, notFound("replicasets", r.name())
	}
	return new(replicaSetOf(c.renderDeployment(d))), nil
}

// listStatefulSets lists none: tests of StatefulSets use the real controllers of test/framework/kubetest.
func (*Cluster) listStatefulSets(request) (runtime.Object, *apierrors.StatusError) {
	return &appsv1.StatefulSetList{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSetList"}}, nil
}
