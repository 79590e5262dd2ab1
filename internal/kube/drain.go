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

// Progress is how far a node is.
type Progress struct {
	// Leaving are pods that were told to go and have not gone yet, as NAMESPACE/NAME.
	Leaving []string
	// Blocked are pods that may not go now.
	Blocked []Blocked
	// Balancer names a load balancer that the instance must leave before any pod is evicted. The caller of Drain sets it.
	Balancer string
	// Overdue is set by the caller once the drain has outlasted its limit.
	Overdue bool
	// Endless is set if a blocked pod can never be evicted, and the drain is never forced.
	Endless bool
}

// Wait says what the drain of an instance waits for. An overdue or endless one is handed to an operator.
func (p Progress) Wait(instance, zone string) condition.Condition {
	if p.Overdue {
		return condition.Of(condition.DrainOverdue, "instance", instance, "zone", zone, "left", p.Sentence(), "remedy", p.remedy())
	}
	if p.Endless {
		return condition.Of(condition.InstanceDraining, "instance", instance, "zone", zone, "left", p.Sentence(), "remedy", p.remedy()).By(condition.Operator)
	}
	return condition.Of(condition.InstanceDraining, "instance", instance, "zone", zone, "left", p.Sentence(), "remedy", "")
}

func (p Progress) remedy() string {
	deletePod := func(pod string) string {
		namespace, name, _ := strings.Cut(pod, "/")
		return "kubectl -n " + namespace + " delete pod " + name
	}
	switch {
	case p.Balancer != "":
		return "shorten the deregistration delay of " + p.Balancer
	case p.Endless && len(p.Blocked) > 0:
		return "give its workload more replicas, a laxer budget or a controller; to free only this node, run " + deletePod(p.Blocked[0].Pod)
	case len(p.Blocked) > 0:
		return "make the pod evictable, or run " + deletePod(p.Blocked[0].Pod)
	case len(p.Leaving) > 0:
		return "remove the pod's finalizers, if any, and run " + deletePod(p.Leaving[0]) + " --force"
	}
	return ""
}

// IsStuck reports that the drain may not end by itself.
func (p Progress) IsStuck() bool { return p.Overdue || len(p.Blocked) > 0 }

// DrainOptions say what a drain may override. The zero value overrides nothing.
type DrainOptions struct {
	// Unmanaged evicts pods that have no controller.
	Unmanaged bool
	// DisableEviction deletes pods without asking their budgets, and waits for them as usual.
	DisableEviction bool
	// ForceAfter is how long after its start the drain implies both, and waits only [forceGrace] for a pod. Zero is never.
	ForceAfter time.Duration
}

// forceGrace is twice the default terminationGracePeriodSeconds.
const forceGrace = time.Minute

// Empty reports that nothing is left that has to go.
func (p Progress) Empty() bool { return len(p.Leaving)+len(p.Blocked) == 0 && p.Balancer == "" }

// Sentence says what a node waits for; it is empty if that is nothing.
func (p Progress) Sentence() string {
	switch {
	case p.Balancer != "":
		return "connections from " + p.Balancer + " are draining"
	case len(p.Blocked) > 0:
		return printable.Some(p.Blocked, 1, "; ")
	case len(p.Leaving) > 1:
		return "pod " + printable.Some(p.Leaving, 1, ", ") + " are ending"
	case len(p.Leaving) == 1:
		return "pod " + p.Leaving[0] + " is ending"
	}
	return ""
}

// Blocked is a pod that may not go now.
type Blocked struct {
	// Pod is NAMESPACE/NAME; Owner is KIND/NAME of what would make it again, if anything would.
	Pod, Owner string
	// Reason is a sentence with the way out.
	Reason string
}

func (b Blocked) String() string {
	owner := ""
	if b.Owner != "" {
		owner = " of " + b.Owner
	}
	return "pod " + b.Pod + owner + ": " + b.Reason
}

