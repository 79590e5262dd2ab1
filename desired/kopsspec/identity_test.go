package kopsspec

import (
	"strings"
	"testing"
)

func TestOnlyObjectsOfOtherAPIsAreAddons(t *testing.T) {
	const name = "\nmetadata: {name: a}"
	const label = "\nmetadata: {name: a, labels: {kops.k8s.io/cluster: k.example.com}}"
	for text, want := range map[string]string{
		"apiVersion: v1\nkind: ConfigMap" + label:                           "",
		"apiVersion: cluster.x-k8s.io/v1beta1\nkind: Cluster" + label:       "",
		"apiVersion: compute.gcp.upbound.io/v1\nkind: InstanceGroup" + name: "",
		"apiVersion: apps.k8s.io/v1\nkind: Deployment" + name:               "",
		"apiVersion: kops.k8s.oi/v1alpha2\nkind: InstanceGroup":             "write kops.k8s.io/v1alpha2",
		"apiVersion: v1alpha2\nkind: Cluster":                               "write kops.k8s.io/v1alpha2",
		"apiVersion: v1\nkind: instanceGroup" + label:                       "write kops.k8s.io/v1alpha2",
		"apiVersion: v1\nkind: Cluster\napiversion: kops.k8s.io/v1alpha2":   "only in case",
	} {
		docs, problems := Decode("f.yaml", []byte(text))
		switch {
		case want == "" && (len(problems) > 0 || len(docs.Objects) != 1):
			t.Errorf("%q was not decoded as an addon; problems: %v", text, problems)
		case want != "" && (len(problems) != 1 || !strings.Contains(problems[0].Message, want) || len(docs.Objects) > 0):
			t.Errorf("%q: problems = %v, want %q", text, problems, want)
		}
	}
}
