package desired

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestThePageListsExactlyTheAnnotationsOfEachKind(t *testing.T) {
	page, err := os.ReadFile("../docs/annotations.md")
	if err != nil {
		t.Fatal(err)
	}
	firstCell, name := regexp.MustCompile(`(?m)^\|[^|]*`), regexp.MustCompile(`quorate\.dev/([a-z-]+)`)
	cluster, group, _ := strings.Cut(string(page), "## On an InstanceGroup")
	for section, known := range map[string]map[string]annotation{cluster: clusterAnnotations, group: groupAnnotations} {
		var listed []string
		for _, found := range name.FindAllStringSubmatch(strings.Join(firstCell.FindAllString(section, -1), ""), -1) {
			listed = append(listed, found[1])
		}
		slices.Sort(listed)
		if diff := cmp.Diff(slices.Sorted(maps.Keys(known)), listed); diff != "" {
			t.Errorf("docs/annotations.md (-parser +page):\n%s", diff)
		}
	}
}
