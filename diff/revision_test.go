package diff

import (
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func (s nodeSpec) bootRevision(t *testing.T) string {
	t.Helper()

	template, files := s.render(t)
	group := topology.AutoScalingGroup{LaunchTemplate: template.Ref(), Template: template.Digest(), BootFiles: files}

	cluster, err := topology.New(template)
	if err != nil {
		t.Fatal(err)
	}
	return BootRevision(cluster, group)
}

func TestBootRevisionHasTheLabelsThatReplaceNodes(t *testing.T) {
	shop := withLabel("team", "shop", "shop")
	search := withLabel("team", "search", "search")
	shopWithCost := nodeSpec{tags: shop.tags.With(topology.Tags{"cost-center": "42"}), labels: shop.labels}

	for name, tc := range map[string]struct {
		old, next nodeSpec
		wantSame  bool
	}{
		"a label that changes in place keeps the revision": {
			old:      shop,
			next:     search,
			wantSame: true,
		},
		"a label that replaces nodes changes it, so that the second such commit is not taken for a loop": {
			old:  withVolumeMount(shop),
			next: withVolumeMount(search),
		},
		"a cost tag keeps it in such a group too": {
			old:      withVolumeMount(shop),
			next:     withVolumeMount(shopWithCost),
			wantSame: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := tc.old.bootRevision(t) == tc.next.bootRevision(t); got != tc.wantSame {
				t.Errorf("has the same revision = %t, want %t", got, tc.wantSame)
			}
		})
	}
}

func TestMayFix(t *testing.T) {
	large := func(spec nodeSpec) nodeSpec {
		spec.instanceType = "m5.xlarge"
		return spec
	}
	costCenter := func(value string) nodeSpec { return nodeSpec{tags: topology.Tags{"cost-center": value}} }

	for name, tc := range map[string]struct {
		failed, next nodeSpec
		want         bool
	}{
		"the same template is no fix": {
			failed: large(nodeSpec{}),
			next:   large(nodeSpec{}),
		},
		"another setting of the kubelet may be one": {
			failed: large(nodeSpec{}),
			next:   large(nodeSpec{maxPods: "50"}),
			want:   true,
		},
		"a new cost tag is none": {
			failed: large(nodeSpec{}),
			next:   large(costCenter("42")),
		},
		"nor is a cost tag that came with the attempt": {
			failed: large(costCenter("41")),
			next:   large(costCenter("42")),
		},
		"nor is a label that the attempt did not touch": {
			failed: large(nodeSpec{}),
			next:   large(withLabel("team", "shop", "shop")),
		},
		"nor is such a label in a group that rolls for labels": {
			failed: large(withVolumeMount(nodeSpec{})),
			next:   large(withVolumeMount(withLabel("team", "shop", "shop"))),
		},
		"a label that the attempt has changed may be one": {
			failed: large(withLabel("team", "shpo", "shpo")),
			next:   large(withLabel("team", "shop", "shop")),
			want:   true,
		},
		"a revert always is": {
			failed: costCenter("42"),
			want:   true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			from, _ := nodeSpec{}.render(t)
			failed, _ := tc.failed.render(t)
			next, files := tc.next.render(t)

			if got := MayFix(next, files, from, failed); got != tc.want {
				t.Errorf("MayFix() = %t, want %t", got, tc.want)
			}
		})
	}
}

func TestAddonRevisions(t *testing.T) {
	const original = "args:\n- --extra-tags=KubernetesCluster=example.com\n- --v=2\n"

	revisionOf := func(manifest string) string {
		channel := "spec:\n  addons:\n  - {name: ebs, manifest: ebs/k8s.yaml, manifestHash: " + hashAddon(manifest) + "}\n"
		cluster, err := topology.New(
			topology.StoreFile{Path: topology.BootstrapChannel, Content: channel},
			topology.StoreFile{Path: "addons/ebs/k8s.yaml", Content: manifest},
		)
		if err != nil {
			t.Fatal(err)
		}
		return AddonRevisions(cluster)["ebs"]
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
