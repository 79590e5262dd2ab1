package kopsnode

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// Users can create pods and PodDisruptionBudgets, which is enough to block a drain. No scheduler and no controller runs:
// a pod names its node, is gone once it is evicted, and a budget keeps the status that it was created with.

func (n *node) createPod(w http.ResponseWriter, r *http.Request) {
	pod := corev1.Pod{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}}
	if err := json.NewDecoder(r.Body).Decode(&pod); err != nil {
		refuse(w, apierrors.NewBadRequest(err.Error()))
		return
	}
	if n.peer(pod.Spec.NodeName) == nil {
		notFound(w, "nodes", pod.Spec.NodeName)
		return
	}
	pod.Namespace = r.PathValue("namespace")
	pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	n.cluster.workloads[pod.Namespace+"/"+pod.Name] = pod
	answer(w, pod)
}

// listWorkloads returns the pods that users created on this node.
func (n *node) listWorkloads() (pods []corev1.Pod) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(n.cluster.workloads)) {
		if pod := n.cluster.workloads[key]; pod.Spec.NodeName == n.host.InstanceID {
			pods = append(pods, pod)
		}
	}
	return pods
}

func (n *node) deletePod(w http.ResponseWriter, r *http.Request) { n.removePod(w, r, false) }

func (n *node) evictPod(w http.ResponseWriter, r *http.Request) { n.removePod(w, r, true) }

func (n *node) removePod(w http.ResponseWriter, r *http.Request, respectBudgets bool) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	key := r.PathValue("namespace") + "/" + r.PathValue("name")
	pod, found := n.cluster.workloads[key]
	if !found {
		notFound(w, "pods", r.PathValue("name"))
		return
	}
	for _, budget := range n.cluster.budgets {
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		if respectBudgets && err == nil && budget.Namespace == pod.Namespace && selector.Matches(labels.Set(pod.Labels)) && budget.Status.DisruptionsAllowed == 0 {
			blocked := apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
			blocked.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: policyv1.DisruptionBudgetCause, Message: "The disruption budget " + budget.Name + " allows no disruption"}}
			refuse(w, blocked)
			return
		}
	}
	delete(n.cluster.workloads, key)
	answer(w, metav1.Status{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, Status: metav1.StatusSuccess})
}

func (n *node) createBudget(w http.ResponseWriter, r *http.Request) {
	budget := policyv1.PodDisruptionBudget{TypeMeta: metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"}}
	if err := json.NewDecoder(r.Body).Decode(&budget); err != nil {
		refuse(w, apierrors.NewBadRequest(err.Error()))
		return
	}
	budget.Namespace = r.PathValue("namespace")
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	n.cluster.budgets = append(n.cluster.budgets, budget)
	answer(w, budget)
}

func (n *node) listBudgets(w http.ResponseWriter, _ *http.Request) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	answer(w, policyv1.PodDisruptionBudgetList{TypeMeta: metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudgetList"}, Items: n.cluster.budgets})
}
