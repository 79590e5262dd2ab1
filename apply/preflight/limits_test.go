package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

func newRoleWithPolicies(sizes map[string]int) topology.IAMRole {
	role := topology.IAMRole{Name: "nodes", Ownership: topology.Owned}
	for name, size := range sizes {
		role.InlinePolicies = append(role.InlinePolicies, topology.InlinePolicy{Name: name, Document: strings.Repeat("x \n", size)})
	}
	return role
}

func newRules(format string, count int) (rules []topology.Resource) {
	for i := range count {
		rules = append(rules, topology.SecurityGroupRule{
			Group:     topology.Given("sg-1"),
			Direction: topology.Ingress,
			CIDR:      netip.MustParsePrefix(fmt.Sprintf(format, i)),
			Ownership: topology.Owned,
		})
	}
	return rules
}

func TestLimitsOfOneResourceAreFoundBeforehand(t *testing.T) {
	manyPolicies := topology.IAMRole{Name: "nodes", ManagedPolicies: strings.Split("abcdefghijk", ""), Ownership: topology.Owned}
	manyTypes := topology.MixedInstances{Overrides: make([]topology.InstanceOverride, 41)}

	for name, c := range map[string]struct {
		have             topology.Resource
		want             []topology.Resource
		setUp            func(*awssim.Region)
		problem, warning string
	}{
		"inline policies that just fit": {
			want: []topology.Resource{newRoleWithPolicies(map[string]int{"a": 240, "b": 10000})},
		},
		"inline policies that are too long together": {
			want:    []topology.Resource{newRoleWithPolicies(map[string]int{"a": 241, "b": 10000})},
			problem: "10241 characters of inline policies, and AWS allows 10240",
		},
		"a policy that grows before another is deleted": {
			have:    newRoleWithPolicies(map[string]int{"a": 1000, "b": 6000}),
			want:    []topology.Resource{newRoleWithPolicies(map[string]int{"a": 7000})},
			problem: "13000 characters of inline policies until",
		},
		"a long trust policy": {
			want:    []topology.Resource{topology.IAMRole{Name: "a", TrustPolicy: strings.Repeat("x", 2049), Ownership: topology.Owned}},
			problem: "2049 characters in its trust policy, and AWS allows 2048",
		},
		"too many managed policies": {
			want:    []topology.Resource{manyPolicies},
			problem: "11 managed policies, and AWS allows 10",
		},
		"a quota that cannot be read may have been raised": {
			want:    []topology.Resource{manyPolicies},
			setUp:   deny("iam:GetAccountSummary"),
			warning: "11 managed policies",
		},
		"too many rules": {
			want:    newRules("10.0.%d.0/24", 61),
			problem: "61 rules",
		},
		"as many rules under a raised quota": {
			want:  newRules("10.0.%d.0/24", 61),
			setUp: func(r *awssim.Region) { r.SetQuotas(map[string]float64{"L-0EA8095F": 100}) },
		},
		"rules for IPv6 count apart": {
			want: append(newRules("10.0.%d.0/24", 60), newRules("2001:db8:%d::/48", 60)...),
		},
		"too many security groups": {
			want: []topology.Resource{topology.LaunchTemplate{
				Name:           "nodes",
				SecurityGroups: slices.Repeat([]topology.Ref{topology.Given("sg-1")}, 6),
				Ownership:      topology.Owned,
			}},
			problem: "6 security groups, and AWS allows 5",
		},
		"too many instance types": {
			want:    []topology.Resource{topology.AutoScalingGroup{Name: "nodes", Mixed: manyTypes, Ownership: topology.Owned}},
			problem: "41 instance types, and AWS allows 40",
		},
	} {
		t.Run(name, func(t *testing.T) {
			region, clients := startRegion(t)
			if c.setUp != nil {
				c.setUp(region)
			}
			in := inputCreating(t, actual.Facts{}, c.want...)
			if c.have != nil {
				in.Changes[0].Have = c.have
				in.Changes[0].Fields = []string{"inlinePolicies[a]"}
			}

			found, err := Check(t.Context(), clients, in)
			if err != nil {
				t.Fatal(err)
			}

			isOther := func(text string) bool { return !strings.Contains(text, "AWS allows") }
			problems := slices.DeleteFunc(reasons(found), isOther)
			if got := strings.Join(problems, ""); len(problems) > 1 || (got == "") != (c.problem == "") || !strings.Contains(got, c.problem) {
				t.Errorf("problems = %q, want %q", problems, c.problem)
			}
			if got := strings.Join(slices.DeleteFunc(found.Warnings, isOther), ""); (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
				t.Errorf("warnings = %q, want %q", got, c.warning)
			}
		})
	}
}
