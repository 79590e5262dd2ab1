package history

import (
	"maps"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// The application is one Deployment.
const (
	appNamespace = "shop"
	appName      = "front"
	appReplicas  = 3
)

// kubernetes connects the instances of the world to the fake Kubernetes.
type kubernetes struct {
	*kubesim.Cluster
	application
	cluster *cluster
	nodes   map[string]*kubesim.Node // by instance ID
	// These say what Quorate has done to each node. protected means that the autoscaler may not remove it.
	cordoned, tainted, protected map[string]bool
	// evictedAt is when Quorate last evicted a ready pod of the application.
	evictedAt time.Time
	// completeAt is when all its pods were last ready.
	completeAt time.Time
	// mostOnOneNode is the most of its pods that one node has had.
	mostOnOneNode int
	// hasBudget means that the application has a PodDisruptionBudget of one pod.
	hasBudget bool
	// maxUnavailable is what its budget allows now.
	maxUnavailable int
	// needsPool means that it runs only on Karpenter's nodes.
	needsPool      bool
	hasApplication bool
	// hasVolumes means that its pods have volumes; see [cluster.runVolumes].
	hasVolumes bool
	// isAlwaysUp means that the API answers whatever etcd does.
	isAlwaysUp bool
}

func newKubernetes(c *cluster) *kubernetes {
	k := &kubernetes{
		application: application{replicas: appReplicas},
		cluster:     c,
		nodes:       map[string]*kubesim.Node{},
		cordoned:    map[string]bool{},
		tainted:     map[string]bool{},
		protected:   map[string]bool{},
	}
	k.Cluster = kubesim.New(kubesim.Config{OnEviction: k.recordEviction})
	k.SetFaults(kubesim.Faults{
		CrashNodeCritical: []string{typeBadCNI},
		CrashUserPods:     []string{typeBadApp},
		CrashWorkloads:    []string{agentNamespace + "/" + badProject},
		Crashes:           k.crashes,
	})
	for _, project := range []string{goodProject, badProject} {
		k.ApplyDaemonSet(agentNamespace, project, map[string]string{projectKey: project})
	}
	return k
}

// retireAgent stops the DaemonSet of the good project before a commit takes its label from a group, as the manual
// advises. Otherwise that commit would need a confirmation.
func (k *kubernetes) retireAgent(before, after spec) {
	for name, group := range before.Groups {
		if group.Labels.Project == goodProject && after.Groups[name].Labels.Project != goodProject {
			k.ApplyDaemonSet(agentNamespace, goodProject, map[string]string{projectKey: "retired"})
		}
	}
}

// client returns the product's own client for a process.
func (k *kubernetes) client(p *process) kubeclient.Cluster {
	api := k.Handler()
	handler := http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		isWrite := request.Method != http.MethodGet
		if isWrite {
			awaitTurn(request.URL.Path)
		}

		k.cluster.mu.Lock()
		defer k.cluster.mu.Unlock()
		if p.isDead() {
			http.Error(response, errKilled.Error(), http.StatusBadGateway)
			return
		}

		if request.URL.Path == "/apis/karpenter.sh/v1/nodeclaims" {
			k.cluster.karpenter.serveNodeClaims(response)
			return
		}

		api.ServeHTTP(response, request)
		if isWrite {
			k.observeCordons()
			k.cluster.fireTrigger()
		}
	})
	return kubeclient.New(kubesim.NewClientset(handler), nil)
}

func (k *kubernetes) observeCordons() {
	for _, node := range k.Nodes() {
		k.cordoned[node.Name] = node.Spec.Unschedulable
		k.protected[node.Name] = node.Annotations["cluster-autoscaler.kubernetes.io/scale-down-disabled"] == "true"
		k.tainted[node.Name] = slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == "kops.k8s.io/scheduled-for-update" })
	}
	k.cluster.observeTakeOuts(byQuorate)
}

