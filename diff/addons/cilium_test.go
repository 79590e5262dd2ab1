package addons_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

// A ciliumRelease is what decides the content of Cilium's addon.
type ciliumRelease struct{ image, costCenter string }

// addon returns the manifest as kops formats it.
func (r ciliumRelease) addon() string {
	const text = `apiVersion: v1
data:
  eni-tags: %[1]s
kind: ConfigMap

---

apiVersion: apps/v1
kind: Deployment
spec:
  containers:
  - args:
    - --eni-tags=%[1]s
    image: %[2]s

---

apiVersion: v1
kind: ServiceAccount`
	return fmt.Sprintf(text, "KubernetesCluster=a.example.com,cost-center="+r.costCenter, r.image)
}

func (r ciliumRelease) channel() string {
	const text = `spec:
  addons:
  - id: k8s-1.16
    manifestHash: %s
    name: networking.cilium.io
    needsRollingUpdate: all
  - id: k8s-1.12
    name: nodelocaldns.addons.k8s.io
    needsRollingUpdate: all
`
	return fmt.Sprintf(text, addons.Hash(r.addon()))
}

func (r ciliumRelease) sparingChannel() string {
	return strings.Replace(r.channel(), "    needsRollingUpdate: all\n", "", 1)
}

func ciliumStore(t *testing.T, addon ciliumRelease, channel string, cluster ciliumRelease) topology.Topology {
	t.Helper()
	manifest := fmt.Sprintf("metadata: {name: a.example.com}\nspec: {cloudLabels: {cost-center: %s}}\n", cluster.costCenter)
	return difftest.NewTopology(t,
		topology.StoreFile{Path: topology.CiliumFolder + "a.yaml", Content: addon.addon(), Ownership: topology.Owned},
		topology.StoreFile{Path: topology.BootstrapChannel, Content: channel, Ownership: topology.Owned},
		topology.StoreFile{Path: topology.ClusterManifest, Content: manifest, Ownership: topology.Owned},
	)
}

func TestOnlyANewTagUpdatesCiliumWithoutMarkingNodes(t *testing.T) {
	old := ciliumRelease{image: "v1", costCenter: "shop"}
	tagged := ciliumRelease{image: "v1", costCenter: "bank"}
	upgraded := ciliumRelease{image: "v2", costCenter: "shop"}
	upgradedAndTagged := ciliumRelease{image: "v2", costCenter: "bank"}

	for _, c := range []struct {
		name string
		// The first three describe the state store. The Cluster's manifest is that of the addon unless it is set.
		addon, cluster ciliumRelease
		channel        string
		// installed is zero if Kubernetes cannot be asked.
		installed, desired ciliumRelease
		wantSpared         bool
	}{
		{
			name:       "a new tag spares the nodes",
			addon:      old,
			channel:    old.channel(),
			installed:  old,
			desired:    tagged,
			wantSpared: true,
		},
		{
			name:       "a plan without access to Kubernetes says the same",
			addon:      old,
			channel:    old.channel(),
			desired:    tagged,
			wantSpared: true,
		},
		{
			name:      "a tag with a new image marks them",
			addon:     old,
			channel:   old.channel(),
			installed: old,
			desired:   upgradedAndTagged,
		},
		{
			name:       "they are spared until the control plane has applied the tag",
			addon:      tagged,
			channel:    tagged.sparingChannel(),
			installed:  old,
			desired:    tagged,
			wantSpared: true,
		},
		{
			name:       "they are spared while Kubernetes cannot confirm it",
			addon:      tagged,
			channel:    tagged.sparingChannel(),
			desired:    tagged,
			wantSpared: true,
		},
		{
			name:      "the channel is that of kops once the tag is applied",
			addon:     tagged,
			channel:   tagged.sparingChannel(),
			installed: tagged,
			desired:   tagged,
		},
		{
			name:    "a finished change stays finished without Kubernetes",
			addon:   tagged,
			channel: tagged.channel(),
			desired: tagged,
		},
		{
			name:       "a revert spares them, because the control plane may be applying the tag",
			addon:      tagged,
			channel:    tagged.sparingChannel(),
			installed:  old,
			desired:    old,
			wantSpared: true,
		},
		{
			name:      "an upgrade that follows an unapplied tag marks them",
			addon:     tagged,
			channel:   tagged.sparingChannel(),
			installed: old,
			desired:   upgradedAndTagged,
		},
		{
			name:      "a tag does not hide an unapplied upgrade",
			addon:     upgraded,
			channel:   upgraded.channel(),
			installed: old,
			desired:   upgradedAndTagged,
		},
		{
			name:       "a tag is recognized after a crash between the addon and the channel",
			addon:      tagged,
			cluster:    old,
			channel:    old.channel(),
			installed:  old,
			desired:    tagged,
			wantSpared: true,
		},
		{
			name:      "an upgrade is recognized after such a crash",
			addon:     upgradedAndTagged,
			cluster:   old,
			channel:   old.channel(),
			installed: old,
			desired:   upgradedAndTagged,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			have := ciliumStore(t, c.addon, c.channel, cmp.Or(c.cluster, c.addon))
			rendered := ciliumStore(t, c.desired, c.desired.channel(), c.desired)
			var installedHash string
			if c.installed != (ciliumRelease{}) {
				installedHash = addons.Hash(c.installed.addon())
			}

			got, _ := topology.Find[topology.StoreFile](addons.SpareNodes(rendered, have, installedHash), addons.ChannelRef)

			want := c.desired.channel()
			if c.wantSpared {
				want = c.desired.sparingChannel()
			}
			if got.Content != want {
				t.Errorf("channel:\n%s\nwant:\n%s", got.Content, want)
			}

			wantMarks := c.desired == upgradedAndTagged
			if marks := addons.CiliumMarksNodes(rendered.Swap(addons.ChannelRef, got), have); marks != wantMarks {
				t.Errorf("CiliumMarksNodes() = %t, want %t", marks, wantMarks)
			}
		})
	}
}

