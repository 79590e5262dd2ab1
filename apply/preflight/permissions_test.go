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
	"github.com/quorate/quorate/sim/awssim"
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
			result.ResourceSpecificResults = []iamtypes.ResourceSpecificResult{{MissingContextValues: []string{"aws:SourceIp"}}}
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
	firewall := topology.SecurityGroup{Name: "nodes", Ownership: topology.Owned}
	out := topology.SecurityGroupRule{Group: firewall.Ref(), Direction: topology.Egress, Ownership: topology.Owned}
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
			if err := checkPermissions(t.Context(), answeredBy(&c.judge), Input{Region: "us-east-1", Changes: c.changes, Want: topologyOf(t, firewall)}, &found); err != nil {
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
	key := topology.KeyPair{Name: "key", Ownership: topology.Owned}
	iam := &judge{caller: "arn:aws:iam::123456789012:user/ann", denied: "ec2:CreateVpc ec2:AssociateDhcpOptions", unsaid: "ec2:ImportKeyPair"}
	var found Findings
	err := checkPermissions(t.Context(), answeredBy(iam), Input{Region: "us-east-1", ReadOnly: true, Changes: []Change{{Ref: vpc.Ref(), Want: vpc}, {Ref: key.Ref(), Want: key}}}, &found)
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
		"autoscaling:DetachInstances": topology.Worker, "autoscaling:AttachInstances": topology.Worker, "ec2:TerminateInstances": topology.Worker,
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

func topologyOf(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	made, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// everything creates, changes and removes a resource of every kind that has a row. The policy is that of its cluster.
func everything(t *testing.T) (Input, []permissions.Document) {
	t.Helper()
	const name, own = "ha.example.com", topology.Owned
	tags := topology.BaseTags(name, "any")
	vpc := topology.VPC{Name: name, Tags: tags, Ownership: own}
	firewall := topology.SecurityGroup{Name: "nodes", Tags: tags, Ownership: own}
	foreign := topology.SecurityGroup{Name: "a-peer", Tags: topology.BaseTags("other", "any"), Ownership: topology.Shared}
	role := topology.IAMRole{Name: "nodes." + name, Tags: tags, Ownership: own}
	profile := topology.InstanceProfile{Name: role.Name, Role: role.Ref(), Tags: tags, Ownership: own}
	template := topology.LaunchTemplate{Name: "nodes", InstanceProfile: profile.Ref(), Tags: tags, Ownership: own}
	target := topology.TargetGroup{Name: "api", Tags: tags, Ownership: own}
	balancer := topology.LoadBalancer{Name: "api", AWSName: "api-ha", Tags: tags, Ownership: own}
	classic := topology.ClassicELB{Name: "api", AWSName: "api-ha", Tags: tags, Ownership: own}
	nodes := topology.AutoScalingGroup{Name: "nodes", LaunchTemplate: template.Ref(), Tags: tags, Ownership: own}
	all := []topology.Resource{
		vpc, firewall, role, profile, template, target, balancer, nodes,
		topology.AutoScalingGroup{Name: "master", Role: topology.ControlPlane, TargetGroups: []topology.Ref{target.Ref()}, ClassicLoadBalancers: []topology.Ref{classic.Ref()}, Tags: tags, Ownership: own},
		topology.DHCPOptions{Tags: tags, Ownership: own}, topology.InternetGateway{Tags: tags, Ownership: own}, topology.EgressOnlyGateway{Tags: tags, Ownership: own},
		topology.Subnet{Tags: tags, Ownership: own}, topology.ElasticIP{Tags: tags, Ownership: own}, topology.NATGateway{Tags: tags, Ownership: own},
		topology.RouteTable{Tags: tags, Ownership: own}, topology.KeyPair{Tags: tags, Ownership: own}, topology.Volume{EtcdCluster: "main", KMSKey: "k", Tags: tags, Ownership: own},
		topology.SecurityGroupRule{Group: firewall.Ref(), Peer: foreign.Ref(), Direction: topology.Ingress, Ownership: own},
		topology.SecurityGroupRule{Group: firewall.Ref(), Direction: topology.Egress, Ownership: own},
		topology.VPCCIDR{VPC: vpc.Ref(), Ownership: own}, topology.OIDCProvider{Issuer: "https://public/" + name, Ownership: own},
		topology.Queue{Name: topology.TerminationQueueName(name), Ownership: own}, topology.EventRule{Name: topology.EventRuleName(name, "a"), Ownership: own},
		topology.Alarm{Name: topology.AlarmPrefix(name) + "a", Ownership: own}, classic,
		topology.Listener{LoadBalancer: balancer.Ref(), Ownership: own}, topology.DNSRecord{Name: "API." + name, Ownership: own}, topology.ZoneAssociation{Ownership: own},
		topology.LifecycleHook{Group: nodes.Ref(), Ownership: own}, topology.ScalingPolicy{Group: nodes.Ref(), Ownership: own}, topology.ScheduledAction{Group: nodes.Ref(), Ownership: own},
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

func TestThePrintedPolicyAllowsAllThatIsAskedBeyondDoubt(t *testing.T) {
	in, policy := everything(t)
	var text strings.Builder
	sim := awssim.New(awssim.Config{Region: in.Region, Seed: 1})
	t.Cleanup(sim.Close)
	url, stop, err := sim.Listen("127.0.0.1:0")
	if err = errors.Join(err, permissions.Write(&text, policy...)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	// The policy gives any zone; somebody may narrow that.
	if err := sim.Enforce([]byte(strings.ReplaceAll(text.String(), "hostedzone/*", "hostedzone/Z1"))); err != nil {
		t.Fatal(err)
	}
	api, tasks := connect(t, url).IAM, buildSimulations(in)
	for kind := range permits {
		if tasks[kind] == nil {
			t.Errorf("nothing is asked about a %s", kind)
		}
	}
	for kind, task := range tasks {
		if denied, err := task.simulate(t.Context(), api, in, "arn:aws:iam::123456789012:user/ann"); err != nil || task.hasDenial {
			t.Errorf("%s: of %v on %s not all are allowed; denied are %v (%v)", kind, task.actions, task.arnSuffix, denied, err)
		}
	}
}

// unaskedActions are the actions of applying about which IAM is not asked beforehand, by the reason.
var unaskedActions = map[string]string{
	"a dry run tells it": "ec2:RunInstances",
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

func TestEveryActionOfApplyingIsAskedBeforehandOrHasAReason(t *testing.T) {
	in, policy := everything(t)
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
	var asked []string
	for _, task := range buildSimulations(in) {
		asked = slices.AppendSeq(asked, maps.Keys(task.actions))
	}
	changing := slices.DeleteFunc(actionsOf(policy[len(planning):]), func(action string) bool { return slices.Contains(actionsOf(planning), action) })
	excused := strings.Fields(strings.Join(slices.Collect(maps.Values(unaskedActions)), " "))
	for _, action := range append(changing, excused...) {
		if a, e := slices.Contains(asked, action), slices.Contains(excused, action); a == e || !slices.Contains(changing, action) {
			t.Errorf("%s: asked %t, excused %t; an action of the policy belongs either into permits or into unaskedActions", action, a, e)
		}
	}
}
