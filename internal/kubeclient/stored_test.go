package kubeclient

import (
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredAnnotations(t *testing.T) {
	const at = "2026-01-02T03:04:05Z"

	// read returns the syntax of one annotation of a node that is being drained.
	read := func(key, sample string, write func(kube.Node) string) formattest.Syntax {
		rewrite := func(value string) string {
			var node corev1.Node
			node.Annotations = map[string]string{drainingSinceAnnotation: at}
			node.Annotations[key] = value
			return write(convertNode(node))
		}
		return formattest.Syntax{Sample: sample, Rewrite: rewrite}
	}

	var cordoned corev1.Node
	cordoned.Spec.Unschedulable = true
	cordoned.Labels = map[string]string{corev1.LabelNodeExcludeBalancers: ""}
	cordoned.Annotations = map[string]string{kube.ScaleDownDisabledAnnotation: "true"}

	formattest.CheckMarks(t, formattest.Annotation, map[string]formattest.Syntax{
		drainPostponedAnnotation: {Sample: at}, // only its presence is read

		drainingSinceAnnotation: read(drainingSinceAnnotation, at, func(n kube.Node) string { return n.Draining.Format(time.RFC3339) }),
		drainedAtAnnotation:     read(drainedAtAnnotation, at, func(n kube.Node) string { return n.DrainedAt.Format(time.RFC3339) }),
		surgeAnnotation:         read(surgeAnnotation, "true", func(n kube.Node) string { return strconv.FormatBool(n.ProtectedAsSurge) }),
		drainingPodsAnnotation: read(drainingPodsAnnotation, "0a1b2c3d,4e5f6a7b", func(n kube.Node) string {
			return strings.Join(n.PodsToEvict, ",")
		}),
		priorCordonAnnotation: read(priorCordonAnnotation, cordonParts(cordoned), func(n kube.Node) string {
			var parts []string
			for part := range strings.SplitSeq(cordonParts(cordoned), ",") {
				if n.HadBeforeDrain(part) {
					parts = append(parts, part)
				}
			}
			return strings.Join(parts, ",")
		}),
	})
}
