package kube

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/util/podutils"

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

func (b DrainBlocker) String() string {
	what := "pod " + b.Pods[0]
	if b.Budget != "" {
		what = "PodDisruptionBudget " + b.Budget
	}
	if len(b.Pods) > 1 || b.Budget != "" {
		what += fmt.Sprintf(" (pods %s)", printable.JoinFirst(b.Pods, 3, ", "))
	}
	return what + ": " + b.Reason
}

// A NodeGroup is a set of nodes that are drained with the same settings.
type NodeGroup struct {
	Nodes    []Node
	Settings topology.RollingUpdate
	// Damaged has the instance IDs of the nodes that a revert or a fix replaces before all others. The successors of their unready
	// pods are expected to become ready.
	Damaged map[string]bool
}

// DryRunDrain finds what would block draining the nodes one at a time, and changes nothing. It returns the blockers of each
// group, in the order of the groups, with permanent blockers first. It lists the PodDisruptionBudgets and the pods only once,
// however many nodes and groups there are.
func (c Cluster) DryRunDrain(ctx context.Context, groups []NodeGroup) ([][]DrainBlocker, error) {
	budgets, err := c.listBudgets(ctx, &DrainCache{})
	if err != nil {
		return nil, fmt.Errorf("list PodDisruptionBudgets: %w", err)
	}
	pods, err := c.listEvictions(ctx, groups, indexBudgets(budgets))
	if err != nil {
		return nil, err
	}

	budgets = withoutRecovering(budgets, slices.Concat(pods...))

	blockers := make([][]DrainBlocker, len(groups))
	for i, group := range groups {
		blockers[i] = findDrainBlockers(pods[i], budgets, group.Settings)
	}
	return blockers, nil
}

// An eviction is what a dry run keeps of a pod. Full pod objects would take gigabytes in a large cluster.
type eviction struct {
	name      string // NAMESPACE/NAME of the pod
	unmanaged bool
	budgets   []string
	// pending is set for a pod that has not started, and onDamagedNode for one on a node in [NodeGroup.Damaged].
	ready, pending, onDamagedNode bool
	// doNotDisrupt is set while Karpenter's annotation protects the pod.
	doNotDisrupt bool
}

// bypasses reports whether the eviction API evicts the pod even while its budget allows no disruption.
func (pod eviction) bypasses(budget policyv1.PodDisruptionBudget) bool {
	return pod.pending || (!pod.ready && letsUnreadyPodsGo(budget))
}

// withoutRecovering leaves out the budgets that allow a disruption again once the unready pods on damaged nodes are replaced.
func withoutRecovering(budgets []policyv1.PodDisruptionBudget, pods []eviction) []policyv1.PodDisruptionBudget {
	damaged := slices.DeleteFunc(pods, func(pod eviction) bool { return !pod.onDamagedNode })

	return slices.DeleteFunc(budgets, func(budget policyv1.PodDisruptionBudget) bool {
		var replaced int32
		for _, pod := range damaged {
			if slices.Contains(pod.budgets, budgetName(budget)) && pod.bypasses(budget) {
				replaced++
			}
		}
		return replaced > 0 && budget.Status.CurrentHealthy+replaced > budget.Status.DesiredHealthy
	})
}

func budgetName(budget policyv1.PodDisruptionBudget) string {
	return budget.Namespace + "/" + budget.Name
}

// listEvictions returns the pods that a drain would evict, by the index of their group.
func (c Cluster) listEvictions(ctx context.Context, groups []NodeGroup, budgets budgetIndex) ([][]eviction, error) {
	groupOf := map[string]int{}
	nodes := map[string]Node{}
	for i, group := range groups {
		for _, node := range group.Nodes {
			groupOf[node.Name] = i
			nodes[node.Name] = node
		}
	}

	evictions := make([][]eviction, len(groups))
	selector := podSelectorFor(slices.Collect(maps.Keys(nodes)))
	err := listEach(ctx, c.api.CoreV1().Pods(metav1.NamespaceAll).List, selector, func(pod *corev1.Pod) {
		i, drained := groupOf[pod.Spec.NodeName]
		if !drained || !needsEviction(*pod) {
			return
		}

		node := nodes[pod.Spec.NodeName]
		evictions[i] = append(evictions[i], eviction{
			name:          namespacedName(*pod),
			unmanaged:     metav1.GetControllerOf(pod) == nil,
			ready:         podutils.IsPodReady(pod),
			onDamagedNode: groups[i].Damaged[node.Instance],
			doNotDisrupt:  refusesDisruption(*pod, node, c.now()),
			budgets:       budgets.budgetsCovering(*pod),
			pending:       pod.Status.Phase == corev1.PodPending,
		})
	})
	if err != nil {
		return nil, fmt.Errorf("list the pods that a drain would evict: %w", err)
	}
	return evictions, nil
}

