package security_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestOnlyPlainValuesAreHarmless(t *testing.T) {
	tests := []struct {
		name           string
		cluster, group string // fields of the spec
		want           string
	}{
		{
			name:    "durations, quantities and percentages are plain",
			cluster: `clusterAutoscaler: {scaleDownDelayAfterAdd: 1h0m0.5s, cpuRequest: 100m}, rollingUpdate: {maxSurge: 25%}`,
		},
		{
			name:    "versions, CIDRs and cache sizes are plain",
			cluster: `kubernetesVersion: v1.35.0-rc.1+a, additionalNetworkCIDRs: ["::/0"], kubeAPIServer: {watchCacheSizes: ["pods#10"]}`,
		},
		{
			name:  "taints and labels are plain",
			group: `taints: ["example.com/gpu=true:NoSchedule"], nodeLabels: {node-role.kubernetes.io/spot: "", a_b: C.d}`,
		},
		{
			name:  "eviction thresholds are plain",
			group: `kubelet: {evictionHard: "memory.available<5%,nodefs.available<1Gi", evictionSoftGracePeriod: memory.available=30s}`,
		},
		{
			name:  "instance types and their patterns are plain",
			group: `machineType: "m5.large,m6i.large", mixedInstancesPolicy: {instanceRequirements: {excludedInstanceTypes: ["*.metal"]}}`,
		},
		{
			name:    "tags may have spaces, addresses and schedules",
			cluster: `cloudLabels: {Cost Center: "R&D (Zürich)", "acme:owner": "@ops", wiki: "https://example.com/a", stop: "0 20 * * *"}`,
			group:   `cloudLabels: {start: "0 8 ? * 1,5", note: "Bob's: see #12"}`,
		},
		{
			name:    "a line break adds a container",
			cluster: `clusterAutoscaler: {scaleDownDelayAfterAdd: "10m\n        - name: extra"}`,
			want:    "injection: A line break could inject settings or code through clusterAutoscaler.scaleDownDelayAfterAdd",
		},
		{
			name:    "Unicode has other line breaks",
			cluster: `cloudLabels: {a: "b\u2028c"}`,
			want:    "injection: A line break could inject settings or code through cloudLabels.a",
		},
		{
			name:  "a space adds a flag",
			group: `kubelet: {evictionHard: "memory.available<5% --anonymous-auth"}`,
			want:  "injection: A space could inject settings or code through kubelet.evictionHard of nodes",
		},
		{
			name:    "a value must not be a flag",
			cluster: `containerd: {logLevel: --config=/a}`,
			want:    "injection: A special character could inject settings or code through containerd.logLevel",
		},
		{
			name:    "a quote ends a string",
			cluster: `cloudLabels: {a: 'b"'}`,
			want:    "injection: A quote or backslash could inject settings or code through cloudLabels.a",
		},
		{
			name:    "a colon makes a YAML key",
			cluster: `cloudLabels: {a: "b: c"}`,
			want:    "injection: A colon could inject settings or code through cloudLabels.a",
		},
		{
			name:    "a comma adds a tag",
			cluster: `cloudLabels: {a: "b,KubernetesCluster=prod"}`,
			want:    "injection: A comma could inject settings or code through cloudLabels.a",
		},
		{
			name:    "a variable is expanded",
			cluster: `cloudLabels: {a: $(AWS_SECRET_ACCESS_KEY)}`,
			want:    "injection: Shell syntax could inject settings or code through cloudLabels.a",
		},
		{
			name:    "a template could be executed",
			cluster: `karpenter: {logLevel: "{{.ConfigStore}}"}`,
			want:    "injection: Template syntax could inject settings or code through karpenter.logLevel",
		},
		{
			name:    "a version must not be a path",
			cluster: `containerd: {version: 2.1.0/../../eve}`,
			want:    "injection: A slash could inject settings or code through containerd.version",
		},
		{
			name:    "a key is checked, also without a value",
			cluster: `kubelet: {anonymousAuth: false, kubeReserved: {"a --b": null}}`,
			want:    "injection: A space could inject settings or code through kubelet.kubeReserved.a --b",
		},
		{
			name:    "a key must not bring its own value",
			cluster: `cloudLabels: {Name=a: b}`,
			want:    "injection: A separator in a key could inject settings or code through cloudLabels.Name=a",
		},
		{
			name:  "a key of another type hides nothing",
			group: `kubelet: {kubeReserved: {1: "a\nb"}}`,
			want:  "injection: A key that is not text could inject settings or code through kubelet.kubeReserved of nodes",
		},
		{
			name:  "a list item below a harmless field is checked",
			group: `warmPool: {additionalImages: ["a:1", "b;reboot"]}`,
			want:  "injection: Shell syntax could inject settings or code through warmPool.additionalImages of nodes",
		},
		{
			name:    "the name of an item is checked",
			cluster: `subnets: [{name: a, type: Private, zone: a}, {name: "b c", type: Private}]`,
			want:    "injection: A space could inject settings or code through subnets.b c",
		},
		{
			name:  "an edit that its own rule accepts is checked",
			group: `volumes: [{device: "/dev/xvdd;reboot", encrypted: true}]`,
			want:  "injection: Shell syntax could inject settings or code through volumes of nodes",
		},
		{
			name:    "a sensitive field is reported once",
			cluster: `hooks: [{manifest: "a\nb"}]`,
			want:    "code on nodes: hooks is added",
		},
		{
			name:  "a tag must not label a worker as control plane",
			group: `cloudLabels: {k8s.io/cluster-autoscaler/node-template/label/node-role.kubernetes.io/master: ""}`,
			want:  "code on nodes: cloudLabels[k8s.io/cluster-autoscaler/node-template/label/node-role.kubernetes.io/master] of nodes …",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			applied := manifest.Set{Documents: []string{difftest.SecuredCluster, difftest.SecuredGroup}}
			wanted := manifest.Set{Documents: []string{difftest.SecuredCluster, difftest.SecuredGroup}}
			for i, fields := range []string{test.cluster, test.group} {
				if fields != "" {
					wanted.Documents[i] = difftest.WithSpec(t, wanted.Documents[i], fields)
				}
			}

			if got := summarizeFindings(applied, wanted); got != test.want {
				t.Errorf("findings = %q, want %q", got, test.want)
			}
		})
	}
}

