package desired

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestPartitionFollowsTheRegion(t *testing.T) {
	for region, want := range map[string]string{
		"us-east-1": "aws", "us-gov-east-1": "aws-us-gov", "cn-north-1": "aws-cn", "us-iso-east-1": "aws-iso",
		"us-isob-east-1": "aws-iso-b", "us-test-1": "aws-test", "eusc-de-east-1": "aws-eusc",
	} {
		if got := (manifest{region: region}).partition(); got != want {
			t.Errorf("%s is in %s, want %s", region, got, want)
		}
	}
}

func TestSecurityGroupOverrideGetsTheRulesOfItsRole(t *testing.T) {
	c := renderOne(t, edit{"subnets: [a]", "subnets: [a]\n  securityGroupOverride: sg-1"})
	group, ok := topology.Find[topology.SecurityGroup](c.Topology, topology.Ref{Kind: topology.KindSecurityGroup, Name: "sg-1"})
	if !ok || group.Ownership != topology.Shared || group.Tags != nil {
		t.Errorf("security group sg-1 = %+v, want it shared and untagged", group)
	}
	rules := map[string]topology.Tags{}
	for _, r := range topology.Of[topology.SecurityGroupRule](c.Topology) {
		rules[r.Ref().Name] = r.Tags
	}
	for _, name := range []string{"sg-1-ingress-tcp-443-from-api-elb.k.example.com", "sg-1-ingress-all-from-sg-1", "masters.k.example.com-ingress-all-from-sg-1"} {
		if _, ok := rules[name]; !ok {
			t.Errorf("there is no rule %s", name)
		}
	}
	if got, want := rules["sg-1-ingress-all-from-sg-1"][topology.TagName], "from-sg-1-ControlPlane-ingress-all-0to0-sg-1-ControlPlane"; got != want {
		t.Errorf("the rule is named %s, want %s", got, want)
	}
}

func TestACertificateAddsATLSListener(t *testing.T) {
	c := renderOne(t, edit{"      type: Public\n", "      type: Public\n      sslCertificate: arn:aws:acm:eu-west-1:1:certificate/1\n"})
	var got []string
	for _, l := range topology.Of[topology.Listener](c.Topology) {
		got = append(got, fmt.Sprint(l.Ref().Name, " ", l.Protocol, " ", l.TargetGroup.Name[:3], " ", l.SSLPolicy))
	}
	want := []string{
		"api.k.example.com:443 TLS tls ELBSecurityPolicy-2016-08",
		"api.k.example.com:8443 TCP tcp ",
		"bastion.k.example.com:22 TCP bas ",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestSSHKeyNameSelectsAnExistingKeyPairOrNone(t *testing.T) {
	for name, c := range map[string]struct {
		line string
		want []topology.KeyPair
	}{
		"a name is a key that exists": {"sshKeyName: admin", []topology.KeyPair{{Name: "admin", Ownership: topology.Shared}}},
		"an empty name is no key":     {`sshKeyName: ""`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			built := renderOne(t, edit{"  cloudProvider: aws\n", "  cloudProvider: aws\n  " + c.line + "\n"})
			if diff := cmp.Diff(c.want, topology.Of[topology.KeyPair](built.Topology)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// The policy must match the text that kops writes, because that is what kops users see in AWS.
func TestQueuePolicyLetsEventBridgeSend(t *testing.T) {
	queue := topology.Of[topology.Queue](renderOne(t).Topology)[0]
	const want = `{"Statement":[{"Action":"sqs:SendMessage","Effect":"Allow",` +
		`"Principal":{"Service":["events.amazonaws.com","sqs.amazonaws.com"]},` +
		`"Resource":"arn:aws:sqs:eu-west-1:123456789012:k-example-com-nth"}],"Version":"2012-10-17"}`
	if diff := cmp.Diff(want, queue.PolicyForAccount("123456789012")); diff != "" {
		t.Error(diff)
	}
}
