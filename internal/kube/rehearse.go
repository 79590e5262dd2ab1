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

// DrainBlocker is something that would block the draining of nodes.
type DrainBlocker struct {
	// Budget is NAMESPACE/NAME of the blocking PodDisruptionBudget. It is empty if the pod has no controller or several budgets.
	Budget string
	// Pods lists the affected pods on the nodes to drain, as NAMESPACE/NAME, sorted.
	Pods []string
	// Permanent means that waiting does not help: a person has to change something.
	Permanent bool
	Reason    string
}

func (o DrainBlocker) String() string {
	what := "pod " + o.Pods[0]
	if o.Budget != "" {
		what = "PodDisruptionBudget " + o.Budget
	}
	if n := len(o.Pods); n > 1 || o.Budget != "" {
		what += fmt.Sprintf(" (pods %s)", printable.JoinFirst(o.Pods, 3, ", "))
	}
	return what + ": " + o.Reason
}

// A NodeGroup is a set of nodes that are drained with the same settings.
type NodeGroup struct {
	Nodes    []Node
	Settings topology.RollingUpdate
}

// dryRunPageSize is the number of pods in one response. With Kubernetes' limit of 110 pods per node, 1,000 nodes take 22 requests.
const dryRunPageSize = 5000

// DryRunDrain finds what would block draining the nodes one at a time, and changes nothing. It returns the obstacles of each
// group, in the order of the groups, with permanent obstacles first. It lists the PodDisruptionBudgets and the pods only once,
// however many nodes and groups there are.
func (c Cluster) DryRunDrain(ctx context.Context, groups []NodeGroup) ([][]DrainBlocker, error) {
	list, err := c.api.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list PodDisruptionBudgets: %w", err)
	}
	pods, err := c.listEvictions(ctx, groups, indexBudgets(list.Items))
	if err != nil {
		return nil, err
	}

	obstacles := make([][]DrainBlocker, len(groups))
	for i, group := range groups {
		obstacles[i] = findDrainBlockers(pods[i], list.Items, group.Settings)
	}
	return obstacles, nil
}

// An eviction is what a dry run keeps of a pod. Full pod objects would take gigabytes in a large cluster.
type eviction struct {
	pod       string
	unmanaged bool
	budgets   []string
	// doNotDisrupt is set while Karpenter's annotation protects the pod.
	doNotDisrupt bool
}

// listEvictions returns the pods that a drain would evict, by the index of their group.
func (c Cluster) listEvictions(ctx context.Context, groups []NodeGroup, budgets budgetIndex) ([][]eviction, error) {
	groupOf := map[string]int{}
	nodes := map[string]Node{}
	options := metav1.ListOptions{Limit: dryRunPageSize}
	for i, group := range groups {
		for _, node := range group.Nodes {
			groupOf[node.Name] = i
			nodes[node.Name] = node
			options.FieldSelector = "spec.nodeName=" + node.Name
		}
	}
	// A field selector can name only one node. For several, the pods of all nodes are listed.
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
				evictions[i] = append(evictions[i], eviction{
					pod:          namespacedName(pod),
					unmanaged:    metav1.GetControllerOf(&pod) == nil,
					budgets:      budgets.budgetsCovering(pod),
					doNotDisrupt: refusesDisruption(pod, nodes[pod.Spec.NodeName], c.now()),
				})
			}
		}

		if options.Continue = page.Continue; page.Continue == "" {
			return evictions, nil
		}
	}
}

// needsEviction reports whether a drain would have to evict the pod. Static and DaemonSet pods stay, and terminating or
// finished pods need no eviction.
func needsEviction(pod corev1.Pod) bool {
	_, static := pod.Annotations[corev1.MirrorPodAnnotationKey]
	owner := metav1.GetControllerOf(&pod)
	isPerNode := static || (owner != nil && owner.Kind == "DaemonSet")
	return !isPerNode && pod.DeletionTimestamp == nil && !isFinished(pod)
}

// findDrainBlockers returns what would block evicting the pods: a missing controller, overlapping budgets, or a budget that allows
// no disruption. Permanent obstacles come first.
func findDrainBlockers(pods []eviction, budgets []policyv1.PodDisruptionBudget, settings topology.RollingUpdate) []DrainBlocker {
	var obstacles []DrainBlocker
	covered := map[string][]string{} // budget → pods
	for _, pod := range pods {
		if pod.unmanaged && !settings.Unmanaged {
			obstacles = append(obstacles, DrainBlocker{
				Pods:      []string{pod.pod},
				Permanent: true,
				Reason:    "no controller would recreate it elsewhere",
			})
		}
		if pod.doNotDisrupt {
			obstacles = append(obstacles, DrainBlocker{Pods: []string{pod.pod}, Reason: doNotDisruptReason})
		}

		podBudgets := pod.budgets
		if len(podBudgets) > 1 {
			obstacles = append(obstacles, DrainBlocker{
				Pods:      []string{pod.pod},
				Permanent: true,
				Reason:    "several budgets cover it, " + strings.Join(podBudgets, " and ") + ", and Kubernetes then evicts nothing; keep one",
			})
			continue
		}
		for _, b := range podBudgets {
			covered[b] = append(covered[b], pod.pod)
		}
	}

	obstacles = append(obstacles, budgetBlockers(budgets, covered)...)
	slices.SortStableFunc(obstacles, func(a, b DrainBlocker) int {
		return cmp.Or(cmp.Compare(sortRank(a), sortRank(b)), strings.Compare(a.Budget+a.Pods[0], b.Budget+b.Pods[0]))
	})
	return obstacles
}

// sortRank sorts permanent obstacles before temporary ones.
func sortRank(o DrainBlocker) int {
	if o.Permanent {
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

// budgetBlockers returns an obstacle for each budget that allows no disruption and covers a pod to evict. covered maps each
// budget's NAMESPACE/NAME to those pods.
func budgetBlockers(budgets []policyv1.PodDisruptionBudget, covered map[string][]string) []DrainBlocker {
	var obstacles []DrainBlocker
	for _, b := range budgets {
		name := b.Namespace + "/" + b.Name
		if reason, never := budgetBlockReason(b); reason != "" && len(covered[name]) > 0 {
			slices.Sort(covered[name])
			obstacles = append(obstacles, DrainBlocker{Budget: name, Pods: covered[name], Permanent: never, Reason: reason})
		}
	}
	return obstacles
}

// budgetBlockReason returns why a budget allows no eviction, or "" if it allows one. never is true if it would allow none even
// with all its pods healthy.
func budgetBlockReason(b policyv1.PodDisruptionBudget) (reason string, never bool) {
	s := b.Status
	switch {
	case s.ObservedGeneration < b.Generation:
		return "Kubernetes has not yet computed its allowed disruptions", false
	case s.ExpectedPods == 0 || s.DisruptionsAllowed > 0:
		return "", false
	case s.DesiredHealthy >= s.ExpectedPods:
		return fmt.Sprintf("it wants %d of %d pods healthy at all times, so none can ever be evicted; run more pods or allow one to be unavailable",
			s.DesiredHealthy, s.ExpectedPods), true
	}
	return fmt.Sprintf("%d of %d pods are healthy and it wants %d, so none can be evicted now",
		s.CurrentHealthy, s.ExpectedPods, s.DesiredHealthy), false
}
