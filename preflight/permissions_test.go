package preflight

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/topology"
)

// judge is IAM: it knows who asks, and what it denies. Of what depends on something unsaid it says so.
type judge struct {
	caller         string
	denied, unsaid string
}

func (j *judge) GetCallerIdentity(context.Context, *sts.GetCallerIdentityInput, ...func(*sts.Options)) (*sts.GetCallerIdentityOutput, error) {
	return &sts.GetCallerIdentityOutput{Arn: &j.caller}, nil
}

func (j *judge) GetRole(_ context.Context, in *iam.GetRoleInput, _ ...func(*iam.Options)) (*iam.GetRoleOutput, error) {
	return &iam.GetRoleOutput{Role: &iamtypes.Role{Arn: aws.String("arn:aws:iam::123456789012:role/team/" + *in.RoleName)}}, nil
}

func (j *judge) SimulatePrincipalPolicy(_ context.Context, in *iam.SimulatePrincipalPolicyInput, _ ...func(*iam.Options)) (*iam.SimulatePrincipalPolicyOutput, error) {
	if strings.Contains(*in.PolicySourceArn, "assumed-role") {
		return nil, errors.New("a session has no policies")
	}
	for _, arn := range in.ResourceArns {
		if part := strings.SplitN(arn, ":", 6); len(part) != 6 || part[4] != "123456789012" {
			return nil, errors.New(arn + " is no ARN of this account")
		}
	}
	out := &iam.SimulatePrincipalPolicyOutput{}
	for _, action := range in.ActionNames {
		result := iamtypes.EvaluationResult{EvalActionName: &action, EvalDecision: iamtypes.PolicyEvaluationDecisionTypeAllowed}
		if strings.Contains(j.denied+j.unsaid, action) {
			result.EvalDecision = iamtypes.PolicyEvaluationDecisionTypeImplicitDeny
		}
		if strings.Contains(j.unsaid, action) {
			result.MissingContextValues = []string{"aws:SourceIp"}
		}
		out.EvaluationResults = append(out.EvaluationResults, result)
	}
	return out, nil
}

func TestAMissingPermissionIsToldBeforehand(t *testing.T) {
	role := topology.IAMRole{Name: "masters.ha.example.com", Ownership: topology.Owned}
	balancer := topology.LoadBalancer{Name: "api.ha.example.com", AWSName: "api-ha", Ownership: topology.Owned}
	group := topology.AutoScalingGroup{Name: "nodes.ha.example.com", Ownership: topology.Owned}
	create := []Change{{Ref: role.Ref(), Want: role}, {Ref: balancer.Ref(), Want: balancer}}
	table := topology.RouteTable{Name: "main", Ownership: topology.Owned}
	out := topology.SecurityGroupRule{Direction: topology.Egress, Ownership: topology.Owned}
	network := []Change{
		{Ref: table.Ref(), Want: table, Have: table, Fields: []string{"routes[0.0.0.0/0]"}}, {Ref: table.Ref(), Want: table, Have: table, Fields: []string{"tags[team]"}},
		{Ref: out.Ref(), Have: out},
	}
	roll := []Change{{Ref: group.Ref(), Want: group, Have: group, Fields: []string{"instances"}}}
	const user, session = "arn:aws:iam::123456789012:user/ann", "arn:aws:sts::123456789012:assumed-role/quorate/1"
	for name, c := range map[string]struct {
		judge   judge
		changes []Change
		want    []string
	}{
		"all is allowed": {judge{caller: user}, create, nil},
		"one is not": {judge{caller: session, denied: "iam:CreateRole"}, create, []string{
			"iam-role/masters.ha.example.com: IAM does not allow this role iam:CreateRole, and 1 change needs it; grant what quorate iam-policy --apply prints"}},
		"a roll would stop at its first instance": {judge{caller: session, denied: "autoscaling:TerminateInstanceInAutoScalingGroup"}, roll, []string{
			"autoscaling-group/nodes.ha.example.com: IAM does not allow this role autoscaling:TerminateInstanceInAutoScalingGroup, and 1 change needs it; grant what quorate iam-policy --apply prints"}},
		"a table of routes, a tag and a rule": {judge{caller: session, denied: "ec2:ReplaceRoute ec2:CreateTags ec2:RevokeSecurityGroupEgress"}, network, []string{
			"route-table/main: IAM does not allow this role ec2:CreateTags, and 1 change needs it; grant what quorate iam-policy --apply prints",
			"route-table/main: IAM does not allow this role ec2:ReplaceRoute, and 1 change needs it; grant what quorate iam-policy --apply prints",
			"security-group-rule/" + out.Ref().Name + ": IAM does not allow this role ec2:RevokeSecurityGroupEgress, and 1 change needs it; grant what quorate iam-policy --apply prints"}},
		"nobody can tell":             {judge{caller: user, unsaid: "iam:CreateRole"}, create, nil},
		"the root user may do it all": {judge{caller: "arn:aws:iam::123456789012:root", denied: "iam:CreateRole"}, create, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var found Findings
			if err := checkPermissions(t.Context(), answeredBy(&c.judge), Input{Region: "us-east-1", Changes: c.changes}, &found); err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(c.want, reasons(found)); d != "" {
				t.Error(d)
			}
		})
	}
}

func TestARoleThatMayChangeNothingOnlyPlans(t *testing.T) {
	vpc := topology.VPC{Name: "ha.example.com", Ownership: topology.Owned}
	iam := &judge{caller: "arn:aws:iam::123456789012:user/ann", denied: "ec2:CreateVpc ec2:AssociateDhcpOptions"}
	var found Findings
	err := checkPermissions(t.Context(), answeredBy(iam), Input{Region: "us-east-1", ReadOnly: true, Changes: []Change{{Ref: vpc.Ref(), Want: vpc}}}, &found)
	if err != nil || len(found.Problems) > 0 || len(found.Warnings) != 1 {
		t.Errorf("%v %+v", err, found)
	}
}

func TestARollDoesNotBeginWithoutWhatItNeedsOnItsWay(t *testing.T) {
	target := topology.TargetGroup{Name: "api", Ownership: topology.Owned}
	want, err := topology.New(target, topology.Volume{Name: "a", EtcdCluster: "main", Ownership: topology.Owned})
	if err != nil {
		t.Fatal(err)
	}
	for action, role := range map[string]topology.Role{
		"ec2:CreateSnapshot": topology.ControlPlane, "elasticloadbalancing:DeregisterTargets": topology.ControlPlane,
		"autoscaling:DetachInstances": topology.Worker, "ec2:TerminateInstances": topology.Worker,
	} {
		group := topology.AutoScalingGroup{Name: "group", Role: role, TargetGroups: []topology.Ref{target.Ref()}, Ownership: topology.Owned}
		in := Input{Want: want, Changes: []Change{{Ref: group.Ref(), Want: group, Have: group, Fields: []string{"instances"}}}}
		j, found := &judge{caller: "arn:aws:iam::123456789012:user/ada", denied: action}, Findings{}
		err := checkPermissions(t.Context(), answeredBy(j), in, &found)
		if err != nil || len(found.Problems) != 1 || !strings.Contains(found.Problems[0].Reason.String(), action) {
			t.Errorf("without %s: %v, %v", action, found.Problems, err)
		}
	}
}
