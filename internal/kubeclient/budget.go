package kubeclient

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// listBudgets returns the PodDisruptionBudgets of all namespaces.
func (c Cluster) listBudgets(ctx context.Context, cache *DrainCache) ([]policyv1.PodDisruptionBudget, error) {
	return cache.budgets.get(metav1.NamespaceAll, func() (budgets []policyv1.PodDisruptionBudget, err error) {
		err = listEach(ctx, c.api.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List, "", func(budget *policyv1.PodDisruptionBudget) {
			budgets = append(budgets, *budget)
		})
		return budgets, err
	})
}

// budgetIndex has the selectors of the PodDisruptionBudgets, by namespace and name.
type budgetIndex map[string]map[string]labels.Selector

func indexBudgets(budgets []policyv1.PodDisruptionBudget) budgetIndex {
	index := budgetIndex{}
	for _, budget := range budgets {
		if index[budget.Namespace] == nil {
			index[budget.Namespace] = map[string]labels.Selector{}
		}
		// As in the eviction API, a budget with an invalid selector covers no pod.
		if selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector); err == nil {
			index[budget.Namespace][budget.Name] = selector
		}
	}
	return index
}

// budgetsCovering returns the budgets that select a pod, as NAMESPACE/NAME, sorted.
func (index budgetIndex) budgetsCovering(pod corev1.Pod) []string {
	var names []string
	for name, selector := range index[pod.Namespace] {
		if selector.Matches(labels.Set(pod.Labels)) {
			names = append(names, pod.Namespace+"/"+name)
		}
	}
	slices.Sort(names)
	return names
}

// budgetBlockReason returns why a budget allows no eviction, or "" if it allows one. never is true if it would allow none even
// with all its pods healthy.
func budgetBlockReason(budget policyv1.PodDisruptionBudget) (reason string, never bool) {
	status := budget.Status
	switch {
	case status.ObservedGeneration < budget.Generation:
		return "Kubernetes has not yet computed its allowed disruptions", false
	case status.ExpectedPods == 0 || status.DisruptionsAllowed > 0:
		return "", false
	case status.DesiredHealthy >= status.ExpectedPods:
		return fmt.Sprintf("it requires %d of %d pods to be healthy at all times, so none can ever be evicted; "+
			"run more pods or allow one to be unavailable", status.DesiredHealthy, status.ExpectedPods), true
	}
	return fmt.Sprintf("%d of %d pods are healthy and it requires %d, so none can be evicted now",
		status.CurrentHealthy, status.ExpectedPods, status.DesiredHealthy), false
}

// letsUnreadyPodsGo reports whether the eviction API evicts a pod that is not ready even while its budget allows no disruption.
func letsUnreadyPodsGo(budget policyv1.PodDisruptionBudget) bool {
	if policy := budget.Spec.UnhealthyPodEvictionPolicy; policy != nil && *policy == policyv1.AlwaysAllow {
		return true
	}
	return budget.Status.DesiredHealthy > 0 && budget.Status.CurrentHealthy >= budget.Status.DesiredHealthy
}

// withoutBudget returns those of the named pods that no PodDisruptionBudget covers. Budgets that cannot be listed cover none.
func (c Cluster) withoutBudget(ctx context.Context, cache *DrainCache, pods []corev1.Pod, names []string) []string {
	if len(names) == 0 {
		return nil
	}

	listed, err := c.listBudgets(ctx, cache)
	if err != nil {
		return names // keeping a pod for longer is safe, and the eviction API enforces its budget in any case
	}
	budgets := indexBudgets(listed)

	var uncovered []string
	for _, pod := range pods {
		if name := namespacedName(pod); slices.Contains(names, name) && len(budgets.budgetsCovering(pod)) == 0 {
			uncovered = append(uncovered, name)
		}
	}
	return uncovered
}