// Drain takes one step in draining a node. It marks the node, so that neither the scheduler nor a load balancer nor the
// cluster autoscaler counts on it, evicts the pods that may go, and says what is left. It is called again until [Progress.Empty].
//
// As with kubectl drain, only the pods that the first call found are evicted: one that tolerates the cordon may return for
// ever. Pods of DaemonSets and static pods stay, and what is in emptyDir volumes is lost.
func (c Cluster) Drain(ctx context.Context, node Node, options DrainOptions) (Progress, error) {
	if err := c.mark(ctx, &node); err != nil {
		return Progress{}, err
	}
	pods, err := c.listPodsToEvict(ctx, node.Name)
	if err != nil {
		return Progress{}, fmt.Errorf("list the pods of node %s: %w", node.Name, err)
	}
	if pods, err = c.keepFirstListed(ctx, node, pods); err != nil {
		return Progress{}, err
	}
	var progress Progress
	var refused []corev1.Pod
	var forcedAt time.Time
	if at := node.Draining.Add(options.ForceAfter); options.ForceAfter > 0 && !c.now().Before(at) {
		forcedAt = at
		options.Unmanaged = true
		options.DisableEviction = true
	}
	for _, pod := range pods {
		if pod.DeletionTimestamp != nil && c.isAbandoned(pod, node, forcedAt) {
			continue
		}
		if pod.DeletionTimestamp != nil {
			progress.Leaving = append(progress.Leaving, nameOf(pod))
			continue
		}
		var blocked *Blocked
		err := c.change(ctx, "the eviction of pod "+nameOf(pod), func(ctx context.Context) (err error) {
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
			progress.Leaving = append(progress.Leaving, nameOf(pod))
		}
	}
	progress.Endless = options.ForceAfter == 0 && c.canNeverEvict(ctx, refused, options)
	slices.Sort(progress.Leaving)
	slices.SortFunc(progress.Blocked, func(a, b Blocked) int { return strings.Compare(a.Pod, b.Pod) })
	return progress, nil
}

// canNeverEvict reports that waiting does not help one of the pods. It is false if the budgets cannot be listed.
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
	endless := indexBudgets(slices.DeleteFunc(list.Items, func(b policyv1.PodDisruptionBudget) bool {
		_, never := blocks(b)
		return !never
	}))
	return slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return len(endless.covering(pod)) > 0 })
}

// isAbandoned reports that a terminating pod is no longer waited for. forcedAt is zero unless the drain is forced.
func (c Cluster) isAbandoned(pod corev1.Pod, node Node, forcedAt time.Time) bool {
	graceIsOver := c.now().After(pod.DeletionTimestamp.Time)
	if forcedAt.IsZero() {
		return graceIsOver && (!node.Ready || node.Stale) // a dead kubelet never confirms the end
	}
	since := forcedAt
	if grace := pod.DeletionGracePeriodSeconds; grace != nil {
		deleted := pod.DeletionTimestamp.Add(-time.Duration(*grace) * time.Second)
		since = slices.MaxFunc([]time.Time{since, deleted}, time.Time.Compare)
	}
	return graceIsOver || c.now().Sub(since) > forceGrace
}

// keepFirstListed drops the pods that came after the first listing of this drain, which it records on the node.
func (c Cluster) keepFirstListed(ctx context.Context, node Node, pods []corev1.Pod) ([]corev1.Pod, error) {
	if node.listed != nil {
		return slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return !slices.Contains(node.listed, hashPod(pod)) }), nil
	}
	var hashes []string
	for _, pod := range pods {
		hashes = append(hashes, hashPod(pod))
	}
	if err := c.patch(ctx, node, map[string]any{drainingPods: strings.Join(hashes, ",")}, "", true); err != nil {
		return nil, fmt.Errorf("record the pods of node %s: %w", node.Name, err)
	}
	return pods, nil
}

// hashPod tells a pod from a successor of the same name, in few enough bytes for an annotation.
func hashPod(pod corev1.Pod) string {
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(nameOf(pod)+" "+string(pod.UID))))
}

