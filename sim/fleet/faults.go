package fleet

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Faults are the failures injected into one cluster. They also affect instances that launch later. The zero value has no faults.
type Faults struct {
	// DeadMembers lists the control-plane nodes ("a", "b" or "c") whose kubelet, etcd and API server are down. If two are down,
	// etcd has no leader, and every API request fails.
	DeadMembers []string
	// NotReadyType is the instance type whose nodes are NotReady. Workers start as t3.large.
	NotReadyType string
	// DNSCrashes gives each worker a CoreDNS pod in a crash loop.
	DNSCrashes bool
	// Undrainable gives each t3.large worker a pod whose budget allows no eviction.
	Undrainable bool
}

// SetFaults replaces the faults of a cluster.
func (f *Fleet) SetFaults(cluster string, faults Faults) { f.clusters[cluster].faults.Store(&faults) }

func (c *cluster) currentFaults() Faults {
	if faults := c.faults.Load(); faults != nil {
		return *faults
	}
	return Faults{}
}

func (f Faults) isDead(member string) bool { return slices.Contains(f.DeadMembers, member) }

// leader returns the name of the etcd leader, or "" if there is no quorum.
func (f Faults) leader() string {
	alive := slices.DeleteFunc([]string{"a", "b", "c"}, f.isDead)
	if len(alive) < 2 {
		return ""
	}
	return alive[0]
}

func (f Faults) isNotReady(n node) bool {
	return f.isDead(n.member) || n.host.InstanceType == f.NotReadyType
}

// applyToNode returns the node's object as the API server shows it.
func (f Faults) applyToNode(n node) corev1.Node {
	object := *n.object
	if f.isNotReady(n) {
		ready := object.Status.Conditions[0]
		ready.Status = corev1.ConditionFalse
		ready.Reason = "KubeletNotReady"
		ready.Message = "container runtime is down"
		object.Status.Conditions = []corev1.NodeCondition{ready}
	}
	return object
}

// listPods returns the pods that the faults add to a node.
func (f Faults) listPods(n node) (pods []corev1.Pod) {
	if f.DNSCrashes && n.member == "" {
		pod := newReplicaPod("coredns", metav1.NamespaceSystem, n)
		pod.Spec.PriorityClassName = "system-cluster-critical"
		pod.Status.Conditions[0].Status = corev1.ConditionFalse
		crashing := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "coredns", RestartCount: 5, State: crashing}}
		pods = append(pods, pod)
	}
	if f.Undrainable && n.host.InstanceType == "t3.large" {
		pods = append(pods, newReplicaPod("database", "shop", n))
	}
	return pods
}

func newReplicaPod(app, namespace string, n node) corev1.Pod {
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: app + "-5d8f7c9b6", Controller: new(true)}
	return corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: owner.Name + "-" + strings.TrimPrefix(n.host.Zone, "us-east-"), Namespace: namespace,
			Labels: map[string]string{"k8s-app": app}, OwnerReferences: []metav1.OwnerReference{owner},
		},
		Spec:   corev1.PodSpec{NodeName: n.host.InstanceID},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
	}
}

func (c *cluster) getWorkloadPod(r *http.Request) (any, error) {
	for _, n := range c.listNodes() {
		for _, pod := range c.currentFaults().listPods(n) {
			if pod.Name == r.PathValue("name") {
				return pod, nil
			}
		}
	}
	return nil, fmt.Errorf("pod %s not found", r.PathValue("name"))
}

func (c *cluster) getBudgets(*http.Request) (any, error) {
	var list policyv1.PodDisruptionBudgetList
	if c.currentFaults().Undrainable {
		list.Items = append(list.Items, policyv1.PodDisruptionBudget{
			ObjectMeta: metav1.ObjectMeta{Name: "database", Namespace: "shop"},
			Spec:       policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"k8s-app": "database"}}},
			Status:     policyv1.PodDisruptionBudgetStatus{ExpectedPods: 3, CurrentHealthy: 3, DesiredHealthy: 3},
		})
	}
	return list, nil
}

// refuseEviction responds as the API server does when a PodDisruptionBudget blocks an eviction.
func refuseEviction(w http.ResponseWriter, _ *http.Request) {
	refusal := apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
	refusal.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: policyv1.DisruptionBudgetCause, Message: "The disruption budget database needs 3 healthy pods and has 3 currently"}}
	writeError(w, refusal)
}

func writeError(w http.ResponseWriter, err *apierrors.StatusError) {
	status := err.ErrStatus
	status.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(int(status.Code))
	_ = json.NewEncoder(w).Encode(status) // fails if the client is gone
}
