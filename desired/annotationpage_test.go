package desired

import (
	"maps"
	"slices"
	"testing"

	"github.com/quorate/quorate/sim/doctest"
)

func TestThePageOfAnnotationsIsWrittenFromTheirTables(t *testing.T) {
	for heading, known := range map[string]map[string]annotation{"On the Cluster": clusterAnnotations, "On an InstanceGroup": groupAnnotations} {
		var rows [][]string
		for _, name := range slices.Sorted(maps.Keys(known)) {
			rows = append(rows, []string{"`" + annotationPrefix + name + "`", known[name].value, known[name].does})
		}
		doctest.Table(t, "../docs/annotations.md", heading, rows, *update)
	}
}