// listPodsToEvict selects the pods that kubectl drain does. Its library is not used: it would link kustomize and its
// loader of Go plugins into the service.
func (c Cluster) listPodsToEvict(ctx context.Context, node string) (pods []corev1.Pod, _ error) {
	options := metav1.ListOptions{Limit: nodePage, FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String()}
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

// staysOnNode is true for a static pod, and for a running pod of a DaemonSet that still exists.
func (c Cluster) staysOnNode(ctx context.Context, pod corev1.Pod) (bool, error) {
	if _, static := pod.Annotations[corev1.MirrorPodAnnotationKey]; static {
		return true, nil
	}
	owner := metav1.GetControllerOf(&pod)
	if owner == nil || finished(pod) {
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

// Cordon is the first part of [Cluster.Drain]. It evicts nothing.
func (c Cluster) Cordon(ctx context.Context, node Node) error { return c.mark(ctx, &node) }

// mark writes what tells others that the node is going, unless it is written already. The time is
// written once: it is when draining began.
func (c Cluster) mark(ctx context.Context, node *Node) error {
	if !node.Draining.IsZero() && !node.Schedulable {
		return nil
	}
	if node.Draining.IsZero() {
		node.Draining = c.now().UTC().Truncate(time.Second)
	}
	annotations := map[string]any{drainingSince: node.Draining.Format(time.RFC3339), scaleDownDisabled: "true", drainingPods: nil}
	node.listed = nil // any pod may have come while it was schedulable
	if node.preset != "" {
		annotations[drainingPreset] = node.preset
	}
	if err := c.patch(ctx, *node, annotations, "", true); err != nil {
		return fmt.Errorf("cordon node %s: %w", node.Name, err)
	}
	node.Schedulable = false
	return nil
}

// SetAside gives a node that could not be drained back to the scheduler for now, and remembers on it
// that it was tried.
func (c Cluster) SetAside(ctx context.Context, node Node) error {
	return c.giveBack(ctx, node, c.now().UTC().Format(time.RFC3339))
}

// Release takes back what [Cluster.Drain] wrote on a node that is to stay. A cordon that was there before the drain stays.
func (c Cluster) Release(ctx context.Context, node Node) error {
	if node.Draining.IsZero() && !node.SetAside {
		return nil // a cordon that Quorate did not set stays
	}
	return c.giveBack(ctx, node, nil)
}

func (c Cluster) giveBack(ctx context.Context, node Node, setAside any) error {
	annotations := map[string]any{drainingSince: nil, drainingPreset: nil, drainingPods: nil, drainingSetAside: setAside}
	if !node.hadBeforeDrain(scaleDownDisabled) {
		annotations[scaleDownDisabled] = nil
	}
	if err := c.patch(ctx, node, annotations, nil, node.hadBeforeDrain(unschedulable)); err != nil {
		return fmt.Errorf("uncordon node %s: %w", node.Name, err)
	}
	return nil
}

func (c Cluster) patch(ctx context.Context, node Node, annotations map[string]any, excluded any, cordoned bool) error {
	labels := map[string]any{}
	if !node.hadBeforeDrain(corev1.LabelNodeExcludeBalancers) {
		labels[corev1.LabelNodeExcludeBalancers] = excluded
	}
	body, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": annotations, "labels": labels},
		"spec":     map[string]any{"unschedulable": cordoned},
	})
	if err != nil {
		return err
	}
	return c.change(ctx, "the change of node "+node.Name, func(ctx context.Context) error {
		_, err := c.api.CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType, body, metav1.PatchOptions{})
		return err
	})
}

// evictPod asks one pod to go, and says what keeps it if it may not.
func (c Cluster) evictPod(ctx context.Context, pod corev1.Pod, options DrainOptions) (*Blocked, error) {
	name := nameOf(pod)
	switch {
	case metav1.GetControllerOf(&pod) == nil && !options.Unmanaged && !finished(pod):
		return &Blocked{Pod: name, Reason: "no controller would recreate it elsewhere; delete it, or allow it with quorate.dev/drain-unmanaged: \"true\" on the instance group"}, nil
	case options.DisableEviction:
		return nil, gone(c.api.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{}), "delete pod "+name)
	}
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}}
	err := c.api.PolicyV1().Evictions(pod.Namespace).Evict(ctx, eviction)
	switch {
	case apierrors.IsTooManyRequests(err):
		if cause, ok := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause); ok {
			return &Blocked{Pod: name, Reason: cause.Message}, nil
		}
		return &Blocked{Pod: name, Reason: "the API server is too busy to evict it"}, nil
	case apierrors.IsInternalError(err):
		return &Blocked{Pod: name, Reason: "Kubernetes refuses to evict it: " + err.Error()}, nil
	case apierrors.IsForbidden(err) && apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil, nil // it goes with its namespace
	}
	return nil, gone(err, "evict pod "+name)
}

func gone(err error, what string) error {
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

func finished(pod corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

func nameOf(pod corev1.Pod) string { return pod.Namespace + "/" + pod.Name }

// ownerOf names what users know: the Deployment rather than its ReplicaSet.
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
