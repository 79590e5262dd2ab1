package preflight

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// fakeIAM fakes STS and IAM's policy simulator. It denies the actions in denied. It also denies those in missingContext, and
// reports a missing context value for them.
type fakeIAM struct {
	caller                 string
	denied, missingContext string
}

func (f *fakeIAM) GetCallerIdentity(context.Context, *sts.GetCallerIdentityInput, ...func(*sts.Options)) (*sts.GetCallerIdentityOutput, error) {
	return &sts.GetCallerIdentityOutput{Arn: &f.caller}, nil
}

func (f *fakeIAM) GetRole(_ context.Context, in *iam.GetRoleInput, _ ...func(*iam.Options)) (*iam.GetRoleOutput, error) {
	return &iam.GetRoleOutput{Role: &iamtypes.Role{Arn: aws.String("arn:aws:iam::123456789012:role/team/" + *in.RoleName)}}, nil
}

func (f *fakeIAM) SimulatePrincipalPolicy(_ context.Context, in *iam.SimulatePrincipalPolicyInput, _ ...func(*iam.Options)) (*iam.SimulatePrincipalPolicyOutput, error) {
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
		if strings.Contains(f.denied+f.missingContext, action) && len(in.PolicyInputList) == 0 {
			result.EvalDecision = iamtypes.PolicyEvaluationDecisionTypeImplicitDeny
		}
		if strings.Contains(f.missingContext, action) {
			result.ResourceSpecificResults = []iamtypes.ResourceSpecificResult{{MissingContextValues: []string{"aws:SourceIp"}}}
		}
		out.EvaluationResults = append(out.EvaluationResults, result)
	}
	return out, nil
}

func TestMissingPermissionIsReported(t *testing.T) {
	role := topology.IAMRole{Name: "masters.ha.example.com", Ownership: topology.Owned}
	balancer := topology.LoadBalancer{Name: "api.ha.example.com", AWSName: "api-ha", Ownership: topology.Owned}
	group := topology.AutoScalingGroup{Name: "nodes.ha.example.com", Ownership: topology.Owned}
	create := []Change{{Ref: role.Ref(), Want: role}, {Ref: balancer.Ref(), Want: balancer}}
	table := topology.RouteTable{Name: "main", Ownership: topology.Owned}
	securityGroup := topology.SecurityGroup{Name: "nodes", Ownership: topology.Owned}
	egressRule := topology.SecurityGroupRule{Group: securityGroup.Ref(), Direction: topology.Egress, Ownership: topology.Owned}
	network := []Change{
		{Ref: table.Ref(), Want: table, Have: table, Fields: []string{"routes[0.0.0.0/0]"}}, {Ref: table.Ref(), Want: table, Have: table, Fields: []string{"tags[team]"}},
		{Ref: egressRule.Ref(), Have: egressRule},
	}
	roll := []Change{{Ref: group.Ref(), Want: group, Have: group, Fields: []string{"instances"}}}
	const user, session = "arn:aws:iam::123456789012:user/ann", "arn:aws:sts::123456789012:assumed-role/quorate/1"
	for name, c := range map[string]struct {
		iam     fakeIAM
		changes []Change
		want    []string
	}{
		"all is allowed": {fakeIAM{caller: user}, create, nil},
		"one is not": {fakeIAM{caller: session, denied: "iam:CreateRole"}, create, []string{
			"iam-role/masters.ha.example.com: IAM does not allow this role iam:CreateRole, and 1 change needs it; grant what quorate iam-policy --apply prints"}},
		"a roll would stop at its first instance": {fakeIAM{caller: session, denied: "autoscaling:TerminateInstanceInAutoScalingGroup"}, roll, []string{
			"autoscaling-group/nodes.ha.example.com: IAM does not allow this role autoscaling:TerminateInstanceInAutoScalingGroup, and 1 change needs it; grant what quorate iam-policy --apply prints"}},
		"a table of routes, a tag and a rule": {fakeIAM{caller: session, denied: "ec2:ReplaceRoute ec2:CreateTags ec2:RevokeSecurityGroupEgress"}, network, []string{
			"route-table/main: IAM does not allow this role ec2:CreateTags, and 1 change needs it; grant what quorate iam-policy --apply prints",
			"route-table/main: IAM does not allow this role ec2:ReplaceRoute, and 1 change needs it; grant what quorate iam-policy --apply prints",
			"security-group-rule/" + egressRule.Ref().Name + ": IAM does not allow this role ec2:RevokeSecurityGroupEgress, and 1 change needs it; grant what quorate iam-policy --apply prints"}},
		"the service-linked role exists": {fakeIAM{caller: user, denied: "iam:CreateServiceLinkedRole"}, create, nil},
		"nobody can tell":                {fakeIAM{caller: user, missingContext: "iam:CreateRole"}, create, nil},
		"the root user may do it all":    {fakeIAM{caller: "arn:aws:iam::123456789012:root", denied: "iam:CreateRole"}, create, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var found Findings
			if err := checkPermissions(t.Context(), fakeClients(&c.iam), Input{Region: "us-east-1", Changes: c.changes, Want: topologyOf(t, securityGroup)}, &found); err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(c.want, reasons(found)); d != "" {
				t.Error(d)
			}
		})
	}
}