// podSelectorFor returns a field selector that covers the pods of the named nodes. It can name only one node, so for several it
// selects the unfinished pods of all nodes.
func podSelectorFor(nodes []string) string {
	if len(nodes) == 1 {
		return "spec.nodeName=" + nodes[0]
	}
	return "status.phase!=Succeeded,status.phase!=Failed"
}

// needsEviction reports whether a drain would have to evict the pod. Static and DaemonSet pods stay, and terminating or
// finished pods need no eviction.
func needsEviction(pod corev1.Pod) bool {
	_, static := pod.Annotations[corev1.MirrorPodAnnotationKey]
	owner := metav1.GetControllerOf(&pod)
	isPerNode := static || (owner != nil && owner.Kind == KindDaemonSet)
	return !isPerNode && pod.DeletionTimestamp == nil && !isFinished(pod)
}

// findDrainBlockers returns what would block evicting the pods: a missing controller, overlapping budgets, or a budget that allows
// no disruption. Permanent blockers come first.
func findDrainBlockers(pods []eviction, budgets []policyv1.PodDisruptionBudget, settings topology.RollingUpdate) []DrainBlocker {
	var blockers []DrainBlocker
	covered := map[string][]eviction{} // budget → pods
	for _, pod := range pods {
		if pod.unmanaged && !settings.Unmanaged {
			blockers = append(blockers, DrainBlocker{
				Pods:      []string{pod.name},
				Permanent: true,
				Reason:    unmanagedReason,
			})
		}
		if pod.doNotDisrupt {
			blockers = append(blockers, DrainBlocker{Pods: []string{pod.name}, Reason: doNotDisruptReason})
		}

		if len(pod.budgets) > 1 && !pod.pending {
			names := strings.Join(pod.budgets, " and ")
			blockers = append(blockers, DrainBlocker{
				Pods:      []string{pod.name},
				Permanent: true,
				Reason:    "Kubernetes cannot evict it, because several PodDisruptionBudgets select it (" + names + "); keep only one",
			})
			continue
		}
		for _, budget := range pod.budgets {
			covered[budget] = append(covered[budget], pod)
		}
	}

	blockers = append(blockers, budgetBlockers(budgets, covered)...)
	slices.SortStableFunc(blockers, func(a, b DrainBlocker) int {
		return cmp.Or(cmp.Compare(sortRank(a), sortRank(b)), strings.Compare(a.Budget+a.Pods[0], b.Budget+b.Pods[0]))
	})
	return blockers
}

// sortRank sorts permanent blockers before temporary ones.
func sortRank(blocker DrainBlocker) int {
	if blocker.Permanent {
		return 0
	}
	return 1
}

// budgetBlockers returns a blocker for each budget that refuses an eviction. covered maps each budget's NAMESPACE/NAME to the pods
// to evict that it covers.
func budgetBlockers(budgets []policyv1.PodDisruptionBudget, covered map[string][]eviction) []DrainBlocker {
	var blockers []DrainBlocker
	for _, budget := range budgets {
		name := budgetName(budget)

		var protected []string
		for _, pod := range covered[name] {
			if !pod.bypasses(budget) {
				protected = append(protected, pod.name)
			}
		}

		if reason, never := budgetBlockReason(budget); reason != "" && len(protected) > 0 {
			slices.Sort(protected)
			blockers = append(blockers, DrainBlocker{Budget: name, Pods: protected, Permanent: never, Reason: reason})
		}
	}
	return blockers
}
