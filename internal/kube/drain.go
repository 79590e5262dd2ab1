package kube

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// Progress describes what a drain is still waiting for.
type Progress struct {
	// Terminating lists the terminating pods, as NAMESPACE/NAME.
	Terminating []string
	// Lingering lists those of them whose grace period is over.
	Lingering []string
	// GraceEnds is when the last grace period ends, of the pods that were terminating already.
	GraceEnds time.Time
	// Kept lists the pods of [DrainOptions.Keep] that are still to be evicted.
	Kept KeptPods
	// Blocked lists the pods that cannot be evicted now.
	Blocked []BlockedPod

	// Balancer names a load balancer that the instance must leave before any pod is evicted. The caller of Drain sets it.
	Balancer string
	// Overdue is set by the caller of Drain once the drain has exceeded its group's time limit and will not be forced.
	Overdue bool
	// EndsBy is set by the caller of Drain instead of Overdue, if the drain will end without an operator.
	EndsBy time.Time
	// BlockedForever is set if a blocked pod can never be evicted, and the drain is never forced.
	BlockedForever bool
}

// WaitCondition returns the status message that describes what the drain of an instance waits for. If the drain is overdue or
// blocked forever, it includes a remedy for an operator.
func (p Progress) WaitCondition(instance, zone string) condition.Condition {
	if p.Overdue {
		return condition.Of(condition.DrainOverdue,
			"instance", instance,
			"zone", zone,
			"left", p.Describe(),
			"remedy", p.remedy(),
		)
	}
	if p.BlockedForever {
		return condition.Of(condition.InstanceDraining,
			"instance", instance,
			"zone", zone,
			"left", p.Describe(),
			"remedy", p.remedy(),
		).WithActor(condition.Operator)
	}
	return condition.Of(condition.InstanceDraining,
		"instance", instance,
		"zone", zone,
		"left", p.Describe(),
		"remedy", "",
	).WithPeriod(time.Time{}, p.EndsBy)
}

// remedy returns what an operator can do to unblock the drain, or "" if nothing is left.
func (p Progress) remedy() string {
	deletePod := func(pod string) string {
		namespace, name, _ := strings.Cut(pod, "/")
		return "kubectl -n " + namespace + " delete pod " + name
	}

	switch {
	case p.Balancer != "":
		return "shorten the deregistration delay of " + p.Balancer
	case p.BlockedForever && len(p.Blocked) > 0:
		return "give its workload more replicas, a laxer budget or a controller; to free only this node, run " + deletePod(p.Blocked[0].Pod)
	case len(p.Blocked) > 0:
		return "make the pod evictable, or run " + deletePod(p.Blocked[0].Pod)
	case len(p.Kept.All()) > 0:
		return "find out why its workload's other pods do not run, or run " + deletePod(p.Kept.All()[0])
	case len(p.Lingering) > 0:
		return "remove the pod's finalizers, if any, and run " + deletePod(p.Lingering[0]) + " --force"
	}
	return ""
}

// EndsByItself reports whether all that is left are pods within their grace period.
func (p Progress) EndsByItself() bool { return p.remedy() == "" }

// IsStuck reports whether the drain is overdue or has a blocked pod, so that it might not finish by itself.
func (p Progress) IsStuck() bool { return p.Overdue || len(p.Blocked) > 0 }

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
	Keep KeptPods
}

// KeptPods are the pods, as NAMESPACE/NAME, that a drain keeps until other pods of their workloads are ready.
type KeptPods struct {
	// LastReplicas are the last ready pods of their workloads.
	LastReplicas []string
	// LaterWaves wait for the successors of the pods before them, unless a PodDisruptionBudget sets their pace.
	LaterWaves []string
}

// All returns the pods of both lists.
func (k KeptPods) All() []string { return slices.Concat(k.LastReplicas, k.LaterWaves) }

// forceGrace is twice the default terminationGracePeriodSeconds.
const forceGrace = time.Minute

// IsDrained reports whether the drain is complete: no pod is left to evict, and no load balancer is draining connections.
func (p Progress) IsDrained() bool {
	return len(p.Terminating)+len(p.Blocked)+len(p.Kept.All()) == 0 && p.Balancer == ""
}

// Describe describes what the drain waits for. It returns "" if the drain is complete.
func (p Progress) Describe() string {
	switch {
	case p.Balancer != "":
		return "connections from " + p.Balancer + " are draining"
	case len(p.Blocked) > 0:
		return printable.JoinFirst(p.Blocked, 1, "; ")
	case len(p.Kept.LaterWaves) > 0:
		return "pod " + p.Kept.LaterWaves[0] + " has no disruption budget, and stays until the evicted pods of its workload run again"
	case len(p.Kept.LastReplicas) > 0:
		return "pod " + p.Kept.LastReplicas[0] + " is the last ready pod of its workload, and stays until another one is ready"
	case len(p.Terminating) > 1:
		return "pod " + printable.JoinFirst(p.Terminating, 1, ", ") + " are ending"
	case len(p.Terminating) == 1:
		return "pod " + p.Terminating[0] + " is ending"
	}
	return ""
}

