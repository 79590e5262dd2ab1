package kubeclient

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/quorate/quorate/internal/kube"
)

// DrainOptions say what a drain may override. The zero value overrides nothing.
type DrainOptions struct {
	// Unmanaged evicts pods that have no controller.
	Unmanaged bool
	// DisableEviction deletes pods instead of evicting them, which bypasses PodDisruptionBudgets. The drain still waits for
	// them to terminate.
	DisableEviction bool
	// ForceAfter is the time from the start of the drain until it is forced. A forced drain implies Unmanaged and
	// DisableEviction, and waits at most [forceGrace] for a pod to terminate. Zero means never.
	ForceAfter time.Duration
	// Keep has the pods that only a forced drain evicts now.
	Keep kube.KeptPods
	// DryRun evicts nothing. The progress is the one that the step would have had.
	DryRun bool
	// Cache is shared with the other drains of the reconcile. It may be nil.
	Cache *DrainCache
}

// forceGrace is twice the default terminationGracePeriodSeconds.
const forceGrace = time.Minute

// Drain takes one step in draining a node. It cordons the node, excludes it from load balancers and from the cluster
// autoscaler's scale-down, evicts the pods that can be evicted, and returns what is left. Call it repeatedly until
// [Progress.IsDrained].
//
// As with kubectl drain, only the pods that the first call found are evicted, because a pod that tolerates the cordon could be
// recreated on the node forever. DaemonSet pods and static pods stay. Data in emptyDir volumes is lost.
//
// If an eviction fails, the progress up to that pod is returned beside the error, so that the drain can still become overdue.
func (c Cluster) Drain(ctx context.Context, node kube.Node, options DrainOptions) (Progress, error) {
	options.Cache = cmp.Or(options.Cache, &DrainCache{})

	// The cordon comes first, so that the scheduler adds no pod after the pods are listed.
	if err := c.cordon(ctx, &node); err != nil {
		return Progress{}, err
	}

	pods, err := c.listPodsToEvict(ctx, options.Cache, node.Name)
	if err != nil {
		return Progress{}, fmt.Errorf("list the pods of node %s: %w", node.Name, err)
	}
	pods, err = c.keepFirstListed(ctx, node, pods)
	if err != nil {
		return Progress{}, err
	}

	var forcedAt time.Time
	deadline := node.Draining.Add(options.ForceAfter)
	if options.ForceAfter > 0 && !c.now().Before(deadline) {
		forcedAt = deadline
		options.Unmanaged = true
		options.DisableEviction = true
		options.Keep = kube.KeptPods{}
	}

	pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp != nil && c.isAbandoned(pod, node, forcedAt)
	})
	options.Keep.LaterWaves = c.withoutBudget(ctx, options.Cache, pods, options.Keep.LaterWaves)
	return c.evictPods(ctx, node, pods, options)
}

// RecordDrained returns when the drain of a node was first found complete. The first call records that on the node.
func (c Cluster) RecordDrained(ctx context.Context, node kube.Node) (time.Time, error) {
	if !node.DrainedAt.IsZero() && !node.Schedulable {
		return node.DrainedAt, nil
	}

	now := c.now().UTC()
	annotations := map[string]any{drainedAtAnnotation: now.Format(time.RFC3339Nano)}
	if err := c.patchNode(ctx, node, cordonPatch(annotations)); err != nil {
		return time.Time{}, fmt.Errorf("record that node %s is drained: %w", node.Name, err)
	}
	return now, nil
}

// isAbandoned reports whether the drain stops waiting for a terminating pod. forcedAt is zero unless the drain is forced.
func (c Cluster) isAbandoned(pod corev1.Pod, node kube.Node, forcedAt time.Time) bool {
	graceIsOver := c.now().After(pod.DeletionTimestamp.Time)
	if forcedAt.IsZero() {
		return graceIsOver && (!node.Ready || node.Stale) // a dead kubelet never confirms the termination
	}

	// The wait counts from when the drain was forced or the pod was deleted, whichever is later.
	since := forcedAt
	if grace := pod.DeletionGracePeriodSeconds; grace != nil {
		deleted := pod.DeletionTimestamp.Add(-time.Duration(*grace) * time.Second)
		if deleted.After(since) {
			since = deleted
		}
	}
	return graceIsOver || c.now().Sub(since) > forceGrace
}

