package kubeclient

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

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// DryRunDrain finds what would block draining the nodes one at a time, and changes nothing. It returns the blockers of each
// group, in the order of the groups, with permanent blockers first. It lists the PodDisruptionBudgets and the pods only once,
// however many nodes and groups there are.
func (c Cluster) DryRunDrain(ctx context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	budgets, err := c.listBudgets(ctx, &DrainCache{})
	if err != nil {
		return nil, fmt.Errorf("list PodDisruptionBudgets: %w", err)
	}
	pods, err := c.listEvictions(ctx, groups, indexBudgets(budgets))
	if err != nil {
		return nil, err
	}

	budgets = withoutRecovering(budgets, slices.Concat(pods...))

	blockers := make([][]kube.DrainBlocker, len(groups))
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
	// pending is set for a pod that has not started, and onDamagedNode for one on a node in [kube.NodeGroup.Damaged].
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
func (c Cluster) listEvictions(ctx context.Context, groups []kube.NodeGroup, budgets budgetIndex) ([][]eviction, error) {
	groupOf := map[string]int{}
	nodes := map[string]kube.Node{}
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
	isPerNode := static || (owner != nil && owner.Kind == kube.KindDaemonSet)
	return !isPerNode && pod.DeletionTimestamp == nil && !isFinished(pod)
}

// findDrainBlockers returns what would block evicting the pods: a missing controller, overlapping budgets, or a budget that allows
// no disruption. Permanent blockers come first.
func findDrainBlockers(pods []eviction, budgets []policyv1.PodDisruptionBudget, settings topology.RollingUpdate) []kube.DrainBlocker {
	var blockers []kube.DrainBlocker
	covered := map[string][]eviction{} // budget → pods
	for _, pod := range pods {
		if pod.unmanaged && !settings.Unmanaged {
			blockers = append(blockers, kube.DrainBlocker{
				Pods:      []string{pod.name},
				Permanent: true,
				Reason:    unmanagedReason,
			})
		}
		if pod.doNotDisrupt {
			blockers = append(blockers, kube.DrainBlocker{Pods: []string{pod.name}, Reason: doNotDisruptReason})
		}

		if len(pod.budgets) > 1 && !pod.pending {
			names := strings.Join(pod.budgets, " and ")
			blockers = append(blockers, kube.DrainBlocker{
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
	slices.SortStableFunc(blockers, func(a, b kube.DrainBlocker) int {
		return cmp.Or(cmp.Compare(sortRank(a), sortRank(b)), strings.Compare(a.Budget+a.Pods[0], b.Budget+b.Pods[0]))
	})
	return blockers
}

// sortRank sorts permanent blockers before temporary ones.
func sortRank(blocker kube.DrainBlocker) int {
	if blocker.Permanent {
		return 0
	}
	return 1
}

// budgetBlockers returns a blocker for each budget that refuses an eviction. covered maps each budget's NAMESPACE/NAME to the pods
// to evict that it covers.
func budgetBlockers(budgets []policyv1.PodDisruptionBudget, covered map[string][]eviction) []kube.DrainBlocker {
	var blockers []kube.DrainBlocker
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
			blockers = append(blockers, kube.DrainBlocker{Budget: name, Pods: protected, Permanent: never, Reason: reason})
		}
	}
	return blockers
}
