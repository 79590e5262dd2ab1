package kopsnode

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func selectsPod(budget policyv1.PodDisruptionBudget, pod corev1.Pod) bool {
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
	return err == nil && budget.Namespace == pod.Namespace && selector.Matches(labels.Set(pod.Labels))
}

// renderBudget computes a budget's status as the disruption controller does. A budget with neither minAvailable nor
// maxUnavailable keeps the status that it was created with.
func (c *cluster) renderBudget(budget policyv1.PodDisruptionBudget) policyv1.PodDisruptionBudget {
	if budget.Spec.MinAvailable == nil && budget.Spec.MaxUnavailable == nil {
		return budget
	}
	var expected, healthy int
	for _, p := range c.pods {
		if selectsPod(budget, p.object) {
			expected++
			if isReady(c.renderPod(p)) {
				healthy++
			}
		}
	}
	desired, _ := intstr.GetScaledValueFromIntOrPercent(budget.Spec.MinAvailable, expected, true) // 0 if unset
	if unavailable, err := intstr.GetScaledValueFromIntOrPercent(budget.Spec.MaxUnavailable, expected, true); err == nil {
		desired = max(0, expected-unavailable)
	}
	budget.Status = policyv1.PodDisruptionBudgetStatus{
		ObservedGeneration: budget.Generation, ExpectedPods: int32(expected), CurrentHealthy: int32(healthy),
		DesiredHealthy: int32(desired), DisruptionsAllowed: int32(max(0, healthy-desired)),
	}
	return budget
}

// evictPod deletes a pod unless a budget forbids it.
func (c *cluster) evictPod(r request) (any, *apierrors.StatusError) {
	p := c.pods[r.key()]
	if p == nil {
		return nil, notFound("pods", r.name())
	}
	pod := c.renderPod(p)
	for _, budget := range c.budgets {
		if budget = c.renderBudget(budget); selectsPod(budget, pod) && !allowsEviction(budget, pod) {
			blocked := apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
			blocked.ErrStatus.Details.Causes = []metav1.StatusCause{{
				Type:    policyv1.DisruptionBudgetCause,
				Message: fmt.Sprintf("The disruption budget %s needs %d healthy pods and has %d currently", budget.Name, budget.Status.DesiredHealthy, budget.Status.CurrentHealthy),
			}}
			return nil, blocked
		}
	}
	_, err := c.deletePod(r)
	return success, err
}

// allowsEviction follows the default unhealthyPodEvictionPolicy, IfHealthyBudget.
func allowsEviction(budget policyv1.PodDisruptionBudget, pod corev1.Pod) bool {
	s := budget.Status
	return s.DisruptionsAllowed > 0 || pod.Status.Phase == corev1.PodPending || !isReady(pod) && s.CurrentHealthy >= s.DesiredHealthy
}

func (c *cluster) createBudget(r request) (any, *apierrors.StatusError) {
	budget := policyv1.PodDisruptionBudget{TypeMeta: metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"}}
	if err := json.Unmarshal(r.body, &budget); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	budget.Namespace = r.namespace()
	c.budgets[keyOf(&budget)] = budget
	return c.renderBudget(budget), nil
}

func (c *cluster) deleteBudget(r request) (any, *apierrors.StatusError) {
	if _, found := c.budgets[r.key()]; !found {
		return nil, notFound("poddisruptionbudgets", r.name())
	}
	delete(c.budgets, r.key())
	return success, nil
}

func (c *cluster) listBudgets(request) (any, *apierrors.StatusError) {
	list := policyv1.PodDisruptionBudgetList{TypeMeta: metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudgetList"}}
	for _, key := range slices.Sorted(maps.Keys(c.budgets)) {
		list.Items = append(list.Items, c.renderBudget(c.budgets[key]))
	}
	return list, nil
}