// BlockedPod is a pod that cannot be evicted now.
type BlockedPod struct {
	// Pod is NAMESPACE/NAME. Owner is KIND/NAME of the controller that would recreate the pod, or empty if there is none.
	Pod, Owner string
	// Reason says why the pod cannot be evicted and, if possible, how to fix that.
	Reason string
}

func (b BlockedPod) String() string {
	owner := ""
	if b.Owner != "" {
		owner = " of " + b.Owner
	}
	return "pod " + b.Pod + owner + ": " + b.Reason
}

// Drain takes one step in draining a node. It cordons the node, excludes it from load balancers and from the cluster
// autoscaler's scale-down, evicts the pods that can be evicted, and returns what is left. Call it repeatedly until
// [Progress.IsDrained].
//
// As with kubectl drain, only the pods that the first call found are evicted, because a pod that tolerates the cordon could be
// recreated on the node forever. DaemonSet pods and static pods stay. Data in emptyDir volumes is lost.
func (c Cluster) Drain(ctx context.Context, node Node, options DrainOptions) (Progress, error) {
	// The cordon comes first, so that the scheduler adds no pod after the pods are listed.
	if err := c.cordon(ctx, &node); err != nil {
		return Progress{}, err
	}

	pods, err := c.listPodsToEvict(ctx, node.Name)
	if err != nil {
		return Progress{}, fmt.Errorf("list the pods of node %s: %w", node.Name, err)
	}
	if pods, err = c.keepFirstListed(ctx, node, pods); err != nil {
		return Progress{}, err
	}

	var forcedAt time.Time
	if at := node.Draining.Add(options.ForceAfter); options.ForceAfter > 0 && !c.now().Before(at) {
		forcedAt = at
		options.Unmanaged = true
		options.DisableEviction = true
		options.Keep = KeptPods{}
	}
	pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return pod.DeletionTimestamp != nil && c.isAbandoned(pod, node, forcedAt) })

	options.Keep.LaterWaves = c.withoutBudget(ctx, pods, options.Keep.LaterWaves)
	return c.evictPods(ctx, node, pods, options)
}

// withoutBudget returns those of the named pods that no PodDisruptionBudget covers. Budgets that cannot be listed cover none.
func (c Cluster) withoutBudget(ctx context.Context, pods []corev1.Pod, names []string) []string {
	if len(names) == 0 {
		return nil
	}

	list, err := c.api.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return names
	}
	budgets := indexBudgets(list.Items)

	var uncovered []string
	for _, pod := range pods {
		if name := namespacedName(pod); slices.Contains(names, name) && len(budgets.budgetsCovering(pod)) == 0 {
			uncovered = append(uncovered, name)
		}
	}
	return uncovered
}

func (c Cluster) evictPods(ctx context.Context, node Node, pods []corev1.Pod, options DrainOptions) (Progress, error) {
	var progress Progress
	var refused []corev1.Pod
	for _, pod := range pods {
		if pod.DeletionTimestamp != nil {
			progress.Terminating = append(progress.Terminating, namespacedName(pod))
			if pod.DeletionTimestamp.After(progress.GraceEnds) {
				progress.GraceEnds = pod.DeletionTimestamp.Time
			}
			if !isInGracePeriod(pod, c.now()) {
				progress.Lingering = append(progress.Lingering, namespacedName(pod))
			}
			continue
		}

		switch name := namespacedName(pod); {
		case slices.Contains(options.Keep.LastReplicas, name):
			progress.Kept.LastReplicas = append(progress.Kept.LastReplicas, name)
			continue
		case slices.Contains(options.Keep.LaterWaves, name):
			progress.Kept.LaterWaves = append(progress.Kept.LaterWaves, name)
			continue
		case !options.DisableEviction && refusesDisruption(pod, node, c.now()):
			progress.Blocked = append(progress.Blocked, BlockedPod{Pod: name, Owner: c.ownerOf(ctx, pod), Reason: doNotDisruptReason})
			continue
		}

		var blocked *BlockedPod
		err := c.sendGuarded(ctx, "the eviction of pod "+namespacedName(pod), func(ctx context.Context) (err error) {
			blocked, err = c.evictPod(ctx, pod, options)
			return err
		})
		switch {
		case err != nil:
			return progress, err
		case blocked != nil:
			blocked.Owner = c.ownerOf(ctx, pod)
			progress.Blocked = append(progress.Blocked, *blocked)
			refused = append(refused, pod)
		default:
			progress.Terminating = append(progress.Terminating, namespacedName(pod))
		}
	}

	progress.BlockedForever = options.ForceAfter == 0 && c.canNeverEvict(ctx, refused, options)
	slices.Sort(progress.Terminating)
	slices.SortFunc(progress.Blocked, func(a, b BlockedPod) int { return strings.Compare(a.Pod, b.Pod) })
	return progress, nil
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

	list, err := c.api.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return false
	}
	permanentBlockers := indexBudgets(slices.DeleteFunc(list.Items, func(b policyv1.PodDisruptionBudget) bool {
		_, never := budgetBlockReason(b)
		return !never
	}))
	return slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return len(permanentBlockers.budgetsCovering(pod)) > 0 })
}

