package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Obstacle is something that would block the draining of nodes.
type Obstacle struct {
	// Budget is NAMESPACE/NAME; empty if it is no budget that blocks.
	Budget string
	// Pods are those on the nodes in question, as NAMESPACE/NAME, sorted.
	Pods []string
	// Never means that waiting does not help: a person has to change something.
	Never  bool
	Reason string
}

func (o Obstacle) String() string {
	what := "pod " + o.Pods[0]
	if o.Budget != "" {
		what = "PodDisruptionBudget " + o.Budget
	}
	if n := len(o.Pods); n > 1 || o.Budget != "" {
		what += fmt.Sprintf(" (pods %s)", printable.Some(o.Pods, 3, ", "))
	}
	return what + ": " + o.Reason
}

// A NodeGroup is a set of nodes that are drained with the same settings.
type NodeGroup struct {
	Nodes    []Node
	Settings topology.RollingUpdate
}

// rehearsalPage is the number of pods in one response. With Kubernetes' limit of 110 pods per node, 1,000 nodes take 22 requests.
const rehearsalPage = 5000

// Rehearse finds what would block the draining of the nodes, one after another, and changes nothing. It returns the
// obstacles of each group, in the order of the groups; those that no waiting helps come first. It lists the
// PodDisruptionBudgets and the pods once, however many nodes and groups there are.
func (c Cluster) Rehearse(ctx context.Context, groups []NodeGroup) ([][]Obstacle, error) {
	list, err := c.api.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list PodDisruptionBudgets: %w", err)
	}
	pods, err := c.listEvictions(ctx, groups, indexBudgets(list.Items))
	if err != nil {
		return nil, err
	}
	obstacles := make([][]Obstacle, len(groups))
	for i, group := range groups {
		obstacles[i] = findObstacles(pods[i], list.Items, group.Settings)
	}
	return obstacles, nil
}

// An eviction is what a rehearsal keeps of a pod. The pods themselves would take gigabytes in a large cluster.
type eviction struct {
	pod       string
	unmanaged bool
	budgets   []string
}

// listEvictions returns the pods that a drain would evict, by the index of their group.
func (c Cluster) listEvictions(ctx context.Context, groups []NodeGroup, budgets budgetIndex) ([][]eviction, error) {
	groupOf := map[string]int{}
	options := metav1.ListOptions{Limit: rehearsalPage}
	for i, group := range groups {
		for _, node := range group.Nodes {
			groupOf[node.Name] = i
			options.FieldSelector = "spec.nodeName=" + node.Name
		}
	}
	if len(groupOf) != 1 {
		options.FieldSelector = "status.phase!=Succeeded,status.phase!=Failed"
	}
	evictions := make([][]eviction, len(groups))
	for {
		page, err := c.api.CoreV1().Pods(metav1.NamespaceAll).List(ctx, options)
		if err != nil {
			return nil, fmt.Errorf("list pods: %w", err)
		}
		for _, pod := range page.Items {
			if i, drained := groupOf[pod.Spec.NodeName]; drained && needsEviction(pod) {
				evictions[i] = append(evictions[i], eviction{nameOf(pod), metav1.GetControllerOf(&pod) == nil, budgets.covering(pod)})
			}
		}
		if options.Continue = page.Continue; page.Continue == "" {
			return evictions, nil
		}
	}
}

// needsEviction is false for static pods and those of DaemonSets, which stay, and for pods that end by themselves.
func needsEviction(pod corev1.Pod) bool {
	_, static := pod.Annotations[corev1.MirrorPodAnnotationKey]
	owner := metav1.GetControllerOf(&pod)
	return !static && (owner == nil || owner.Kind != "DaemonSet") && pod.DeletionTimestamp == nil && !finished(pod)
}

func findObstacles(pods []eviction, budgets []policyv1.PodDisruptionBudget, settings topology.RollingUpdate) []Obstacle {
	var obstacles []Obstacle
	covered := map[string][]string{} // budget → pods
	for _, pod := range pods {
		if pod.unmanaged && !settings.Unmanaged {
			obstacles = append(obstacles, Obstacle{Pods: []string{pod.pod}, Never: true, Reason: "no controller would recreate it elsewhere"})
		}
		over := pod.budgets
		if len(over) > 1 {
			obstacles = append(obstacles, Obstacle{Pods: []string{pod.pod}, Never: true, Reason: "several budgets cover it, " + strings.Join(over, " and ") + ", and Kubernetes then evicts nothing; keep one"})
			continue
		}
		for _, b := range over {
			covered[b] = append(covered[b], pod.pod)
		}
	}
	obstacles = append(obstacles, holding(budgets, covered)...)
	slices.SortStableFunc(obstacles, func(a, b Obstacle) int {
		return cmp.Or(cmp.Compare(urgency(a), urgency(b)), strings.Compare(a.Budget+a.Pods[0], b.Budget+b.Pods[0]))
	})
	return obstacles
}

func urgency(o Obstacle) int {
	if o.Never {
		return 0
	}
	return 1
}

// budgetIndex has the selectors of the PodDisruptionBudgets, by namespace and name.
type budgetIndex map[string]map[string]labels.Selector

func indexBudgets(budgets []policyv1.PodDisruptionBudget) budgetIndex {
	index := budgetIndex{}
	for _, b := range budgets {
		if index[b.Namespace] == nil {
			index[b.Namespace] = map[string]labels.Selector{}
		}
		if selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector); err == nil {
			index[b.Namespace][b.Name] = selector
		}
	}
	return index
}

// covering names the budgets that select a pod, as NAMESPACE/NAME, sorted.
func (index budgetIndex) covering(pod corev1.Pod) []string {
	var names []string
	for name, selector := range index[pod.Namespace] {
		if selector.Matches(labels.Set(pod.Labels)) {
			names = append(names, pod.Namespace+"/"+name)
		}
	}
	slices.Sort(names)
	return names
}

// holding are the budgets that let none of their pods go.
func holding(budgets []policyv1.PodDisruptionBudget, covered map[string][]string) []Obstacle {
	var obstacles []Obstacle
	for _, b := range budgets {
		name := b.Namespace + "/" + b.Name
		if reason, never := blocks(b); reason != "" && len(covered[name]) > 0 {
			slices.Sort(covered[name])
			obstacles = append(obstacles, Obstacle{Budget: name, Pods: covered[name], Never: never, Reason: reason})
		}
	}
	return obstacles
}

// blocks says why a budget lets no pod go; never means that it would not even with all its pods healthy.
func blocks(b policyv1.PodDisruptionBudget) (reason string, never bool) {
	s := b.Status
	switch {
	case s.ObservedGeneration < b.Generation:
		return "Kubernetes has not yet computed its allowed disruptions", false
	case s.ExpectedPods == 0 || s.DisruptionsAllowed > 0:
		return "", false
	case s.DesiredHealthy >= s.ExpectedPods:
		return fmt.Sprintf("it wants %d of %d pods healthy at all times, so none can ever be evicted; run more pods or allow one to be unavailable", s.DesiredHealthy, s.ExpectedPods), true
	}
	return fmt.Sprintf("%d of %d pods are healthy and it wants %d, so none can be evicted now", s.CurrentHealthy, s.ExpectedPods, s.DesiredHealthy), false
}
