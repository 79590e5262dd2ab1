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

func TestAddonIsInstalledOnlyIfTheChannelHasItsWholePath(t *testing.T) {
	for _, c := range []struct {
		name, listed string
		want         bool
	}{
		{name: "the same path", listed: "dns/a.yaml", want: true},
		{name: "in quotes", listed: `"dns/a.yaml"`, want: true},
		{name: "a longer folder name", listed: "coredns/a.yaml"},
		{name: "a parent folder", listed: "core/dns/a.yaml"},
		{name: "a longer file name", listed: "dns/a.yaml.old"},
	} {
		t.Run(c.name, func(t *testing.T) {
			stored := []topology.BootFile{
				{Path: "addons/dns/a.yaml", Content: "old"},
				{Path: topology.BootstrapChannel, Content: "spec:\n  addons:\n  - manifest: " + c.listed + "\n"},
			}

			_, got := findReplacedAddons(stored, nil)["addons/dns/a.yaml"]

			if got != c.want {
				t.Errorf("dns/a.yaml is replaced: %v, want %v", got, c.want)
			}
		})
	}
}