func TestWhichTextMustBePlain(t *testing.T) {
	cluster := difftest.WithSpec(t, difftest.SecuredCluster, "additionalPolicies: null")
	newGroup := func(name, fields string) string {
		return difftest.WithSpec(t, strings.Replace(difftest.SecuredGroup, "nodes", name, 1), fields)
	}
	approved := newGroup("nodes", `taints: [a b], cloudLabels: {$a: b, c: $d}`)

	tests := []struct {
		name            string
		applied, wanted []string
		want            string
	}{
		{
			name:    "applied text is not reported when its neighbors change",
			applied: []string{cluster, approved},
			wanted:  []string{cluster, newGroup("nodes", `taints: [c, a b], cloudLabels: {$a: e, c: $d}`)},
		},
		{
			name:    "text can be removed",
			applied: []string{cluster, approved},
			wanted:  []string{cluster, difftest.SecuredGroup},
		},
		{
			name:    "a new group can copy applied text",
			applied: []string{cluster, approved},
			wanted:  []string{cluster, approved, newGroup("batch", `taints: [a b]`)},
		},
		{
			name:    "other text of a new group is checked",
			applied: []string{cluster, approved},
			wanted:  []string{cluster, approved, newGroup("batch", `taints: [a c]`)},
			want:    "injection: A space could inject settings or code through taints of batch",
		},
		{
			name:    "the name of a new group is checked",
			applied: []string{cluster, difftest.SecuredGroup},
			wanted:  []string{cluster, difftest.SecuredGroup, newGroup("a/b", `maxSize: 1`)},
			want:    "injection: A slash could inject settings or code through metadata.name of a/b",
		},
		{
			name:   "a new cluster is checked",
			wanted: []string{difftest.WithSpec(t, cluster, `networking: {cilium: {tunnel: "a\nb"}}`)},
			want:   "injection: A line break could inject settings or code through networking.cilium.tunnel",
		},
		{
			name:    "an annotation may have any text",
			applied: []string{cluster},
			wanted:  []string{strings.Replace(cluster, "name: c", "name: c\n    annotations: {note: '*/5 * * * * {{ $a }}'}", 1)},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := summarizeFindings(manifest.Set{Documents: test.applied}, manifest.Set{Documents: test.wanted})
			if test.applied == nil {
				got = strings.Split(got, "\n")[1] // after the finding that it is new
			}
			if got != test.want {
				t.Errorf("findings = %q, want %q", got, test.want)
			}
		})
	}
}
