package permissions

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/topology"
)

func written(t *testing.T, s Scope) []Statement {
	t.Helper()
	documents, err := Apply(s)
	if err != nil {
		t.Fatal(err)
	}
	var all []Statement
	for _, d := range documents {
		if n := policySize(d); n > MaxSize {
			t.Errorf("a document has %d characters", n)
		}
		all = append(all, d.Statement...)
	}
	return all
}

// on is what a statement is about, with its conditions; empty if it is not there.
func on(all []Statement, id string) string {
	for _, s := range all {
		if s.Sid == id {
			return strings.TrimSpace(fmt.Sprint(strings.Join(s.Resource, " "), " ", s.Condition))
		}
	}
	return ""
}

func TestAPolicyIsNarrowedByWhatIsKnown(t *testing.T) {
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
	one := Cluster{Name: "ha.example.com", Region: "eu-west-1", Folder: "s3://state/clusters/ha.example.com", Topology: manifests}
	far := Cluster{Name: "a", Folder: "s3://state/a", BackupStores: []string{"s3://backups/main"}, DiscoveryStore: "s3://public/a"}
	apart := Scope{Clusters: []Cluster{{Name: "a", Folder: "s3://state/a", CustomStores: map[string]string{"pki": "s3://keys/a"}, Images: []string{"ssm:/ours/a"}, Topology: manifests}}}
	for _, c := range []struct {
		name  string
		scope Scope
		id    string
		want  string // contained
		never string
	}{
		{"nothing is known", Scope{}, "Change", "arn:aws:ec2:*:*:* ", "snapshot"},
		{"any cluster has a tag", Scope{}, "Change", "map[Null:map[aws:ResourceTag/KubernetesCluster:[false]]]", "StringEquals"},
		{"the cluster's tag", Scope{Clusters: []Cluster{one}}, "Change", "StringEquals:map[aws:ResourceTag/KubernetesCluster:[ha.example.com]]", "Null"},
		{"region and account", Scope{Account: "42", Clusters: []Cluster{one}}, "Change", "arn:aws:ec2:eu-west-1:42:* arn:aws:ec2:eu-west-1::snapshot/*", ":*:*"},
		{"a network of others", Scope{Clusters: []Cluster{one}}, "BuildInWhatIsGiven", "arn:aws:ec2:eu-west-1:*:vpc/vpc-1", "subnet"},
		{"a network of one's own", Scope{Clusters: []Cluster{{Name: "a", Topology: topologyOf(t, topology.KeyPair{Name: "k"})}}}, "BuildInWhatIsGiven", "", "vpc"},
		{"a key", Scope{Clusters: []Cluster{one}}, "EncryptVolumes", "key/k", "key/*"},
		{"a certificate", Scope{Clusters: []Cluster{one}}, "ReadCertificates", "arn:aws:acm:eu-west-1:*:certificate/c", "certificate/*"},
		{"a bucket of logs", Scope{Clusters: []Cluster{one}}, "ReadLogs", "arn:aws:s3:::logs", "*"},
		{"no bucket of logs", Scope{Clusters: []Cluster{{Name: "a", Topology: topologyOf(t, topology.KeyPair{Name: "k"})}}}, "ReadLogs", "", "s3"},
		{"no key", Scope{Clusters: []Cluster{{Name: "a", Topology: topologyOf(t, topology.KeyPair{Name: "k"})}}}, "EncryptVolumes", "", "key"},
		{"roles by the cluster's name", Scope{Clusters: []Cluster{one}}, "GiveInstancesTheirRoles", "role/*.ha.example.com ", "dns"},
		{"a name outside of the cluster's", Scope{Clusters: []Cluster{one}}, "ChangeNames", "[*.ha.example.com k8s.example.org]", ""},
		{"the state store", Scope{Clusters: []Cluster{one}}, "WriteState", "arn:aws:s3:::state/clusters/.quorate/ha.example.com/* arn:aws:s3:::state/clusters/ha.example.com/*", "secrets"},
		{"notes go by the cluster's name", Scope{Clusters: []Cluster{{Name: "a", Folder: "s3://state/prod/"}}}, "WriteState", "arn:aws:s3:::state/.quorate/a/* arn:aws:s3:::state/prod/*", ".quorate/prod"},
		{"keys elsewhere are listed", apart, "FindState", "arn:aws:s3:::keys", "keys/"},
		{"and stay closed to plans", apart, "ReadState", "arn:aws:s3:::keys/a/ssh/public/*", "private"},
		{"applying opens them", apart, "ReadKeys", "arn:aws:s3:::keys/a/private/*", "state/a/pki"},
		{"and makes them", apart, "WriteState", "arn:aws:s3:::keys/a/*", ""},
		{"without manifests, only public images", Scope{Account: "42"}, "FindImages", "arn:aws:ssm:*::parameter/aws/service/* ", "42"},
		{"an image by parameter", apart, "FindImages", "parameter/ours/a", "parameter/*"},
		{"backups elsewhere stay closed", Scope{Clusters: []Cluster{far}}, "ReadElsewhere", "arn:aws:s3:::backups/main/control/etcd-cluster-*", "main/*"},
		{"only their count is written", Scope{Clusters: []Cluster{far}}, "WriteState", "arn:aws:s3:::backups/main/control/etcd-cluster-spec", "cluster-*"},
		{"an issuer's documents", Scope{Clusters: []Cluster{far}}, "ReadElsewhere", "arn:aws:s3:::public/a/openid/*", "a/*"},
		{"their ACLs", Scope{Clusters: []Cluster{far}}, "KeepIssuerPublic", "arn:aws:s3:::public/a/openid/*", "state"},
		{"their bucket's policy", Scope{Clusters: []Cluster{far}}, "CheckIssuerBucket", "arn:aws:s3:::public", "/"},
		{"all their buckets", Scope{Clusters: []Cluster{far}}, "FindState", "arn:aws:s3:::backups arn:aws:s3:::public arn:aws:s3:::state", "*"},
		{"what a new load balancer reads", Scope{Clusters: []Cluster{one}}, "CheckSecurityGroups", "aws:RequestedRegion:[eu-west-1]", ""},
		{"the versioning of the state store only", Scope{Clusters: []Cluster{far}}, "CheckVersioning", "arn:aws:s3:::state ", "backups"},
		{"another part of AWS", Scope{Clusters: []Cluster{{Name: "a", Region: "cn-north-1"}}}, "Make", "arn:aws-cn:ec2:cn-north-1:*:*", "arn:aws:"},
		{"two clusters", Scope{Clusters: []Cluster{one, {Name: "b"}}}, "Make", "[b ha.example.com]", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := on(written(t, c.scope), c.id)
			if (got == "") != (c.want == "") || !strings.Contains(got+" ", c.want) || c.never != "" && strings.Contains(got, c.never) {
				t.Errorf("%s is about %s\nwant %q in it, and no %q", c.id, got, c.want, c.never)
			}
		})
	}
}

