package kubeclient

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/quorate/quorate/internal/kube"
)

// Cordon marks the node as unschedulable, excluded from load balancers and protected from scale-down. It evicts nothing, and
// returns the node as it is afterwards.
func (c Cluster) Cordon(ctx context.Context, node kube.Node) (kube.Node, error) {
	err := c.cordon(ctx, &node)
	return node, err
}

// cordon is like [Cluster.Cordon], and updates *node to match. It does nothing if the drain has cordoned the node already. The
// drain's start time is recorded only once.
func (c Cluster) cordon(ctx context.Context, node *kube.Node) error {
	if node.FormatErr != nil {
		return node.FormatErr
	}

	if !node.Draining.IsZero() && !node.Schedulable {
		return nil
	}

	if node.Draining.IsZero() {
		node.Draining = c.now().UTC().Truncate(time.Second)
	}
	annotations := map[string]any{
		drainingSinceAnnotation:          node.Draining.Format(time.RFC3339),
		kube.ScaleDownDisabledAnnotation: "true",
		drainingPodsAnnotation:           nil,
		drainedAtAnnotation:              nil,
		surgeAnnotation:                  nil,
	}
	node.PodsToEvict = nil // new pods may have arrived while the node was schedulable
	node.DrainedAt = time.Time{}
	if node.PriorCordon != "" {
		annotations[priorCordonAnnotation] = node.PriorCordon
	}

	if err := c.patchNode(ctx, *node, cordonPatch(annotations)); err != nil {
		return fmt.Errorf("cordon node %s: %w", node.Name, err)
	}
	node.Schedulable = false
	return nil
}

// PostponeDrain uncordons a node that could not be drained, and annotates it so that its drain is retried after the other nodes.
func (c Cluster) PostponeDrain(ctx context.Context, node kube.Node) error {
	return c.uncordon(ctx, node, c.now().UTC().Format(time.RFC3339))
}

// Uncordon undoes the cordon of [Cluster.Drain] on a node that stays in the cluster. It keeps a cordon that existed before the
// drain.
func (c Cluster) Uncordon(ctx context.Context, node kube.Node) error {
	if node.Draining.IsZero() && !node.DrainPostponed {
		return nil // a cordon that Quorate did not set stays
	}
	return c.uncordon(ctx, node, nil)
}

// uncordon removes the cordon, label and annotations that a drain sets on the node, except those that it had before the drain.
// postponed is the new value of drainPostponedAnnotation, or nil to remove it.
func (c Cluster) uncordon(ctx context.Context, node kube.Node, postponed any) error {
	annotations := map[string]any{
		drainingSinceAnnotation:  nil,
		priorCordonAnnotation:    nil,
		drainingPodsAnnotation:   nil,
		drainedAtAnnotation:      nil,
		drainPostponedAnnotation: postponed,
	}
	if !node.HadBeforeDrain(kube.ScaleDownDisabledAnnotation) {
		annotations[kube.ScaleDownDisabledAnnotation] = nil
		annotations[surgeAnnotation] = nil
	}

	patch := nodePatch{
		annotations:   annotations,
		excludeLabel:  nil,
		unschedulable: node.HadBeforeDrain(kube.Unschedulable),
	}
	if err := c.patchNode(ctx, node, patch); err != nil {
		return fmt.Errorf("uncordon node %s: %w", node.Name, err)
	}
	return nil
}

// ProtectAsSurge tells the cluster autoscaler to keep a node, or takes that back. It leaves a node alone that a user or a drain protects.
func (c Cluster) ProtectAsSurge(ctx context.Context, node kube.Node, protected bool) error {
	if protected == node.ProtectedAsSurge || node.IsScaleDownDisabled() || !node.Draining.IsZero() {
		return nil
	}

	var value any
	if protected {
		value = "true"
	}

	annotations := map[string]any{surgeAnnotation: value, kube.ScaleDownDisabledAnnotation: value}
	err := c.sendNodePatch(ctx, node.Name, map[string]any{"metadata": map[string]any{"annotations": annotations}})
	return ignoreNotFound(err, "set the scale-down protection of node "+node.Name)
}

// A nodePatch is a change to the cordon of a node. As in any merge patch, a nil value removes an annotation or the label.
type nodePatch struct {
	annotations map[string]any
	// excludeLabel is the value of the label that excludes the node from load balancers.
	excludeLabel  any
	unschedulable bool
}

