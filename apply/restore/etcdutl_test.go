package restore

import (
	"strings"
	"testing"
)

func TestFindEtcdutlProblemSuggestsAFix(t *testing.T) {
	const manager = "image: registry.k8s.io/etcd-manager/etcd-manager-slim:"
	for name, c := range map[string]struct{ manifest, fix string }{
		"kops 1.35.1":                    {manager + "v3.0.20260512 /opt/etcd-v3.6.11", ""},
		"kops 1.35.0":                    {manager + "v3.0.20260227 /opt/etcd-v3.6.6", "quorate.dev/kops-version"},
		"kops 1.35.0 with a newer image": {manager + "v3.0.20260512 /opt/etcd-v3.6.6", "quorate.dev/kops-version"},
		"an older image":                 {manager + "v3.0.20260227 /opt/etcd-v3.6.11", "manager.image"},
		"no image volumes":               {manager + "v3.0.20260512 /opt/etcd-v3.6.11 --src=/usr/local/bin/etcdctl", "containerd"},
	} {
		if _, fix := findEtcdutlProblem(c.manifest); (fix == "") != (c.fix == "") || !strings.Contains(fix, c.fix) {
			t.Errorf("%s: the fix is %q, want %q", name, fix, c.fix)
		}
	}
}
