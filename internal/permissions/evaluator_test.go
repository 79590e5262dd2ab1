//go:build integration

package permissions

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testprocess"
)

type request struct {
	Action, Resource string
	Context          map[string]string
}

const (
	ourIAM   = "arn:aws:iam::123456789012:"
	ourEC2   = "arn:aws:ec2:us-east-1:123456789012:"
	boundary = ourIAM + "policy/boundary"
	theirKey = "arn:aws:kms:us-east-1:999999999999:key/1111"
	state    = "arn:aws:s3:::state/ha.example.com/"
)

// judge asks an evaluator that we did not write. It also validates the policies, and ignores a condition key that an action lacks.
func judge(t *testing.T, policies func(Scope) ([]Document, error), c Cluster, allowed, denied []request) {
	t.Helper()
	documents, err := policies(Scope{Account: "123456789012", Clusters: []Cluster{c}, WritesACL: true})
	if err != nil {
		t.Fatal(err)
	}
	requests := slices.Concat(allowed, denied)
	input, _ := json.Marshal(map[string]any{"policies": documents, "requests": requests})
	evaluator := exec.CommandContext(t.Context(), "node", testprocess.Require(t, "iam/evaluate.cjs"))
	evaluator.Stdin = bytes.NewReader(input)
	out, err := evaluator.CombinedOutput()
	decisions := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(decisions) != len(requests) {
		t.Fatalf("%v: %s", err, out)
	}
	for i, decision := range decisions {
		want := "ImplicitlyDenied"
		if i < len(allowed) {
			want = "Allowed"
		}
		isDeniedAsWanted := i >= len(allowed) && decision == "ExplicitlyDenied"
		if decision != want && !isDeniedAsWanted {
			t.Errorf("%v: %s, want %s", requests[i], decision, want)
		}
	}
}

func clusterWith(t *testing.T, resources ...topology.Resource) Cluster {
	return Cluster{Name: "ha.example.com", Region: "us-east-1", Folder: "s3://state/ha.example.com", Topology: topologyOf(t, resources...)}
}

func TestIAMKeepsTheApplyRoleWithinTheBoundary(t *testing.T) {
	const role = ourIAM + "role/x.ha.example.com"
	within := map[string]string{"iam:PermissionsBoundary": boundary}
	var allowed []request
	denied := []request{
		{"iam:DeleteRolePermissionsBoundary", role, within},
		{"iam:CreatePolicyVersion", boundary, nil},
		{"iam:PutRolePolicy", ourIAM + "role/quorate", within},
	}
	for _, action := range []string{"iam:CreateRole", "iam:PutRolePolicy", "iam:AttachRolePolicy", "iam:PutRolePermissionsBoundary", "iam:UpdateAssumeRolePolicy"} {
		allowed = append(allowed, request{action, role, within})
		denied = append(denied, request{action, role, nil}, request{action, role, map[string]string{"iam:PermissionsBoundary": ourIAM + "policy/admin"}})
	}
	judge(t, Apply, clusterWith(t, topology.IAMRole{Name: "nodes.ha.example.com", PermissionsBoundary: boundary, Ownership: topology.Owned}), allowed, denied)
}

func TestIAMLetsTheApplyRoleUseWhatTheManifestsName(t *testing.T) {
	c := clusterWith(t,
		topology.Subnet{Name: "subnet-a", Ownership: topology.Shared},
		topology.Volume{Name: "a", KMSKey: theirKey, Ownership: topology.Owned},
		topology.InstanceProfile{Name: "workers", Ownership: topology.Shared},
	)
	c.ProfileRoles = []string{ourIAM + "role/k8s/workers-role"}
	toEC2 := map[string]string{"iam:PassedToService": "ec2.amazonaws.com"}
	judge(t, Apply, c, []request{
		{"ec2:RunInstances", "arn:aws:ec2:us-east-1:999999999999:subnet/subnet-a", nil},
		{"kms:GenerateDataKeyWithoutPlaintext", theirKey, map[string]string{"kms:ViaService": "ec2.us-east-1.amazonaws.com"}},
		{"iam:PassRole", c.ProfileRoles[0], toEC2},
		{"s3:GetObject", state + "backups/etcd/main/2026-01-01T00:00:00Z-000001/etcd.backup.gz", nil},
		{"s3:PutObjectAcl", "arn:aws:s3:::state/.quorate/ha.example.com/lease.json", nil},
		{"ec2:TerminateInstances", ourEC2 + "instance/i-1", map[string]string{"aws:ResourceTag/KubernetesCluster": c.Name}},
		{"ec2:CreateVolume", ourEC2 + "volume/vol-1", map[string]string{"aws:RequestTag/KubernetesCluster": c.Name}},
	}, []request{
		{"ec2:RunInstances", "arn:aws:ec2:us-east-1:999999999999:subnet/subnet-b", nil},
		{"kms:Decrypt", theirKey, nil},
		{"iam:PassRole", ourIAM + "role/workers", toEC2},
		{"s3:GetObject", "arn:aws:s3:::state/other.example.com/config", nil},
		{"s3:DeleteObject", state + "backups/etcd/main/1/etcd.backup.gz", nil},
		{"ec2:TerminateInstances", ourEC2 + "instance/i-1", map[string]string{"aws:ResourceTag/KubernetesCluster": "other.example.com"}},
		{"ec2:CreateTags", ourEC2 + "instance/i-1", map[string]string{"aws:RequestTag/KubernetesCluster": c.Name}},
	})
}

func TestIAMLetsTheApplyRoleRetagOnlyTheClustersResources(t *testing.T) {
	c := clusterWith(t)
	ours := map[string]string{"aws:ResourceTag/KubernetesCluster": c.Name}
	theirs := map[string]string{"aws:ResourceTag/KubernetesCluster": "other.example.com"}

	var allowed, denied []request
	for _, action := range []string{"ec2:CreateTags", "ec2:DeleteTags"} {
		for _, resource := range []string{"instance/i-1", "volume/vol-1", "network-interface/eni-1"} {
			allowed = append(allowed, request{action, ourEC2 + resource, ours})
			denied = append(denied, request{action, ourEC2 + resource, theirs}, request{action, ourEC2 + resource, nil})
		}
	}

	judge(t, Apply, c, allowed, denied)
}

func TestIAMLetsThePlanRoleOfAWholeStoreReadNoSecret(t *testing.T) {
	judge(t, Plan, Cluster{Folder: "s3://state/*"}, []request{
		{"s3:GetObject", state + "cluster-completed.spec", nil},
		{"s3:GetObject", state + "clusteraddons/default", nil},
		{"ec2:DescribeInstances", "*", nil},
	}, []request{
		{"s3:GetObject", "arn:aws:s3:::state/kops/cluster1.example.com/pki/private/kubernetes-ca/keyset.yaml", nil},
		{"s3:GetObject", "arn:aws:s3:::terraform/prod/cluster/terraform.tfstate", nil},
		{"s3:GetObject", state + "secrets/dockerconfig", nil},
		{"s3:GetObject", state + "secrets/encryptionconfig-20270104T091500Z-5c1f09ab", nil},
		{"s3:GetObject", state + "addons/networking.cilium.io/k8s-1.16-v1.15.yaml", nil},
		{"s3:GetObject", state + "backups/etcd/main/1/etcd.backup.gz", nil},
		{"s3:PutObject", state + "config", nil},
	})
}
