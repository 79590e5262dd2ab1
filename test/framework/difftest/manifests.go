package difftest

import (
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/diff/manifest"
)

// Manifests without any security finding.
const (
	SecuredCluster = `{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, metadata: {name: c}, spec: {
  kubernetesVersion: 1.34.2, channel: stable, sshAccess: [10.0.0.0/8], authorization: {rbac: {}}, api: {loadBalancer: {type: Internal}},
  iam: {allowContainerRegistry: true}, kubelet: {anonymousAuth: false}, networking: {cilium: {}},
  additionalPolicies: {node: '[{"Effect":"Allow","Action":["s3:Get*","sqs:*"],"Resource":"*"},{"Effect":"Deny","Action":"iam:*","Resource":"*"}]'},
  subnets: [{name: a, type: Private, zone: a}, {name: u, type: Utility, zone: a}],
  etcdClusters: [{name: main, etcdMembers: [{name: a, encryptedVolume: true}]}]}}`
	SecuredGroup = `{apiVersion: kops.k8s.io/v1alpha2, kind: InstanceGroup, metadata: {name: nodes}, spec: {
  role: Node, image: ubuntu-1, machineType: t3.medium, subnets: [a], hooks: [{name: agent}]}}`
	WebDeployment = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop}, spec: {replicas: 1, template: {spec: {containers: [{name: a, image: "web:1"}]}}}}`
	DenyAll       = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny, namespace: shop}}`
)

// WithSpec replaces top-level fields of a document's spec; null removes one.
func WithSpec(t *testing.T, document, fields string) string {
	t.Helper()
	doc, patch := manifest.Decode(document)[0], manifest.Decode("{" + fields + "}")[0]
	if patch["kind"] == "Unreadable" {
		t.Fatalf("%s is not YAML", fields)
	}
	for name, value := range patch {
		if doc["spec"].(map[string]any)[name] = value; value == nil {
			delete(doc["spec"].(map[string]any), name)
		}
	}
	text, err := yaml.Marshal(doc)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