func (k *kubernetes) recordEviction(pod corev1.Pod) {
	c := k.cluster
	c.progressAt = time.Now()
	c.recordDisruption()
	if pod.Namespace == appNamespace && kubesim.IsPodReady(pod) {
		c.recordMove(c.instance(pod.Spec.NodeName))
		c.logf("Quorate evicts a pod from %s", c.instance(pod.Spec.NodeName).name)
		c.checker.onEviction(c, c.instance(pod.Spec.NodeName))
		k.evictedAt = time.Now()
		c.reach("eviction")
	}
}

// addNode registers an instance whose boot files [cluster.runNodeup] has accepted.
func (k *kubernetes) addNode(i *instance) {
	isAPIUp := k.cluster.isAPIUp
	if k.isAlwaysUp {
		isAPIUp = nil
	}

	role := kubesim.RoleNode
	if i.isControlPlane() {
		role = kubesim.RoleControlPlane
	}

	config := kubesim.NewNodeConfig(role, i.version)
	maps.Copy(config.Kubelet.Labels, i.kubeletLabels)
	config.Kubelet.Labels[foreignKey] = foreignValue
	if isDedicated(i.group.name) {
		config.Kubelet.Taints = []string{dedicatedTaint}
	}
	if isPool(i.group.name) {
		config.Kubelet.Labels[capacityLabel] = "spot"
	}

	guest, _ := k.cluster.guests.Load(i.ID)
	host := guest.(awssim.Guest)
	host.FindInstance = nil // the world deletes the Node

	k.nodes[i.ID] = k.AddNode(kubesim.Machine{
		Host:        host,
		Config:      config,
		Store:       k.cluster.configBase(),
		APIServerUp: isAPIUp,
	})
	k.nodes[i.ID].Register()
}

func (k *kubernetes) stopNode(i *instance) {
	if node := k.nodes[i.ID]; node != nil {
		node.Stop()
	}
}

func (k *kubernetes) deployApplication() {
	k.hasApplication = true
	k.ApplyDeployment(k.newDeployment())
	k.resetBudget()
}

func (k *kubernetes) setBudget(maxUnavailable int) {
	k.maxUnavailable = maxUnavailable
	k.ApplyBudget(kubesim.NewBudget(appNamespace, appName, maxUnavailable))
}

func (k *kubernetes) resetBudget() {
	k.maxUnavailable = appReplicas
	k.DeleteBudget(appNamespace, appName)
	if k.hasBudget {
		k.setBudget(1)
	}
}

// readyPods returns the name of the node of each of the application's ready pods.
func (k *kubernetes) readyPods() (nodes []string) {
	for _, pod := range k.Pods(appNamespace) {
		if kubesim.IsPodReady(pod) {
			nodes = append(nodes, pod.Spec.NodeName)
		}
	}
	return nodes
}

// blocksDrain reports whether the budget refuses the eviction of a pod on the instance.
func (k *kubernetes) blocksDrain(i *instance) bool {
	ready := k.readyPods()
	missing := k.replicas - len(ready)
	hasPod := slices.ContainsFunc(k.Pods(appNamespace), func(pod corev1.Pod) bool { return pod.Spec.NodeName == i.ID })
	return (slices.Contains(ready, i.ID) && missing >= k.maxUnavailable) || (hasPod && missing > k.maxUnavailable)
}

// deleteCrashingPods does what docs/how-to/unblock-a-drain.md says about the pods that block a drain.
func (k *kubernetes) deleteCrashingPods() {
	for _, pod := range k.Pods(appNamespace) {
		if k.cordoned[pod.Spec.NodeName] && !kubesim.IsPodReady(pod) {
			k.cluster.logf("the operator deletes %s", pod.Name)
			k.DeletePod(pod.Namespace, pod.Name)
		}
	}
}

// podsOn counts the pods of Deployments on an instance.
func (k *kubernetes) podsOn(i *instance) (n int) {
	for _, pod := range k.Pods("") {
		if pod.Spec.NodeName == i.ID && pod.OwnerReferences[0].Kind == "ReplicaSet" {
			n++
		}
	}
	return n
}