// isAbandoned reports whether the drain stops waiting for a terminating pod. forcedAt is zero unless the drain is forced.
func (c Cluster) isAbandoned(pod corev1.Pod, node Node, forcedAt time.Time) bool {
	graceIsOver := c.now().After(pod.DeletionTimestamp.Time)
	if forcedAt.IsZero() {
		return graceIsOver && (!node.Ready || node.Stale) // a dead kubelet never confirms the termination
	}

	// The wait counts from when the drain was forced or the pod was deleted, whichever is later.
	since := forcedAt
	if grace := pod.DeletionGracePeriodSeconds; grace != nil {
		deleted := pod.DeletionTimestamp.Add(-time.Duration(*grace) * time.Second)
		since = slices.MaxFunc([]time.Time{since, deleted}, time.Time.Compare)
	}
	return graceIsOver || c.now().Sub(since) > forceGrace
}

// keepFirstListed filters out the pods that arrived after the drain first listed the node's pods. On the first call it records
// the pods in an annotation of the node.
func (c Cluster) keepFirstListed(ctx context.Context, node Node, pods []corev1.Pod) ([]corev1.Pod, error) {
	if node.podsToEvict != nil {
		return slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return !slices.Contains(node.podsToEvict, hashPod(pod)) }), nil
	}

	var hashes []string
	for _, pod := range pods {
		hashes = append(hashes, hashPod(pod))
	}
	if err := c.patchNode(ctx, node, map[string]any{drainingPodsAnnotation: strings.Join(hashes, ",")}, "", true); err != nil {
		return nil, fmt.Errorf("record the pods of node %s: %w", node.Name, err)
	}
	return pods, nil
}

// hashPod returns a hash that distinguishes a pod from a later pod with the same name, and is short enough for an annotation.
func hashPod(pod corev1.Pod) string {
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(namespacedName(pod)+" "+string(pod.UID))))
}

// listPodsToEvict returns the pods on a node that kubectl drain would evict. It does not use kubectl's drain library, which
// would link kustomize and its Go plugin loader into the service.
func (c Cluster) listPodsToEvict(ctx context.Context, node string) (pods []corev1.Pod, _ error) {
	options := metav1.ListOptions{Limit: listPageSize, FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String()}
	for {
		page, err := c.api.CoreV1().Pods(metav1.NamespaceAll).List(ctx, options)
		if err != nil {
			return nil, err
		}

		for _, pod := range page.Items {
			stays, err := c.staysOnNode(ctx, pod)
			if err != nil {
				return nil, err
			}
			if !stays {
				pods = append(pods, pod)
			}
		}

		if options.Continue = page.Continue; options.Continue == "" {
			return pods, nil
		}
	}
}

