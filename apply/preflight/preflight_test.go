package preflight

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// deny makes the region deny the IAM actions, both in calls and in IAM's simulator.
func deny(actions ...string) func(*awssim.Region) {
	isDenied := func(c awssim.Call) bool { return slices.Contains(actions, c.Service+":"+c.Operation) }
	return func(r *awssim.Region) {
		r.SetDenied(isDenied)
		r.SetIntercept(func(c awssim.Call) awssim.Outcome {
			if isDenied(c) {
				return awssim.Deny
			}
			return awssim.Proceed
		})
	}
}

// inputForNewCluster returns the input for a plan that creates a network and three instances in us-east-1a and another zone.
func inputForNewCluster(t *testing.T, zone string) Input {
	t.Helper()
	vpc := topology.VPC{Name: "ha", Ownership: topology.Owned}
	address := topology.ElasticIP{Name: "ha", Ownership: topology.Owned}
	role := topology.IAMRole{Name: "nodes", Ownership: topology.Owned}
	profile := topology.InstanceProfile{Name: "nodes", Role: role.Ref(), Ownership: topology.Owned}
	record := topology.DNSRecord{Name: "api.ha", Ownership: topology.Owned}
	group, template := newGroup("nodes", 3)
	group.Zones = []string{"us-east-1a", zone}
	hook := topology.LifecycleHook{Name: "drain", Group: group.Ref(), Ownership: topology.Owned}
	facts := actual.Facts{Architectures: map[string]string{template.Image: "x86_64"}}
	return inputCreating(t, facts, vpc, address, role, profile, record, group, template, hook)
}

func TestCheckReportsWhatAWSWouldReject(t *testing.T) {
	for name, c := range map[string]struct {
		zone               string // default: us-east-1b
		setUp              func(*awssim.Region)
		problems, warnings []string
	}{
		"nothing": {},
		"a zone that does not exist": {
			zone:     "us-east-1f",
			problems: []string{"there is no zone us-east-1f in us-east-1; use us-east-1a, us-east-1b, us-east-1c"},
		},
		"a type that one zone does not offer": {
			setUp:    func(r *awssim.Region) { r.SetUnoffered(awssim.Offer{Type: "t3.medium", Zone: "us-east-1b"}) },
			problems: []string{"autoscaling-group/nodes: AWS does not offer t3.medium in zone us-east-1b, only in us-east-1a"},
		},
		"quotas that just suffice": {
			setUp: func(r *awssim.Region) { r.SetQuotas(map[string]float64{"L-F678F1CE": 1, "L-1216C47A": 6}) },
		},
		"quotas that do not": {
			setUp: func(r *awssim.Region) { r.SetQuotas(map[string]float64{"L-F678F1CE": 0, "L-1216C47A": 5}) },
			problems: []string{
				"autoscaling-group/nodes: a quota is too low: the account has a quota of 5 vCPUs of on-demand instances",
				"vpc/ha: a quota is too low: the account has a quota of 0 VPCs in us-east-1 and uses 0, so there is no room for 1 more",
			},
		},
		"addresses that AWS manages count against no quota": {
			setUp: func(r *awssim.Region) { r.SetTraits(awssim.Traits{ALBAddresses: 5}) },
		},
		"quotas that cannot be read": {
			setUp:    deny("servicequotas:GetServiceQuota"),
			warnings: []string{"quotas could not be checked beforehand: AWS denied servicequotas:GetServiceQuota"},
		},
		"permissions for related resources": {
			setUp:    deny("autoscaling:PutLifecycleHook", "ec2:ModifyVpcAttribute", "route53:ChangeResourceRecordSets"),
			problems: []string{"route53:ChangeResourceRecordSets", "autoscaling:PutLifecycleHook", "ec2:ModifyVpcAttribute"},
		},
		"permissions that AWS requires indirectly": {
			setUp:    deny("iam:CreateServiceLinkedRole", "iam:PassRole"),
			problems: []string{"iam:CreateServiceLinkedRole", "iam:PassRole"},
		},
		"permissions that cannot be read": {
			setUp:    deny("ec2:CreateVpc", "iam:SimulatePrincipalPolicy"),
			warnings: []string{"permissions could not be checked beforehand: AWS denied iam:SimulatePrincipalPolicy"},
		},
		"a service control policy with conditions": {
			setUp:    func(r *awssim.Region) { r.SetTraits(awssim.Traits{SCPs: []awssim.SCP{awssim.SCPConditional}}) },
			warnings: []string{"IAM's simulator says that a service control policy denies"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			region, clients := startRegion(t)
			if c.setUp != nil {
				c.setUp(region)
			}
			found, err := Check(t.Context(), clients, inputForNewCluster(t, cmp.Or(c.zone, "us-east-1b")))
			if err != nil {
				t.Fatal(err)
			}
			if got := reasons(found); !slices.EqualFunc(got, c.problems, strings.Contains) {
				t.Errorf("problems = %q, want %q", got, c.problems)
			}
			if !slices.EqualFunc(found.Warnings, c.warnings, strings.Contains) {
				t.Errorf("warnings = %q, want %q", found.Warnings, c.warnings)
			}
		})
	}
}

func TestAQuotaWithoutAValueOnlyWarns(t *testing.T) {
	region, clients := startRegion(t)
	deny("elasticloadbalancing:DescribeAccountLimits")(region)
	in := inputCreating(t, actual.Facts{}, topology.LoadBalancer{Name: "api", Ownership: topology.Owned})

	found, err := Check(t.Context(), clients, in)
	if err != nil {
		t.Fatal(err)
	}
	if len(found.Problems) > 0 {
		t.Errorf("problems = %q, want none", reasons(found))
	}
	if !slices.EqualFunc(found.Warnings, []string{"elasticloadbalancing:DescribeAccountLimits"}, strings.Contains) {
		t.Errorf("warnings = %q, want one that names the missing action", found.Warnings)
	}
}
