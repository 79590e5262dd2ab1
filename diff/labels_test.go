package diff

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// A nodeSpec is what kops renders a group's launch template and nodeup configuration from.
type nodeSpec struct {
	tags topology.Tags
	// labels are the lines below nodeLabels, as kops writes them.
	labels string
	// maxPods stands for any other setting in the nodeup configuration, and script for any other line of the user data.
	maxPods, script string
	instanceType    string
	compressed      bool
	// settings are further top-level lines of the nodeup configuration.
	settings string
}

func (s nodeSpec) render(t *testing.T) (topology.LaunchTemplate, []topology.BootFile) {
	t.Helper()

	config := topology.BootFile{
		Path: "igconfig/node/nodes/nodeupconfig.yaml",
		Content: "Assets: {}\nKubeletConfig:\n  maxPods: " + s.maxPods + "\n  nodeLabels:\n" +
			"    node-role.kubernetes.io/node: \"\"\n" + s.labels + "  podManifestPath: /etc/kubernetes/manifests\n" +
			"Networking:\n  cilium: {}\n" + s.settings,
	}

	document := "InstanceGroupName: nodes\nNodeupConfigHash: " + config.Hash() + "\n"
	if s.compressed {
		var packed bytes.Buffer
		writer := gzip.NewWriter(&packed)
		if _, err := writer.Write([]byte(document)); err != nil {
			t.Fatal(err)
		}
		if err := writer.Close(); err != nil {
			t.Fatal(err)
		}
		document = `echo "` + base64.StdEncoding.EncodeToString(packed.Bytes()) + "\" | base64 -d\n"
	}

	template := topology.LaunchTemplate{
		Name:         "nodes",
		InstanceType: s.instanceType,
		UserData:     "#!/bin/bash\n" + document + s.script,
		Tags:         topology.Tags{topology.TagCluster: "example.com"}.With(s.tags),
	}
	return template, []topology.BootFile{config}
}

// withLabel returns the spec of a group that has one label of the user. text is its value as YAML.
func withLabel(key, value, text string) nodeSpec {
	return nodeSpec{
		tags:   topology.Tags{topology.TagLabelPrefix + key: value},
		labels: "    " + key + ": " + text + "\n",
	}
}

// withVolumeMount returns the spec of a group whose nodes need nodeup after a reboot.
func withVolumeMount(spec nodeSpec) nodeSpec {
	spec.settings = "VolumeMounts:\n- device: /dev/xvdd\n  path: /data\n"
	return spec
}

func TestDiffersOnlyInLabels(t *testing.T) {
	team := withLabel("team", "shop", "shop")

	for name, tc := range map[string]struct {
		old, next nodeSpec
		want      bool
	}{
		"a tag is added": {
			next: nodeSpec{tags: topology.Tags{"cost-center": "42"}},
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
			old:  withLabel("team", "true", `"true"`),
			next: team,
			want: true,
		},
		"a label is added to compressed user data": {
			old:  nodeSpec{compressed: true},
			next: nodeSpec{tags: team.tags, labels: team.labels, compressed: true},
			want: true,
		},
		"cloudLabels sets a label, which the nodeup configuration does not have": {
			next: nodeSpec{tags: team.tags},
			want: true,
		},
		"the user gives the nodes a role": {
			next: withLabel("node-role.kubernetes.io/shop", "", `""`),
			want: true,
		},
		"a label comes with a setting of the kubelet": {
			next: nodeSpec{tags: team.tags, labels: team.labels, maxPods: "50"},
		},
		"a label comes with more user data": {
			next: nodeSpec{tags: team.tags, labels: team.labels, script: "reboot\n"},
		},
		"a tag comes with an instance type": {
			next: nodeSpec{tags: topology.Tags{"cost-center": "42"}, instanceType: "m5.large"},
		},
		"the tag of a taint is added": {
			next: nodeSpec{tags: topology.Tags{"k8s.io/cluster-autoscaler/node-template/taint/gpu": "true:NoSchedule"}},
		},
		"a tag of kops is changed": {
			next: nodeSpec{tags: topology.Tags{topology.TagCluster: "other.example.com"}},
		},
		"a tag of Quorate is added": {
			next: nodeSpec{tags: topology.Tags{topology.TagRelabeled: "version=9"}},
		},
		"a tag of Karpenter is added": {
			next: nodeSpec{tags: topology.Tags{topology.TagNodePool: "default"}},
		},
		"a label of Kubernetes is added": {
			next: withLabel("topology.kubernetes.io/zone", "a", "a"),
		},
		"a role that kops's addons select is added": {
			next: withLabel("node-role.kubernetes.io/spot-worker", "true", `"true"`),
		},
	} {
		t.Run(name, func(t *testing.T) {
			old, _ := tc.old.render(t)
			next, files := tc.next.render(t)

			if got := DiffersOnlyInLabels(next, files, old); got != tc.want {
				t.Errorf("DiffersOnlyInLabels() = %t, want %t", got, tc.want)
			}
			if got := tc.old.bootRevision(t) == tc.next.bootRevision(t); got != tc.want {
				t.Errorf("has the same BootRevision() = %t, want %t", got, tc.want)
			}
		})
	}
}
