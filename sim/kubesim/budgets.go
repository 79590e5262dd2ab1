package kubesim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// NewBudget returns a PodDisruptionBudget for the pods with the label app=NAME.
func NewBudget(namespace, name string, maxUnavailable int) policyv1.PodDisruptionBudget {
	return policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: policyv1.PodDisruptionBudgetSpec{
			Selector:       &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}},
			MaxUnavailable: new(intstr.FromInt(maxUnavailable)),
		},
	}
}

// NewExhaustedBudget returns a budget that refuses to evict the ready pods with the label app=NAME. Its status always says that
// one of three pods is down. So unlike with a maxUnavailable of zero, a client has reason to wait.
func NewExhaustedBudget(namespace, name string) policyv1.PodDisruptionBudget {
	budget := NewBudget(namespace, name, 0)
	budget.Spec.MaxUnavailable = nil
	budget.Status = policyv1.PodDisruptionBudgetStatus{ExpectedPods: 3, CurrentHealthy: 2, DesiredHealthy: 2}
	return budget
}

// ApplyBudget creates or replaces a PodDisruptionBudget. One with neither minAvailable nor maxUnavailable keeps its status.
func (c *Cluster) ApplyBudget(budget policyv1.PodDisruptionBudget) {
	c.lock()
	defer c.unlock()

	c.budgets[keyOf(&budget)] = budget
}

// DeleteBudget deletes a PodDisruptionBudget.
func (c *Cluster) DeleteBudget(namespace, name string) {
	c.lock()
	defer c.unlock()

	delete(c.budgets, namespace+"/"+name)
}

// selectorOf returns a function that reports whether a budget covers a pod of its namespace.
func selectorOf(budget policyv1.PodDisruptionBudget) func(*storedPod) bool {
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
	return func(p *storedPod) bool { return err == nil && selector.Matches(labels.Set(p.object.Labels)) }
}

// listCovering returns the keys of the budgets that cover a pod, sorted.
func (c *Cluster) listCovering(p *storedPod) (keys []string) {
	prefix := p.object.Namespace + "/"
	for key := range c.budgets {
		if strings.HasPrefix(key, prefix) && selectorOf(c.budgets[key])(p) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// renderBudget computes a budget's status as the disruption controller does. A budget with neither minAvailable nor
// maxUnavailable keeps the status that it was created with.
func (c *Cluster) renderBudget(budget policyv1.PodDisruptionBudget) policyv1.PodDisruptionBudget {
	if budget.Spec.MinAvailable == nil && budget.Spec.MaxUnavailable == nil {
		return budget
	}
	var expected, healthy int
	covers := selectorOf(budget)
	for _, p := range c.pods.byNamespace[budget.Namespace] {
		if !p.isTerminating() && covers(p) {
			expected++
			if c.isReady(p) {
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

// evictPod deletes a pod unless a budget forbids it, or the eviction is a dry run.
func (c *Cluster) evictPod(r request) (runtime.Object, *apierrors.StatusError) {
	var eviction policyv1.Eviction
	if err := r.decode(&eviction); err != nil && len(r.body) > 0 {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	if c.restartController(r.key()) {
		return newSuccess(), nil
	}

	p := c.pods.byKey[r.key()]
	if p == nil {
		return nil, notFound("pods", r.name())
	}
	pod := c.renderPod(p)
	for _, key := range c.listCovering(p) {
		if budget := c.renderBudget(c.budgets[key]); !allowsEviction(budget, pod) {
			blocked := apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
			blocked.ErrStatus.Details.Causes = []metav1.StatusCause{{
				Type:    policyv1.DisruptionBudgetCause,
				Message: fmt.Sprintf("The disruption budget %s needs %d healthy pods and has %d currently", budget.Name, budget.Status.DesiredHealthy, budget.Status.CurrentHealthy),
			}}
			return nil, blocked
		}
	}
	if eviction.DeleteOptions != nil && len(eviction.DeleteOptions.DryRun) > 0 {
		return newSuccess(), nil
	}

	_, err := c.deletePod(r)
	return newSuccess(), err
}

// allowsEviction follows the default unhealthyPodEvictionPolicy, IfHealthyBudget.
func allowsEviction(budget policyv1.PodDisruptionBudget, pod corev1.Pod) bool {
	s := budget.Status
	return s.DisruptionsAllowed > 0 || pod.Status.Phase == corev1.PodPending || (!IsPodReady(pod) && s.CurrentHealthy >= s.DesiredHealthy)
}

func (c *Cluster) createBudget(r request) (runtime.Object, *apierrors.StatusError) {
	budget := policyv1.PodDisruptionBudget{TypeMeta: metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"}}
	if err := r.decode(&budget); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	budget.Namespace = r.namespace()
	c.budgets[keyOf(&budget)] = budget
	return new(c.renderBudget(budget)), nil
}

func (c *Cluster) deleteBudget(r request) (runtime.Object, *apierrors.StatusError) {
	if _, found := c.budgets[r.key()]; !found {
		return nil, notFound("poddisruptionbudgets", r.name())
	}
	delete(c.budgets, r.key())
	return newSuccess(), nil
}

func (c *Cluster) listBudgets(request) (runtime.Object, *apierrors.StatusError) {
	list := policyv1.PodDisruptionBudgetList{TypeMeta: metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudgetList"}}
	for _, key := range slices.Sorted(maps.Keys(c.budgets)) {
		list.Items = append(list.Items, c.renderBudget(c.budgets[key]))
	}
	return &list, nil
}
