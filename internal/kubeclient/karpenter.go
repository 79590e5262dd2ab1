package kubeclient

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/kube"
)

// These names are from Karpenter's pkg/apis/v1.
const (
	nodePoolLabel          = "karpenter.sh/nodepool"
	doNotDisruptAnnotation = "karpenter.sh/do-not-disrupt"
	nodeClaimsPath         = "/apis/karpenter.sh/v1/nodeclaims"
	driftedCondition       = "Drifted"
)

const doNotDisruptReason = "it has the annotation " + doNotDisruptAnnotation

// refusesDisruption reports whether Karpenter's own drain of the node would wait for a pod. The annotation is "true", or a duration
// from the pod's start.
func refusesDisruption(pod corev1.Pod, node kube.Node, now time.Time) bool {
	isKarpenterNode := node.Labels[nodePoolLabel] != ""
	kubeletWorks := node.Ready && !node.Stale
	if !isKarpenterNode || !kubeletWorks || isFinished(pod) {
		return false
	}

	value := pod.Annotations[doNotDisruptAnnotation]
	if period, err := time.ParseDuration(value); err == nil {
		return pod.Status.StartTime == nil || now.Sub(pod.Status.StartTime.Time) < period
	}
	return value == "true"
}

// DriftedInstances returns the IDs of the EC2 instances that Karpenter means to replace, because they differ from their node pool.
// It returns none if Karpenter is not installed.
func (c Cluster) DriftedInstances(ctx context.Context) (map[string]bool, error) {
	body, err := c.api.CoreV1().RESTClient().Get().
		AbsPath(nodeClaimsPath).
		SetHeader("Accept", "application/json").
		Timeout(nodePageTimeout).
		DoRaw(ctx)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list nodeclaims: %w", err)
	}

	var claims struct {
		Items []struct {
			Status struct {
				ProviderID string
				Conditions []metav1.Condition
			}
		}
	}
	if err := json.Unmarshal(body, &claims); err != nil {
		return nil, fmt.Errorf("decode nodeclaims: %w", err)
	}

	drifted := map[string]bool{}
	for _, claim := range claims.Items {
		if meta.IsStatusConditionTrue(claim.Status.Conditions, driftedCondition) {
			drifted[parseInstanceID(claim.Status.ProviderID)] = true
		}
	}
	return drifted, nil
}