func TestReadOnlyRoleGetsAWarningForMissingPermissions(t *testing.T) {
	vpc := topology.VPC{Name: "ha.example.com", Ownership: topology.Owned}
	key := topology.KeyPair{Name: "key", Ownership: topology.Owned}
	iam := &fakeIAM{caller: "arn:aws:iam::123456789012:user/ann", denied: "ec2:CreateVpc ec2:AssociateDhcpOptions", missingContext: "ec2:ImportKeyPair"}
	var found Findings
	err := checkPermissions(t.Context(), fakeClients(iam), Input{Region: "us-east-1", ReadOnly: true, Changes: []Change{{Ref: vpc.Ref(), Want: vpc}, {Ref: key.Ref(), Want: key}}}, &found)
	if err != nil || len(found.Problems) > 0 || len(found.Warnings) != 1 {
		t.Errorf("got error %v and findings %+v, want only one warning", err, found)
	}
}

func TestMissingRolloutPermissionIsReported(t *testing.T) {
	target := topology.TargetGroup{Name: "api", Ownership: topology.Owned}
	want, err := topology.New(target, topology.Volume{Name: "a", EtcdCluster: "main", Ownership: topology.Owned})
	if err != nil {
		t.Fatal(err)
	}
	for action, role := range map[string]topology.Role{
		"ec2:CreateSnapshot": topology.ControlPlane, "elasticloadbalancing:DeregisterTargets": topology.ControlPlane,
		"autoscaling:DetachInstances": topology.Worker, "autoscaling:SetInstanceProtection": topology.Worker,
		"ec2:TerminateInstances": topology.Worker,
	} {
		group := topology.AutoScalingGroup{Name: "group", Role: role, TargetGroups: []topology.Ref{target.Ref()}, Ownership: topology.Owned}
		in := Input{Want: want, Changes: []Change{{Ref: group.Ref(), Want: group, Have: group, Fields: []string{"instances"}}}}
		f, found := &fakeIAM{caller: "arn:aws:iam::123456789012:user/ada", denied: action}, Findings{}
		err := checkPermissions(t.Context(), fakeClients(f), in, &found)
		if err != nil || len(found.Problems) != 1 || !strings.Contains(found.Problems[0].Reason.String(), action) {
			t.Errorf("%s denied: problems = %v (error %v), want one that names the action", action, found.Problems, err)
		}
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

// inputWithEveryKind returns an input that creates, updates and deletes a resource of every kind in permits. It also returns the
// IAM policy for that cluster.
func inputWithEveryKind(t *testing.T) (Input, []permissions.Document) {
	t.Helper()
	const name, own = "ha.example.com", topology.Owned
	tags := topology.BaseTags(name, "any")
	vpc := topology.VPC{Name: name, Tags: tags, Ownership: own}
	securityGroup := topology.SecurityGroup{Name: "nodes", Tags: tags, Ownership: own}
	foreign := topology.SecurityGroup{Name: "a-peer", Tags: topology.BaseTags("other", "any"), Ownership: topology.Shared}
	role := topology.IAMRole{Name: "nodes." + name, Tags: tags, Ownership: own}
	profile := topology.InstanceProfile{Name: role.Name, Role: role.Ref(), Tags: tags, Ownership: own}
	template := topology.LaunchTemplate{Name: "nodes", InstanceProfile: profile.Ref(), Tags: tags, Ownership: own}
	target := topology.TargetGroup{Name: "api", Tags: tags, Ownership: own}
	balancer := topology.LoadBalancer{Name: "api", AWSName: "api-ha", Tags: tags, Ownership: own}
	classic := topology.ClassicELB{Name: "api", AWSName: "api-ha", Tags: tags, Ownership: own}
	nodes := topology.AutoScalingGroup{Name: "nodes", LaunchTemplate: template.Ref(), Tags: tags, Ownership: own}
	all := []topology.Resource{
		vpc, securityGroup, role, profile, template, target, balancer, nodes,
		topology.AutoScalingGroup{Name: "master", Role: topology.ControlPlane, TargetGroups: []topology.Ref{target.Ref()}, ClassicLoadBalancers: []topology.Ref{classic.Ref()}, Tags: tags, Ownership: own},
		topology.DHCPOptions{Tags: tags, Ownership: own}, topology.InternetGateway{Tags: tags, Ownership: own}, topology.EgressOnlyGateway{Tags: tags, Ownership: own},
		topology.Subnet{Tags: tags, Ownership: own}, topology.ElasticIP{Tags: tags, Ownership: own}, topology.NATGateway{Tags: tags, Ownership: own},
		topology.RouteTable{Tags: tags, Ownership: own}, topology.KeyPair{Tags: tags, Ownership: own}, topology.Volume{EtcdCluster: "main", KMSKey: "k", Tags: tags, Ownership: own},
		topology.SecurityGroupRule{Group: securityGroup.Ref(), Peer: foreign.Ref(), Direction: topology.Ingress, Ownership: own},
		topology.SecurityGroupRule{Group: securityGroup.Ref(), Direction: topology.Egress, Ownership: own},
		topology.VPCCIDR{VPC: vpc.Ref(), Ownership: own}, topology.OIDCProvider{Issuer: "https://public/" + name, Ownership: own},
		topology.Queue{Name: topology.TerminationQueueName(name), Ownership: own}, topology.EventRule{Name: topology.EventRuleName(name, "a"), Ownership: own},
		topology.Alarm{Name: topology.AlarmPrefix(name) + "a", Ownership: own}, classic,
		topology.Listener{LoadBalancer: balancer.Ref(), Ownership: own}, topology.DNSRecord{Name: "API." + name, Ownership: own}, topology.ZoneAssociation{Ownership: own},
		topology.LifecycleHook{Group: nodes.Ref(), Ownership: own}, topology.ScalingPolicy{Group: nodes.Ref(), Ownership: own},
	}
	in := Input{Cluster: name, Region: "us-east-1", Want: topologyOf(t, append(all, foreign)...)}
	in.Have.Bindings = topology.Bindings{topology.HostedZoneRef(name): "Z1"}
	for _, r := range all {
		fields := slices.Collect(maps.Keys(permits[r.Ref().Kind].update))
		in.Changes = append(in.Changes, Change{Ref: r.Ref(), Want: r}, Change{Ref: r.Ref(), Want: r, Have: r, Fields: fields}, Change{Ref: r.Ref(), Have: r})
	}
	policy, err := permissions.Apply(permissions.Scope{Account: "123456789012", Clusters: []permissions.Cluster{
		{Name: name, Region: in.Region, DiscoveryStore: "s3://public/" + name, Topology: in.Want},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return in, policy
}

func TestGeneratedPolicyAllowsEveryCheckedAction(t *testing.T) {
	in, policy := inputWithEveryKind(t)
	var text strings.Builder
	sim := awssim.New(awssim.Config{Region: in.Region, Seed: 1})
	t.Cleanup(sim.Close)
	url, stop, err := sim.Listen("127.0.0.1:0")
	if err = errors.Join(err, permissions.Write(&text, policy...)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	// The policy allows any hosted zone, but a user may restrict it to one.
	if err := sim.EnforceIAM([]byte(strings.ReplaceAll(text.String(), "hostedzone/*", "hostedzone/Z1"))); err != nil {
		t.Fatal(err)
	}
	api, tasks := connect(t, url).IAM, buildSimulations(in)
	for kind := range permits {
		if tasks[kind] == nil {
			t.Errorf("no permission is checked for kind %s", kind)
		}
	}
	for kind, task := range tasks {
		if err := task.simulate(t.Context(), api, in, "arn:aws:iam::123456789012:user/ann"); err != nil || task.hasDenial {
			t.Errorf("%s: want all of %v to be allowed on %s, but %v are denied (error %v)", kind, task.actions, task.arnSuffix, task.denied, err)
		}
	}
}

// With a denial, IAM's simulator also names the condition keys of unrelated statements, and the generated policy has many.
func TestAnActionThatTheGeneratedPolicyLacksIsCertainlyDenied(t *testing.T) {
	in, policy := inputWithEveryKind(t)
	var text strings.Builder
	if err := permissions.Write(&text, policy...); err != nil {
		t.Fatal(err)
	}
	region, clients := startRegion(t)

	for _, task := range buildSimulations(in) {
		for action := range task.actions {
			if err := region.EnforceIAM([]byte(strings.ReplaceAll(text.String(), `"`+action+`"`, `"ec2:Other"`))); err != nil {
				t.Fatal(err)
			}

			without := *task
			err := without.simulate(t.Context(), clients.IAM, in, "arn:aws:iam::123456789012:user/ann")
			if err != nil || !slices.Equal(without.denied, []string{action}) {
				t.Errorf("without %s on %s, %q are certainly denied (error %v)", action, task.arnSuffix, without.denied, err)
			}
		}
	}
}

// uncheckedActions lists the actions of the apply policy that the preflight does not check, keyed by the reason.
var uncheckedActions = map[string]string{
	"the policy of the bucket or the key may allow it, which IAM does not tell; the lease is written before anything else": `
		s3:DeleteObject s3:GetObjectAcl s3:PutObject s3:PutObjectAcl kms:CreateGrant kms:Decrypt kms:GenerateDataKeyWithoutPlaintext`,
	"it changes nothing": "cloudtrail:LookupEvents ec2:GetSecurityGroupsForVpc s3:GetBucketVersioning s3:GetLifecycleConfiguration",
	"only what is found on the way tells whether it is needed": `
		autoscaling:CompleteLifecycleAction ec2:DeleteSnapshot ec2:DeleteVolume ec2:DetachVolume ec2:DisassociateRouteTable ec2:ReplaceRouteTableAssociation`,
	"it depends on the values of a field, and a change tells only its path": `
		autoscaling:AttachLoadBalancerTargetGroups autoscaling:AttachLoadBalancers autoscaling:DetachLoadBalancerTargetGroups autoscaling:DetachLoadBalancers
		autoscaling:DeleteWarmPool autoscaling:PutWarmPool autoscaling:DisableMetricsCollection
		elasticloadbalancing:CreateLoadBalancerListeners elasticloadbalancing:DeleteLoadBalancerListeners elasticloadbalancing:SetLoadBalancerListenerSSLCertificate
		elasticloadbalancing:RemoveTags iam:UntagInstanceProfile iam:UntagOpenIDConnectProvider iam:UntagRole
		iam:AddClientIDToOpenIDConnectProvider iam:RemoveClientIDFromOpenIDConnectProvider
		iam:DeleteRolePermissionsBoundary iam:PutRolePermissionsBoundary iam:DetachRolePolicy`,
	"it changes one setting of something that is there, in one call: a refusal leaves that as it was": `
		ec2:AssociateSubnetCidrBlock elasticloadbalancing:ApplySecurityGroupsToLoadBalancer elasticloadbalancing:AttachLoadBalancerToSubnets
		elasticloadbalancing:ModifyTargetGroup elasticloadbalancing:SetIpAddressType elasticloadbalancing:SetSecurityGroups elasticloadbalancing:SetSubnets
		iam:UpdateOpenIDConnectProviderThumbprint sqs:SetQueueAttributes`,
}

func TestEveryApplyActionIsCheckedOrExempt(t *testing.T) {
	in, policy := inputWithEveryKind(t)
	planning, err := permissions.Plan(permissions.Scope{})
	if err != nil {
		t.Fatal(err)
	}
	actionsOf := func(documents []permissions.Document) (list []string) {
		for _, d := range documents {
			for _, s := range d.Statement {
				list = append(list, s.Action...)
			}
		}
		return list
	}
	var checked []string
	for _, task := range buildSimulations(in) {
		checked = slices.AppendSeq(checked, maps.Keys(task.actions))
	}
	applyActions := slices.DeleteFunc(actionsOf(policy[len(planning):]), func(action string) bool { return slices.Contains(actionsOf(planning), action) })
	exempt := strings.Fields(strings.Join(slices.Collect(maps.Values(uncheckedActions)), " "))
	for _, action := range append(applyActions, exempt...) {
		if a, e := slices.Contains(checked, action), slices.Contains(exempt, action); a == e || !slices.Contains(applyActions, action) {
			t.Errorf("%s: checked = %t, exempt = %t; each action of the policy must be in either permits or uncheckedActions", action, a, e)
		}
	}
}
