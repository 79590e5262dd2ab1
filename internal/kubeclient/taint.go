package kubeclient

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/kube"
)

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
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("update the taints of node %s: %w", node.Name, err)
	}
	return nil
}
