package kubeclient

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/kube"
)

// evictPods evicts each pod that may go now, and sorts all pods into a [Progress].
func (c Cluster) evictPods(ctx context.Context, node kube.Node, pods []corev1.Pod, options DrainOptions) (Progress, error) {
	var progress Progress
	var refused []corev1.Pod
	for _, pod := range pods {
		name := namespacedName(pod)
		switch {
		case pod.DeletionTimestamp != nil:
			progress.addTerminating(pod, c.now())
		case slices.Contains(options.Keep.LastReplicas, name):
			progress.Kept.LastReplicas = append(progress.Kept.LastReplicas, name)
		case slices.Contains(options.Keep.LaterWaves, name):
			progress.Kept.LaterWaves = append(progress.Kept.LaterWaves, name)
		case !options.DisableEviction && refusesDisruption(pod, node, c.now()):
			owner := c.ownerOf(ctx, options.Cache, pod)
			progress.Blocked = append(progress.Blocked, BlockedPod{Pod: name, Owner: owner, Reason: doNotDisruptReason})
		default:
			blocked, err := c.evictGuarded(ctx, pod, options)
			if err != nil {
				return progress, err
			}
			if blocked == nil {
				progress.Terminating = append(progress.Terminating, name)
				progress.Evicted++
				continue
			}

			blocked.Owner = c.ownerOf(ctx, options.Cache, pod)
			progress.Blocked = append(progress.Blocked, *blocked)
			refused = append(refused, pod)
		}
	}

	isNeverForced := options.ForceAfter == 0
	progress.BlockedForever = isNeverForced && c.canNeverEvict(ctx, refused, options)

	slices.Sort(progress.Terminating)
	slices.SortFunc(progress.Blocked, func(a, b BlockedPod) int { return strings.Compare(a.Pod, b.Pod) })
	return progress, nil
}

// Evict evicts a pod outside a drain. pod is NAMESPACE/NAME, and one that is gone is no error.
func (c Cluster) Evict(ctx context.Context, pod string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	namespace, name, _ := strings.Cut(pod, "/")
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	err := c.sendGuarded(ctx, "the eviction of pod "+pod, func(ctx context.Context) error {
		return c.api.PolicyV1().Evictions(namespace).Evict(ctx, eviction)
	})
	return ignoreNotFound(err, "evict pod "+pod)
}

// evictGuarded calls [Cluster.evictPod] if the guard allows it.
func (c Cluster) evictGuarded(ctx context.Context, pod corev1.Pod, options DrainOptions) (*BlockedPod, error) {
	var blocked *BlockedPod
	err := c.sendGuarded(ctx, "the eviction of pod "+namespacedName(pod), func(ctx context.Context) (err error) {
		blocked, err = c.evictPod(ctx, pod, options)
		return err
	})
	return blocked, err
}

// unmanagedReason says why a pod without a controller blocks a drain.
const unmanagedReason = "no controller would recreate it elsewhere"

// evictPod evicts one pod, or deletes it if eviction is disabled. It returns a non-nil BlockedPod if the pod cannot be evicted
// now.
func (c Cluster) evictPod(ctx context.Context, pod corev1.Pod, options DrainOptions) (*BlockedPod, error) {
	name := namespacedName(pod)
	wouldBeLost := metav1.GetControllerOf(&pod) == nil && !isFinished(pod)
	if wouldBeLost && !options.Unmanaged {
		const remedy = `delete it, or allow it with quorate.dev/drain-unmanaged: "true" on the instance group`
		return &BlockedPod{Pod: name, Reason: unmanagedReason + "; " + remedy}, nil
	}

	var deletion metav1.DeleteOptions
	if options.DryRun {
		deletion.DryRun = []string{metav1.DryRunAll}
	}

	if options.DisableEviction {
		err := c.api.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, deletion)
		return nil, ignoreNotFound(err, "delete pod "+name)
	}

	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}, DeleteOptions: &deletion}
	err := c.api.PolicyV1().Evictions(pod.Namespace).Evict(ctx, eviction)
	switch {
	case apierrors.IsTooManyRequests(err), apierrors.IsConflict(err): // concurrent evictions compete for the status of a budget
		if cause, ok := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause); ok {
			return &BlockedPod{Pod: name, Reason: cause.Message}, nil
		}
		return &BlockedPod{Pod: name, Reason: "the API server is too busy to evict it"}, nil
	case apierrors.IsInternalError(err), isDeniedByWebhook(err):
		return &BlockedPod{Pod: name, Reason: "Kubernetes refuses to evict it: " + err.Error()}, nil
	case apierrors.IsForbidden(err) && apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil, nil // the pod is being deleted with its namespace
	}
	return nil, ignoreNotFound(err, "evict pod "+name)
}

// isDeniedByWebhook recognizes the refusal of an admission webhook by its message, because the webhook chooses the status code.
// Database operators refuse evictions in this way, and then move the pod themselves.
func isDeniedByWebhook(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "admission webhook ")
}

// ignoreNotFound returns nil if err is nil or a NotFound error. It prefixes any other error with the operation.
func ignoreNotFound(err error, operation string) error {
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("%s: %w", operation, err)
}

// canNeverEvict reports whether any of the pods is blocked permanently: it has no controller, or its PodDisruptionBudget can
// never allow a disruption. Budgets that cannot be listed count as not blocking.
func (c Cluster) canNeverEvict(ctx context.Context, pods []corev1.Pod, options DrainOptions) bool {
	if len(pods) == 0 {
		return false
	}

	isUnmanaged := func(pod corev1.Pod) bool { return metav1.GetControllerOf(&pod) == nil }
	if !options.Unmanaged && slices.ContainsFunc(pods, isUnmanaged) {
		return true
	}

	budgets, err := c.listBudgets(ctx, options.Cache)
	if err != nil {
		return false // the pods are still reported as blocked, and the next step of the drain asks again
	}

	var neverAllowing []policyv1.PodDisruptionBudget
	for _, budget := range budgets {
		if _, never := budgetBlockReason(budget); never {
			neverAllowing = append(neverAllowing, budget)
		}
	}

	blockers := indexBudgets(neverAllowing)
	return slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return len(blockers.budgetsCovering(pod)) > 0 })
}