// staysOnNode reports whether a drain skips the pod: it is a static pod, or an unfinished pod of a DaemonSet that still exists.
func (c Cluster) staysOnNode(ctx context.Context, pod corev1.Pod) (bool, error) {
	if _, static := pod.Annotations[corev1.MirrorPodAnnotationKey]; static {
		return true, nil
	}

	owner := metav1.GetControllerOf(&pod)
	if owner == nil || isFinished(pod) {
		return false, nil
	}
	if owner.APIVersion != "apps/v1" || owner.Kind != "DaemonSet" {
		return false, nil
	}

	_, err := c.api.AppsV1().DaemonSets(pod.Namespace).Get(ctx, owner.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	return true, err
}

// Cordon marks the node as unschedulable, excluded from load balancers and protected from scale-down. It evicts nothing.
func (c Cluster) Cordon(ctx context.Context, node Node) error { return c.cordon(ctx, &node) }

// cordon marks the node as unschedulable, excluded from load balancers and protected from scale-down, and updates *node to
// match. It does nothing if the drain has cordoned the node already. The drain's start time is recorded only once.
func (c Cluster) cordon(ctx context.Context, node *Node) error {
	if node.formatErr != nil {
		return node.formatErr
	}

	if !node.Draining.IsZero() && !node.Schedulable {
		return nil
	}

	if node.Draining.IsZero() {
		node.Draining = c.now().UTC().Truncate(time.Second)
	}
	annotations := map[string]any{
		drainingSinceAnnotation:     node.Draining.Format(time.RFC3339),
		scaleDownDisabledAnnotation: "true",
		drainingPodsAnnotation:      nil,
	}
	node.podsToEvict = nil // new pods may have arrived while the node was schedulable
	if node.priorCordon != "" {
		annotations[priorCordonAnnotation] = node.priorCordon
	}

	if err := c.patchNode(ctx, *node, annotations, "", true); err != nil {
		return fmt.Errorf("cordon node %s: %w", node.Name, err)
	}
	node.Schedulable = false
	return nil
}

// PostponeDrain uncordons a node that could not be drained, and annotates it so that its drain is retried after the other nodes.
func (c Cluster) PostponeDrain(ctx context.Context, node Node) error {
	return c.uncordon(ctx, node, c.now().UTC().Format(time.RFC3339))
}

// Uncordon undoes the cordon of [Cluster.Drain] on a node that stays in the cluster. It keeps a cordon that existed before the
// drain.
func (c Cluster) Uncordon(ctx context.Context, node Node) error {
	if node.Draining.IsZero() && !node.DrainPostponed {
		return nil // a cordon that Quorate did not set stays
	}
	return c.uncordon(ctx, node, nil)
}

// uncordon removes the cordon, label and annotations that a drain sets on the node, except those that it had before the drain.
// postponed is the new value of drainPostponedAnnotation, or nil to remove it.
func (c Cluster) uncordon(ctx context.Context, node Node, postponed any) error {
	annotations := map[string]any{
		drainingSinceAnnotation:  nil,
		priorCordonAnnotation:    nil,
		drainingPodsAnnotation:   nil,
		drainPostponedAnnotation: postponed,
	}
	if !node.hadBeforeDrain(scaleDownDisabledAnnotation) {
		annotations[scaleDownDisabledAnnotation] = nil
	}

	if err := c.patchNode(ctx, node, annotations, nil, node.hadBeforeDrain(unschedulable)); err != nil {
		return fmt.Errorf("uncordon node %s: %w", node.Name, err)
	}
	return nil
}

// patchNode sets the node's annotations, its label for exclusion from load balancers, and spec.unschedulable. A nil value
// removes an annotation or the label. The label is left alone if the node had it before the drain.
func (c Cluster) patchNode(ctx context.Context, node Node, annotations map[string]any, excludeLabelValue any, cordoned bool) error {
	if node.formatErr != nil {
		return node.formatErr
	}

	labels := map[string]any{}
	if !node.hadBeforeDrain(corev1.LabelNodeExcludeBalancers) {
		labels[corev1.LabelNodeExcludeBalancers] = excludeLabelValue
	}
	body, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": annotations, "labels": labels},
		"spec":     map[string]any{"unschedulable": cordoned},
	})
	if err != nil {
		return err
	}

	return c.sendGuarded(ctx, "the change of node "+node.Name, func(ctx context.Context) error {
		_, err := c.api.CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType, body, metav1.PatchOptions{})
		return err
	})
}

// evictPod evicts one pod, or deletes it if eviction is disabled. It returns a non-nil BlockedPod if the pod cannot be evicted
// now.
func (c Cluster) evictPod(ctx context.Context, pod corev1.Pod, options DrainOptions) (*BlockedPod, error) {
	name := namespacedName(pod)
	switch {
	case metav1.GetControllerOf(&pod) == nil && !options.Unmanaged && !isFinished(pod):
		return &BlockedPod{
			Pod:    name,
			Reason: "no controller would recreate it elsewhere; delete it, or allow it with quorate.dev/drain-unmanaged: \"true\" on the instance group",
		}, nil
	case options.DisableEviction:
		return nil, ignoreNotFound(c.api.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{}), "delete pod "+name)
	}

	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}}
	err := c.api.PolicyV1().Evictions(pod.Namespace).Evict(ctx, eviction)
	switch {
	case apierrors.IsTooManyRequests(err):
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

func isFinished(pod corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

func namespacedName(pod corev1.Pod) string { return pod.Namespace + "/" + pod.Name }

// ownerOf returns KIND/NAME of the pod's controller, or "" if it has none. It resolves a ReplicaSet to its Deployment, which is
// the object that users manage.
func (c Cluster) ownerOf(ctx context.Context, pod corev1.Pod) string {
	owner := metav1.GetControllerOf(&pod)
	if owner == nil {
		return ""
	}
	if owner.Kind == "ReplicaSet" {
		set, err := c.api.AppsV1().ReplicaSets(pod.Namespace).Get(ctx, owner.Name, metav1.GetOptions{})
		if err == nil && metav1.GetControllerOf(set) != nil {
			owner = metav1.GetControllerOf(set)
		}
	}
	return owner.Kind + "/" + owner.Name
}
