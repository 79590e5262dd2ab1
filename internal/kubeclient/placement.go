package kubeclient

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/kube"
)

func placementOf(pod corev1.Pod) kube.Placement {
	placement := kube.Placement{NodeSelector: pod.Spec.NodeSelector, Affinity: pod.Spec.Affinity, Tolerations: pod.Spec.Tolerations}
	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			placement.Claims = append(placement.Claims, pod.Namespace+"/"+volume.PersistentVolumeClaim.ClaimName)
		}
	}
	return placement
}

// ZonalClaims returns the PersistentVolumeClaims, as NAMESPACE/NAME, whose volumes can be used in only one zone.
func (c Cluster) ZonalClaims(ctx context.Context) (map[string]bool, error) {
	zonal := map[string]bool{}
	err := listEach(ctx, c.api.CoreV1().PersistentVolumes().List, "", func(volume *corev1.PersistentVolume) {
		if claim := volume.Spec.ClaimRef; claim != nil && isZonal(volume.Spec.NodeAffinity) {
			zonal[claim.Namespace+"/"+claim.Name] = true
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list persistentvolumes: %w", err)
	}
	return zonal, nil
}

// isZonal reports whether a volume's node affinity allows exactly one zone.
func isZonal(affinity *corev1.VolumeNodeAffinity) bool {
	if affinity == nil || affinity.Required == nil || len(affinity.Required.NodeSelectorTerms) != 1 {
		return false
	}

	requirements := affinity.Required.NodeSelectorTerms[0].MatchExpressions
	return slices.ContainsFunc(requirements, func(r corev1.NodeSelectorRequirement) bool {
		return slices.Contains(kube.ZoneLabels, r.Key) && r.Operator == corev1.NodeSelectorOpIn && len(r.Values) == 1
	})
}
