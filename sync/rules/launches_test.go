package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff/manifest"
)

func TestLaunchEditsAreFoundInTheManifests(t *testing.T) {
	read := func(cluster, workers string) map[string]manifest.LaunchSettings {
		const document = "{apiVersion: kops.k8s.io/v1alpha2, kind: %s, metadata: {name: %s}, spec: {%s}}"
		parsed := manifest.Parse(manifest.Set{Documents: []string{
			fmt.Sprintf(document, "Cluster", "a", cluster),
			fmt.Sprintf(document, "InstanceGroup", "cp", "role: Master, machineType: m5.large"),
			fmt.Sprintf(document, "InstanceGroup", "web", "role: Node, "+workers),
		}})
		return map[string]manifest.LaunchSettings{"cp": parsed.LaunchSettings("cp"), "web": parsed.LaunchSettings("web")}
	}
	const workers = "machineType: m5.large, kubelet: {maxPods: 50}"

	for name, c := range map[string]struct{ cluster, workers, want string }{
		"sizes, labels and access": {"sshAccess: [a]", workers + ", minSize: 3, nodeLabels: {a: b}", ""},
		"a version":                {"kubernetesVersion: 1.36.1", workers, "kubernetesVersion in cp web"},
		"a flag of the API server": {"kubeAPIServer: {a: b}", workers, "kubeAPIServer.a in cp"},
		"a hook for workers":       {"hooks: [{name: a, roles: [Node]}]", workers, "hooks[a].name in web"},
		"a group overrides it":     {"kubelet: {maxPods: 60}", workers, "kubelet.maxPods in cp"},
		"a removal":                {"", "machineType: m5.large", "kubelet.maxPods in web"},
		"new types": {
			"", workers + ", mixedInstancesPolicy: {instances: [m5.large, m6i.large, m7i.large]}",
			"instance type m6i.large or instance type m7i.large in web",
		},
	} {
		var found []string
		for _, edit := range ListLaunchEdits(read("", workers), read(c.cluster, c.workers)) {
			paths := strings.Join(slices.Sorted(maps.Keys(edit.Settings)), " or ")
			found = append(found, paths+" in "+strings.Join(edit.Groups, " "))
		}
		if got := strings.Join(found, "; "); got != c.want {
			t.Errorf("%s: edits = %q, want %q", name, got, c.want)
		}
	}
}