// cordonPatch returns the patch that cordons a node, and sets the annotations.
func cordonPatch(annotations map[string]any) nodePatch {
	return nodePatch{annotations: annotations, excludeLabel: "", unschedulable: true}
}

// patchNode applies a patch to the node. The label is left alone if the node had it before the drain.
func (c Cluster) patchNode(ctx context.Context, node kube.Node, patch nodePatch) error {
	if node.FormatErr != nil {
		return node.FormatErr
	}

	labels := map[string]any{}
	if !node.HadBeforeDrain(corev1.LabelNodeExcludeBalancers) {
		labels[corev1.LabelNodeExcludeBalancers] = patch.excludeLabel
	}

	return c.sendNodePatch(ctx, node.Name, map[string]any{
		"metadata": map[string]any{"annotations": patch.annotations, "labels": labels},
		"spec":     map[string]any{"unschedulable": patch.unschedulable},
	})
}

// sendNodePatch sends a JSON merge patch for the named node, if the guard allows it.
func (c Cluster) sendNodePatch(ctx context.Context, name string, patch map[string]any) error {
	body, err := json.Marshal(patch)
	if err != nil {
		return fmt.Errorf("encode the patch: %w", err)
	}

	return c.sendGuarded(ctx, "the change of node "+name, func(ctx context.Context) error {
		_, err := c.api.CoreV1().Nodes().Patch(ctx, name, types.MergePatchType, body, metav1.PatchOptions{})
		return err
	})
}

// cordonParts returns which of the three parts of a cordon the node has, separated by commas: spec.unschedulable, the label
// that excludes it from load balancers, and the annotation that disables scale-down.
func cordonParts(n corev1.Node) string {
	var parts []string
	if n.Spec.Unschedulable {
		parts = append(parts, kube.Unschedulable)
	}
	if _, set := n.Labels[corev1.LabelNodeExcludeBalancers]; set {
		parts = append(parts, corev1.LabelNodeExcludeBalancers)
	}
	if _, isOwn := n.Annotations[surgeAnnotation]; !isOwn && n.Annotations[kube.ScaleDownDisabledAnnotation] == "true" {
		parts = append(parts, kube.ScaleDownDisabledAnnotation)
	}
	return strings.Join(parts, ",")
}

// updateTaint has the key that kops rolling-update uses. Its value shows that Quorate set it and may remove it.
var updateTaint = corev1.Taint{
	Key:    "kops.k8s.io/scheduled-for-update",
	Value:  "quorate",
	Effect: corev1.TaintEffectPreferNoSchedule,
}

// staleTaint is added and removed together with updateTaint on a node that predates a restore of etcd, where a new pod might
// never start.
var staleTaint = corev1.Taint{Key: "quorate.dev/restored", Effect: corev1.TaintEffectNoSchedule}

func isUpdateTaint(t corev1.Taint) bool {
	return t.MatchTaint(&updateTaint) && t.Value == updateTaint.Value
}

// SetTaint adds or removes the taint that keeps evicted pods off nodes which are removed next. If the
// node changes meanwhile, nothing is written and there is no error: the next reconcile tries again.
func (c Cluster) SetTaint(ctx context.Context, node kube.Node, tainted bool) error {
	if tainted == node.Tainted {
		return nil
	}

	current, err := c.api.CoreV1().Nodes().Get(ctx, node.Name, metav1.GetOptions{})
	if err != nil {
		return ignoreNotFound(err, "get node "+node.Name)
	}

	taints := slices.DeleteFunc(current.Spec.Taints, func(t corev1.Taint) bool {
		return t.MatchTaint(&updateTaint) || t.MatchTaint(&staleTaint)
	})
	if tainted {
		taints = append(taints, updateTaint)
		if node.Stale {
			taints = append(taints, staleTaint)
		}
	}

	// A patch replaces the whole list, so it must be based on the version that was read.
	err = c.sendNodePatch(ctx, node.Name, map[string]any{
		"metadata": map[string]any{"resourceVersion": current.ResourceVersion},
		"spec":     map[string]any{"taints": taints},
	})
	if apierrors.IsConflict(err) {
		return nil
	}
	return ignoreNotFound(err, "update the taints of node "+node.Name)
}
