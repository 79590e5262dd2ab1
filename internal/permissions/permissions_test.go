package permissions

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func applyStatements(t *testing.T, s Scope) []Statement {
	t.Helper()
	documents, err := Apply(s)
	if err != nil {
		t.Fatal(err)
	}
	var all []Statement
	for _, d := range documents {
		if n := policySize(d); n > MaxSize {
			t.Errorf("a policy has %d characters, want at most MaxSize", n)
		}
		all = append(all, d.Statement...)
	}
	return all
}

// describeStatement returns the resources and conditions of the statement with the given Sid, or "" if there is none.
func describeStatement(all []Statement, id string) string {
	for _, s := range all {
		if s.Sid == id {
			return strings.TrimSpace(fmt.Sprint(strings.Join(s.Resource, " "), " ", s.Condition))
		}
	}
	return ""
}

func TestPolicyIsRestrictedToScope(t *testing.T) {
	manifests, err := topology.New(
		topology.VPC{Name: "vpc-1", Ownership: topology.Shared},
		topology.Volume{Name: "a", KMSKey: "arn:aws:kms:eu-west-1:1:key/k", Ownership: topology.Owned},
		topology.DNSRecord{Name: "k8s.example.org", Type: "A", Ownership: topology.Owned},
		topology.LoadBalancer{Name: "api.ha.example.com", AccessLog: topology.AccessLog{Bucket: "logs"}, Ownership: topology.Owned},
		topology.Listener{Certificate: "arn:aws:acm:eu-west-1:1:certificate/c", Ownership: topology.Owned},
		topology.IAMRole{Name: "dns.kube-system.sa.ha.example.com", Ownership: topology.Owned},
	)
	if err != nil {
		t.Fatal(err)
	}
	cluster := Cluster{Name: "ha.example.com", Region: "eu-west-1", Folder: "s3://state/clusters/ha.example.com", Topology: manifests}
	externalStores := Cluster{Name: "a", Folder: "s3://state/a", BackupStores: []string{"s3://backups/main"}, DiscoveryStore: "s3://public/a"}
	customStores := Scope{Clusters: []Cluster{{Name: "a", Folder: "s3://state/a", CustomStores: map[string]string{"pki": "s3://keys/a"}, Images: []string{"ssm:/ours/a"}, Topology: manifests}}}
	for _, c := range []struct {
		name    string
		scope   Scope
		id      string
		want    string // a substring of the statement
		wantNot string
	}{
		{"nothing is known", Scope{}, "Change", "arn:aws:ec2:*:*:* ", "snapshot"},
		{"any cluster has a tag", Scope{}, "Change", "map[Null:map[aws:ResourceTag/KubernetesCluster:[false]]]", "StringEquals"},
		{"the cluster's tag", Scope{Clusters: []Cluster{cluster}}, "Change", "StringEquals:map[aws:ResourceTag/KubernetesCluster:[ha.example.com]]", "Null"},
		{"region and account", Scope{Account: "42", Clusters: []Cluster{cluster}}, "Change", "arn:aws:ec2:eu-west-1:42:* arn:aws:ec2:eu-west-1::snapshot/*", ":*:*"},
		{"a network of others", Scope{Clusters: []Cluster{cluster}}, "BuildInWhatIsGiven", "arn:aws:ec2:eu-west-1:*:vpc/vpc-1", "subnet"},
		{"a network of one's own", Scope{Clusters: []Cluster{{Name: "a", Topology: topologyOf(t, topology.KeyPair{Name: "k"})}}}, "BuildInWhatIsGiven", "", "vpc"},
		{"a key", Scope{Clusters: []Cluster{cluster}}, "EncryptVolumes", "key/k", "key/*"},
		{"a certificate", Scope{Clusters: []Cluster{cluster}}, "ReadCertificates", "arn:aws:acm:eu-west-1:*:certificate/c", "certificate/*"},
		{"a bucket of logs", Scope{Clusters: []Cluster{cluster}}, "ReadLogs", "arn:aws:s3:::logs", "*"},
		{"no bucket of logs", Scope{Clusters: []Cluster{{Name: "a", Topology: topologyOf(t, topology.KeyPair{Name: "k"})}}}, "ReadLogs", "", "s3"},
		{"no key", Scope{Clusters: []Cluster{{Name: "a", Topology: topologyOf(t, topology.KeyPair{Name: "k"})}}}, "EncryptVolumes", "", "key"},
		{"roles by the cluster's name", Scope{Clusters: []Cluster{cluster}}, "GiveInstancesTheirRoles", "role/*.ha.example.com ", "dns"},
		{"a name outside of the cluster's", Scope{Clusters: []Cluster{cluster}}, "ChangeNames", "[*.ha.example.com k8s.example.org]", ""},
		{"the state store", Scope{Clusters: []Cluster{cluster}}, "WriteState", "arn:aws:s3:::state/clusters/.quorate/ha.example.com/* arn:aws:s3:::state/clusters/ha.example.com/*", "secrets"},
		{"notes go by the cluster's name", Scope{Clusters: []Cluster{{Name: "a", Folder: "s3://state/prod/"}}}, "WriteState", "arn:aws:s3:::state/.quorate/a/* arn:aws:s3:::state/prod/*", ".quorate/prod"},
		{"keys elsewhere are listed", customStores, "FindState", "arn:aws:s3:::keys", "keys/"},
		{"and stay closed to plans", customStores, "ReadState", "arn:aws:s3:::keys/a/ssh/public/*", "private"},
		{"applying opens them", customStores, "ReadKeys", "arn:aws:s3:::keys/a/private/*", "state/a/pki"},
		{"and makes them", customStores, "WriteState", "arn:aws:s3:::keys/a/*", ""},
		{"without manifests, only public images", Scope{Account: "42"}, "FindImages", "arn:aws:ssm:*::parameter/aws/service/* ", "42"},
		{"an image by parameter", customStores, "FindImages", "parameter/ours/a", "parameter/*"},
		{"backups elsewhere stay closed", Scope{Clusters: []Cluster{externalStores}}, "ReadElsewhere", "arn:aws:s3:::backups/main/control/etcd-cluster-*", "main/*"},
		{"only their count is written", Scope{Clusters: []Cluster{externalStores}}, "WriteState", "arn:aws:s3:::backups/main/control/etcd-cluster-spec", "cluster-*"},
		{"an issuer's documents", Scope{Clusters: []Cluster{externalStores}}, "ReadElsewhere", "arn:aws:s3:::public/a/openid/*", "a/*"},
		{"their ACLs", Scope{Clusters: []Cluster{externalStores}}, "KeepIssuerPublic", "arn:aws:s3:::public/a/openid/*", "state"},
		{"their bucket's policy", Scope{Clusters: []Cluster{externalStores}}, "CheckIssuerBucket", "arn:aws:s3:::public", "/"},
		{"all their buckets", Scope{Clusters: []Cluster{externalStores}}, "FindState", "arn:aws:s3:::backups arn:aws:s3:::public arn:aws:s3:::state", "*"},
		{"what a new load balancer reads", Scope{Clusters: []Cluster{cluster}}, "CheckSecurityGroups", "aws:RequestedRegion:[eu-west-1]", ""},
		{"the versioning of the state store only", Scope{Clusters: []Cluster{externalStores}}, "CheckVersioning", "arn:aws:s3:::state ", "backups"},
		{"the events of IAM in China", Scope{Clusters: []Cluster{{Name: "a", Region: "cn-northwest-1"}}}, "AskWhoChangedSomething", "[cn-north-1 cn-northwest-1]", "us-"},
		{"a version of a parameter", Scope{Clusters: []Cluster{{Name: "a", Images: []string{"ssm:/ours/a:3"}}}}, "FindImages", "parameter/ours/a", "a:3"},
		{"another part of AWS", Scope{Clusters: []Cluster{{Name: "a", Region: "cn-north-1"}}}, "Make", "arn:aws-cn:ec2:cn-north-1:*:*", "arn:aws:"},
		{"two clusters", Scope{Clusters: []Cluster{cluster, {Name: "b"}}}, "Make", "[b ha.example.com]", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := describeStatement(applyStatements(t, c.scope), c.id)
			if (got == "") != (c.want == "") || !strings.Contains(got+" ", c.want) || c.wantNot != "" && strings.Contains(got, c.wantNot) {
				t.Errorf("statement %s = %s\nwant it to contain %q and not %q", c.id, got, c.want, c.wantNot)
			}
		})
	}
}

