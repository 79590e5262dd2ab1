package desired

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/kopsspec"
)

func TestRotateKeys(t *testing.T) {
	var m manifest
	m.Spec.EtcdClusters = []kopsspec.EtcdCluster{{Name: "main"}}

	tests := []struct{ value, normalized, problem string }{
		{value: "2027-01-08", normalized: "2027-01-08"},
		{value: "a: service-account, etcd-peers-ca-main", normalized: "a:etcd-peers-ca-main,service-account"},
		{value: "", problem: "one word"},
		{value: "two words", problem: "one word"},
		{value: ":kubernetes-ca", problem: "one word"},
		{value: "kubernetes-ca", problem: `write "2027-01:kubernetes-ca"`},
		{value: "2027-02;kubernetes-ca", problem: "one word"},
		{value: "2027-02/kubernetes-ca", problem: `write "2027-01:kubernetes-ca"`},
		{value: "a:", problem: "no keyset follows"},
		{value: "a:kubernets-ca", problem: "did you mean kubernetes-ca"},
		{value: "a:etcd-clients-ca-cilium", problem: "is not a keyset of this cluster"},
	}
	for _, tt := range tests {
		problem := validateRotation(m, tt.value)
		if !strings.Contains(problem, tt.problem) || (problem == "") != (tt.problem == "") {
			t.Errorf("%q: the problem is %q, want %q", tt.value, problem, tt.problem)
		}
		if got := parseRotation(tt.value).Value; tt.problem == "" && got != tt.normalized {
			t.Errorf("%q is read as %q, want %q", tt.value, got, tt.normalized)
		}
	}
}