func TestTheChannelThatGoesWithKarpentersAddonSparesNodesToo(t *testing.T) {
	old := ciliumRelease{image: "v1", costCenter: "shop"}
	tagged := ciliumRelease{image: "v1", costCenter: "bank"}
	bundle := topology.StoreFile{
		Path:      "addons/karpenter.sh/a.yaml",
		With:      []topology.BootFile{{Path: topology.BootstrapChannel, Content: tagged.channel()}},
		Ownership: topology.Owned,
	}
	rendered := ciliumStore(t, tagged, tagged.channel(), tagged).Swap(diff.ClusterManifestRef, bundle)

	spared := addons.SpareNodes(rendered, ciliumStore(t, old, old.channel(), old), "")

	got, _ := topology.Find[topology.StoreFile](spared, bundle.Ref())
	if got.With[0].Content != tagged.sparingChannel() {
		t.Errorf("channel:\n%s\nwant it without Cilium's needsRollingUpdate", got.With[0].Content)
	}
}

func TestOnlyTheReturnOfCiliumsSettingIsExemptFromDrift(t *testing.T) {
	old := ciliumRelease{image: "v1", costCenter: "shop"}
	tagged := ciliumRelease{image: "v1", costCenter: "bank"}

	for _, c := range []struct {
		name            string
		stored, desired string
		want            bool
	}{
		{
			name:    "the setting returns",
			stored:  tagged.sparingChannel(),
			desired: tagged.channel(),
			want:    true,
		},
		{
			name:    "the hash changes too",
			stored:  old.sparingChannel(),
			desired: tagged.channel(),
		},
		{
			name:    "the content of a channel without the setting is not known yet",
			stored:  tagged.sparingChannel(),
			desired: tagged.sparingChannel(),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			change := diff.Change{
				Ref:    addons.ChannelRef,
				Effect: diff.InPlace,
				Want:   topology.StoreFile{Path: topology.BootstrapChannel, Content: c.desired},
				Have:   topology.StoreFile{Path: topology.BootstrapChannel, Content: c.stored},
			}

			if got := change.RestoresChannel(); got != c.want {
				t.Errorf("StopsSparingNodes() = %t, want %t", got, c.want)
			}
		})
	}
}
