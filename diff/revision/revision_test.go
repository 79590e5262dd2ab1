package revision_test

import (
	"testing"

	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func bootRevision(t *testing.T, s difftest.NodeSpec) string {
	t.Helper()

	template, files := s.Render(t)
	group := topology.AutoScalingGroup{LaunchTemplate: template.Ref(), Template: template.Digest(), BootFiles: files}

	cluster, err := topology.New(template)
	if err != nil {
		t.Fatal(err)
	}
	return revision.Boot(cluster, group)
}

func TestBootRevisionHasTheLabelsThatReplaceNodes(t *testing.T) {
	shop := difftest.WithLabel("team", "shop", "shop")
	search := difftest.WithLabel("team", "search", "search")
	shopWithCost := difftest.NodeSpec{Tags: shop.Tags.With(topology.Tags{"cost-center": "42"}), Labels: shop.Labels}

	for name, tc := range map[string]struct {
		old, next difftest.NodeSpec
		wantSame  bool
	}{
		"a label that changes in place keeps the revision": {
			old:      shop,
			next:     search,
			wantSame: true,
		},
		"a label that replaces nodes changes it, so that the second such commit is not taken for a loop": {
			old:  difftest.WithVolumeMount(shop),
			next: difftest.WithVolumeMount(search),
		},
		"a cost tag keeps it in such a group too": {
			old:      difftest.WithVolumeMount(shop),
			next:     difftest.WithVolumeMount(shopWithCost),
			wantSame: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := bootRevision(t, tc.old) == bootRevision(t, tc.next); got != tc.wantSame {
				t.Errorf("has the same revision = %t, want %t", got, tc.wantSame)
			}
		})
	}
}

func TestMayFix(t *testing.T) {
	large := func(spec difftest.NodeSpec) difftest.NodeSpec {
		spec.InstanceType = "m5.xlarge"
		return spec
	}
	costCenter := func(value string) difftest.NodeSpec {
		return difftest.NodeSpec{Tags: topology.Tags{"cost-center": value}}
	}

	for name, tc := range map[string]struct {
		failed, next difftest.NodeSpec
		want         bool
	}{
		"the same template is no fix": {
			failed: large(difftest.NodeSpec{}),
			next:   large(difftest.NodeSpec{}),
		},
		"another setting of the kubelet may be one": {
			failed: large(difftest.NodeSpec{}),
			next:   large(difftest.NodeSpec{MaxPods: "50"}),
			want:   true,
		},
		"a new cost tag is none": {
			failed: large(difftest.NodeSpec{}),
			next:   large(costCenter("42")),
		},
		"nor is a cost tag that came with the attempt": {
			failed: large(costCenter("41")),
			next:   large(costCenter("42")),
		},
		"nor is a label that the attempt did not touch": {
			failed: large(difftest.NodeSpec{}),
			next:   large(difftest.WithLabel("team", "shop", "shop")),
		},
		"nor is such a label in a group that rolls for labels": {
			failed: large(difftest.WithVolumeMount(difftest.NodeSpec{})),
			next:   large(difftest.WithVolumeMount(difftest.WithLabel("team", "shop", "shop"))),
		},
		"a label that the attempt has changed may be one": {
			failed: large(difftest.WithLabel("team", "shpo", "shpo")),
			next:   large(difftest.WithLabel("team", "shop", "shop")),
			want:   true,
		},
		"a revert always is": {
			failed: costCenter("42"),
			want:   true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			from, _ := difftest.NodeSpec{}.Render(t)
			failed, _ := tc.failed.Render(t)
			next, files := tc.next.Render(t)

			if got := revision.MayFix(next, files, from, failed); got != tc.want {
				t.Errorf("MayFix() = %t, want %t", got, tc.want)
			}
		})
	}
}

func TestDiffersOnlyInLabels(t *testing.T) {
	team := difftest.WithLabel("team", "shop", "shop")

	for name, tc := range map[string]struct {
		old, next difftest.NodeSpec
		want      bool
	}{
		"a tag is added": {
			next: difftest.NodeSpec{Tags: topology.Tags{"cost-center": "42"}},
			want: true,
		},
		"a label is added": {
			next: team,
			want: true,
		},
		"a label is removed": {
			old:  team,
			want: true,
		},
		"a label whose old value needs quotes is changed": {
			old:  difftest.WithLabel("team", "true", `"true"`),
			next: team,
			want: true,
		},
		"a label is added to compressed user data": {
			old:  difftest.NodeSpec{Compressed: true},
			next: difftest.NodeSpec{Tags: team.Tags, Labels: team.Labels, Compressed: true},
			want: true,
		},
		"cloudLabels sets a label, which the nodeup configuration does not have": {
			next: difftest.NodeSpec{Tags: team.Tags},
			want: true,
		},
		"the user gives the nodes a role": {
			next: difftest.WithLabel("node-role.kubernetes.io/shop", "", `""`),
			want: true,
		},
		"a label comes with a setting of the kubelet": {
			next: difftest.NodeSpec{Tags: team.Tags, Labels: team.Labels, MaxPods: "50"},
		},
		"a label comes with more user data": {
			next: difftest.NodeSpec{Tags: team.Tags, Labels: team.Labels, Script: "reboot\n"},
		},
		"a tag comes with an instance type": {
			next: difftest.NodeSpec{Tags: topology.Tags{"cost-center": "42"}, InstanceType: "m5.large"},
		},
		"the tag of a taint is added": {
			next: difftest.NodeSpec{Tags: topology.Tags{"k8s.io/cluster-autoscaler/node-template/taint/gpu": "true:NoSchedule"}},
		},
		"a tag of kops is changed": {
			next: difftest.NodeSpec{Tags: topology.Tags{topology.TagCluster: "other.example.com"}},
		},
		"a tag of Quorate is added": {
			next: difftest.NodeSpec{Tags: topology.Tags{topology.TagRelabeled: "version=9"}},
		},
		"a tag of Karpenter is added": {
			next: difftest.NodeSpec{Tags: topology.Tags{topology.TagNodePool: "default"}},
		},
		"a label of Kubernetes is added": {
			next: difftest.WithLabel("topology.kubernetes.io/zone", "a", "a"),
		},
		"a role that kops's addons select is added": {
			next: difftest.WithLabel("node-role.kubernetes.io/spot-worker", "true", `"true"`),
		},
	} {
		t.Run(name, func(t *testing.T) {
			old, _ := tc.old.Render(t)
			next, files := tc.next.Render(t)

			if got := revision.DiffersOnlyInLabels(next, files, old); got != tc.want {
				t.Errorf("DiffersOnlyInLabels() = %t, want %t", got, tc.want)
			}
			if got := bootRevision(t, tc.old) == bootRevision(t, tc.next); got != tc.want {
				t.Errorf("has the same BootRevision() = %t, want %t", got, tc.want)
			}
		})
	}
}