// keepFirstListed filters out the pods that arrived after the drain first listed the node's pods. On the first call it records
// the pods in an annotation of the node.
func (c Cluster) keepFirstListed(ctx context.Context, node kube.Node, pods []corev1.Pod) ([]corev1.Pod, error) {
	if node.PodsToEvict != nil {
		arrivedLater := func(pod corev1.Pod) bool { return !slices.Contains(node.PodsToEvict, hashPod(pod)) }
		return slices.DeleteFunc(pods, arrivedLater), nil
	}

	var hashes []string
	for _, pod := range pods {
		hashes = append(hashes, hashPod(pod))
	}

	annotations := map[string]any{drainingPodsAnnotation: strings.Join(hashes, ",")}
	if err := c.patchNode(ctx, node, cordonPatch(annotations)); err != nil {
		return nil, fmt.Errorf("record the pods of node %s: %w", node.Name, err)
	}
	return pods, nil
}

// hashPod returns a hash that distinguishes a pod from a later pod with the same name, and is short enough for an annotation.
func hashPod(pod corev1.Pod) string {
	sum := sha256.Sum256([]byte(namespacedName(pod) + " " + string(pod.UID)))
	return fmt.Sprintf("%x", sum[:4])
}

// listPodsToEvict returns the pods on a node that kubectl drain would evict. It does not use kubectl's drain library, which
// would link kustomize and its Go plugin loader into the service.
func (c Cluster) listPodsToEvict(ctx context.Context, cache *DrainCache, node string) (pods []corev1.Pod, _ error) {
	var all []*corev1.Pod
	onNode := fields.OneTermEqualSelector("spec.nodeName", node).String()
	err := listEach(ctx, c.api.CoreV1().Pods(metav1.NamespaceAll).List, onNode, func(pod *corev1.Pod) { all = append(all, pod) })
	if err != nil {
		return nil, err
	}

	for _, pod := range all {
		stays, err := c.staysOnNode(ctx, cache, *pod)
		if err != nil {
			return nil, err
		}
		if !stays {
			pods = append(pods, *pod)
		}
	}
	return pods, nil
}

// staysOnNode reports whether a drain skips the pod: it is a static pod, or an unfinished pod of a DaemonSet that still exists.
func (c Cluster) staysOnNode(ctx context.Context, cache *DrainCache, pod corev1.Pod) (bool, error) {
	if _, static := pod.Annotations[corev1.MirrorPodAnnotationKey]; static {
		return true, nil
	}

	owner := metav1.GetControllerOf(&pod)
	if owner == nil || isFinished(pod) {
		return false, nil
	}
	if owner.APIVersion != "apps/v1" || owner.Kind != kube.KindDaemonSet {
		return false, nil
	}

	return cache.daemonSets.get(pod.Namespace+"/"+owner.Name, func() (exists bool, err error) {
		_, err = c.api.AppsV1().DaemonSets(pod.Namespace).Get(ctx, owner.Name, metav1.GetOptions{})
		return err == nil, ignoreNotFound(err, "get DaemonSet "+owner.Name+" of pod "+namespacedName(pod))
	})
}

// A DrainCache holds the objects that the drains of one reconcile have in common, so that each is read once. It must not outlive the
// reconcile. The zero value is empty, and it is safe for concurrent use.
type DrainCache struct {
	budgets    onceMap[[]policyv1.PodDisruptionBudget]
	daemonSets onceMap[bool]
	owners     onceMap[string]
}

// A onceMap is [sync.OnceValues] for each of several keys.
type onceMap[T any] struct{ results sync.Map }

type onceResult[T any] struct {
	done  chan struct{}
	value T
	err   error
}

func (m *onceMap[T]) get(key string, read func() (T, error)) (T, error) {
	stored, isKnown := m.results.LoadOrStore(key, &onceResult[T]{done: make(chan struct{})})
	result := stored.(*onceResult[T])
	if isKnown {
		<-result.done // a wait for a mutex would stop the clock of testing/synctest
		return result.value, result.err
	}

	defer close(result.done)
	result.value, result.err = read()
	return result.value, result.err
}
