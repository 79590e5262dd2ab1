package awssim

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestPolicyEvaluation(t *testing.T) {
	const instances = `{"Statement": [{"Effect": "Allow", "Action": "ec2:*", "Resource": "arn:aws:ec2:*:*:instance/*", "Condition": `
	tagged := map[string][]string{"aws:resourcetag/cluster": {"ha"}}
	terminate := accessRequest{"ec2:TerminateInstances", "arn:aws:ec2:us-east-1:1:instance/i-1", tagged}
	for _, c := range []struct {
		name, policy string
		request      accessRequest
		allowed      bool
	}{
		{"a statement allows", `{"Statement": {"Effect": "Allow", "Action": "ec2:terminate*", "Resource": "*"}}`, terminate, true},
		{"nothing is allowed that no statement names", `{"Statement": [{"Effect": "Allow", "Action": ["ec2:Describe*", "s3:*"], "Resource": "*"}]}`, terminate, false},
		{"a denial wins", `{"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}, {"Effect": "Deny", "Action": "ec2:T*", "Resource": "*"}]}`, terminate, false},
		{"another resource", `{"Statement": [{"Effect": "Allow", "Action": "*", "Resource": ["arn:aws:ec2:*:*:volume/*"]}]}`, terminate, false},
		{"a call about no resource needs a policy for all", `{"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "arn:aws:*"}]}`, accessRequest{"ec2:DescribeVpcs", "*", nil}, false},
		{"a tag in other letters", instances + `{"StringEquals": {"aws:ResourceTag/Cluster": "ha"}}}]}`, terminate, true},
		{"another tag", instances + `{"StringEquals": {"aws:ResourceTag/Cluster": ["a", "b"]}}}]}`, terminate, false},
		{"a key that AWS does not give", instances + `{"StringLike": {"aws:RequestTag/Cluster": "*"}}}]}`, terminate, false},
		{"a key that must be there", instances + `{"Null": {"aws:ResourceTag/Cluster": "false"}}}]}`, terminate, true},
		{"a key that must not be there", instances + `{"Null": {"aws:ResourceTag/Cluster": "true"}}}]}`, terminate, false},
		{"two conditions, one of which does not hold", instances + `{"StringEquals": {"aws:ResourceTag/Cluster": "ha", "ec2:Region": "x"}}}]}`, terminate, false},
		{"all values, where there are none", instances + `{"ForAllValues:StringEquals": {"aws:TagKeys": "a"}}}]}`, terminate, true},
		{"not this value", instances + `{"StringNotEquals": {"aws:ResourceTag/Cluster": "ha"}}}]}`, terminate, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := parsePolicy([]byte(c.policy))
			if err != nil {
				t.Fatal(err)
			}
			if allowed, reason := p.evaluate(c.request); allowed != c.allowed {
				t.Errorf("allowed = %t, want the opposite (reason if denied: %s)", allowed, reason)
			}
		})
	}
}

func TestUnsupportedOrMalformedPolicyIsRejected(t *testing.T) {
	for _, text := range []string{
		`{"Statement": [{"Effect": "Allow", "NotAction": "ec2:*", "Resource": "*"}]}`,
		`{"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"DateGreaterThan": {"aws:CurrentTime": "2026"}}}]}`,
		`{"Statement": [`, ``,
	} {
		if p, err := parsePolicy([]byte(text)); err == nil {
			t.Errorf("policy %s was parsed as %+v, want an error", text, p)
		}
	}
}

func TestEveryMutatingEC2OperationListsItsResourceTypes(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(ec2Operations)) {
		known := ec2Resources[name] != "" || slices.Contains([]string{"CreateTags", "DeleteTags", "RunInstances"}, name)
		if ec2Operations[name].mutating && !known {
			t.Errorf("ec2Resources has no row for %s", name)
		}
	}
	for name, resources := range ec2Resources {
		for r := range strings.FieldsSeq(resources) {
			if !slices.Contains(slices.Collect(maps.Values(ec2Types)), strings.TrimLeft(r, "+?")) {
				t.Errorf("ec2Resources[%s] has the unknown resource type %s", name, r)
			}
		}
	}
}