func topologyOf(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	made, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func TestThePolicyForPlanningIsOneDocumentAndOpensNoSecrets(t *testing.T) {
	for _, s := range []Scope{{}, {Account: "123456789012", Clusters: []Cluster{{Name: "ha.example.com", Region: "us-east-1", Folder: "s3://state/ha.example.com"}}}} {
		documents, err := Plan(s)
		if err != nil || len(documents) != 1 {
			t.Fatalf("%d documents, %v", len(documents), err)
		}
		for _, statement := range documents[0].Statement {
			if statement.Sid == "ReadState" && slices.ContainsFunc(statement.Resource, func(arn string) bool {
				return strings.Contains(arn, "private") || strings.Contains(arn, "secrets") || strings.HasSuffix(arn, "com/*")
			}) {
				t.Errorf("it may read %s", statement.Resource)
			}
		}
	}
}

func TestAStatementThatOutgrowsAPolicyIsSplitByResource(t *testing.T) {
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
			t.Errorf("a policy has %d characters", policySize(d))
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

func TestMoreClustersThanAPolicyHasRoomForAreRefused(t *testing.T) {
	var many Scope
	for i := range 300 {
		many.Clusters = append(many.Clusters, Cluster{Name: fmt.Sprintf("cluster-%d.example.com", i)})
	}
	if _, err := Apply(many); err == nil || !strings.Contains(err.Error(), "make roles for fewer of them") {
		t.Errorf("%v", err)
	}
}