func topologyOf(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	result, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestPlanPolicyIsOneDocumentAndCannotReadSecrets(t *testing.T) {
	for _, s := range []Scope{{}, {Account: "123456789012", Clusters: []Cluster{{Name: "ha.example.com", Region: "us-east-1", Folder: "s3://state/ha.example.com"}}}} {
		documents, err := Plan(s)
		if err != nil || len(documents) != 1 {
			t.Fatalf("got %d documents (%v), want 1", len(documents), err)
		}
		for _, statement := range documents[0].Statement {
			if statement.Sid == "ReadState" && slices.ContainsFunc(statement.Resource, func(arn string) bool {
				return strings.Contains(arn, "private") || strings.Contains(arn, "secrets") || strings.HasSuffix(arn, "com/*")
			}) {
				t.Errorf("the plan policy may read secrets: %s", statement.Resource)
			}
		}
	}
}

func TestOversizedStatementIsSplitByResource(t *testing.T) {
	var fleet Scope
	for i := range 10 {
		name := fmt.Sprintf("cluster-%d.example.com", i)
		fleet.Clusters = append(fleet.Clusters, Cluster{Name: name, Region: "us-east-1", Folder: "s3://state.example.com/" + name})
	}
	documents, err := Apply(fleet)
	if err != nil {
		t.Fatal(err)
	}
	var readable []string
	for _, d := range documents {
		if policySize(d) > MaxSize {
			t.Errorf("a policy has %d characters, want at most MaxSize", policySize(d))
		}
		for _, s := range d.Statement {
			if strings.HasPrefix(s.Sid, "ReadState") {
				readable = append(readable, s.Resource...)
			}
		}
	}
	for _, c := range fleet.Clusters {
		if !strings.Contains(strings.Join(readable, " "), c.Name+"/config") {
			t.Errorf("the state of %s cannot be read: %v", c.Name, readable)
		}
	}
	t.Logf("%d policies", len(documents))
}

func TestTooManyClustersForAPolicyIsAnError(t *testing.T) {
	var many Scope
	for i := range 300 {
		many.Clusters = append(many.Clusters, Cluster{Name: fmt.Sprintf("cluster-%d.example.com", i)})
	}
	if _, err := Apply(many); err == nil || !strings.Contains(err.Error(), "make roles for fewer of them") {
		t.Errorf("error = %v, want advice to make roles for fewer clusters", err)
	}
}
