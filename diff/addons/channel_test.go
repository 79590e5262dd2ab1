package addons_test

import (
	"testing"

	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/topology"
)

func TestAddonRevisions(t *testing.T) {
	const original = "args:\n- --extra-tags=KubernetesCluster=example.com\n- --v=2\n"

	revisionOf := func(manifest string) string {
		channel := "spec:\n  addons:\n  - {name: ebs, manifest: ebs/k8s.yaml, manifestHash: " + addons.Hash(manifest) + "}\n"
		cluster, err := topology.New(
			topology.StoreFile{Path: topology.BootstrapChannel, Content: channel},
			topology.StoreFile{Path: "addons/ebs/k8s.yaml", Content: manifest},
		)
		if err != nil {
			t.Fatal(err)
		}
		return addons.Revisions(cluster)["ebs"]
	}

	for name, tc := range map[string]struct {
		manifest string
		wantSame bool
	}{
		"a cost tag keeps the revision": {
			manifest: "args:\n- --extra-tags=KubernetesCluster=example.com,cost-center=42\n- --v=2\n",
			wantSame: true,
		},
		"so does one that is folded into a second line": {
			manifest: "args:\n- --extra-tags=KubernetesCluster=example.com,team=Online\n  Shop\n- --v=2\n",
			wantSame: true,
		},
		"the next argument changes it": {
			manifest: "args:\n- --extra-tags=KubernetesCluster=example.com\n- --v=4\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := revisionOf(tc.manifest) == revisionOf(original); got != tc.wantSame {
				t.Errorf("has the same revision = %t, want %t", got, tc.wantSame)
			}
		})
	}
}
