package desired

import (
	"testing"

	"github.com/quorate/quorate/test/framework/stabletest"
)

func TestReleasedAnnotationsStay(t *testing.T) {
	var names []string
	for kind, known := range map[string]map[string]annotation{"Cluster": clusterAnnotations, "InstanceGroup": groupAnnotations} {
		for name := range known {
			names = append(names, annotationPrefix+name+" on "+kind)
		}
	}
	stabletest.Check(t, stabletest.Annotation, names)
}
