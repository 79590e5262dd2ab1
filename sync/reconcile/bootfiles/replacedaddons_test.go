package bootfiles

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestOnlyInstalledAddonsThatChangeAreReplaced(t *testing.T) {
	const channel = "[manifest: same/a.yaml, manifest: edited/a.yaml, manifest: disabled/a.yaml]"
	stored := []topology.BootFile{
		{Path: "addons/same/a.yaml", Content: "old"},
		{Path: "addons/edited/a.yaml", Content: "old"},
		{Path: "addons/disabled/a.yaml", Content: "old"},
		{Path: "addons/forgotten/a.yaml", Content: "old"},
		{Path: topology.BootstrapChannel, Content: channel},
	}
	rendered := map[string]string{"addons/same/a.yaml": "old", "addons/edited/a.yaml": "new", topology.BootstrapChannel: "new"}

	got := findReplacedAddons(stored, rendered)

	want := map[string]string{"addons/edited/a.yaml": "old", "addons/disabled/a.yaml": "old", topology.BootstrapChannel: channel}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("replaced addons (-want +got):\n%s", d)
	}
}
