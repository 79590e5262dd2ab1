package preflight

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A permit is what a role must be allowed for the changes of a kind.
type permit struct {
	// on names the resource as policies do: SERVICE:NAME. Where the name ends in a slash, the id comes behind it.
	on func(topology.Resource) string
	// The actions are separated by white space; those of update go by how the paths of fields begin.
	create, remove string
	update         map[string]string
}

func on[T topology.Resource](name func(T) string) func(topology.Resource) string {
	return func(r topology.Resource) string { return name(r.(T)) }
}

// anyID ends the names of things to which AWS gives an id when it makes them.
const anyID = "0000000000000000"

func groupName(group string) string {
	return "autoscaling:autoScalingGroup:" + anyID + ":autoScalingGroupName/" + group
}

func inEC2(what string) func(topology.Resource) string {
	return func(topology.Resource) string { return "ec2:" + what + "/" }
}

// permits has a row for every kind whose service goes by what a role may do. What a queue or a bucket allows by a policy of
// its own IAM does not tell of; into the bucket something is written before anything else.
var permits = map[topology.Kind]permit{
	topology.KindDHCPOptions: {on: inEC2("dhcp-options"), create: "ec2:CreateDhcpOptions", remove: "ec2:DeleteDhcpOptions"},
	topology.KindVPC: {
		on: inEC2("vpc"), create: "ec2:CreateVpc ec2:AssociateDhcpOptions", remove: "ec2:DeleteVpc",
		update: map[string]string{"dhcpOptions": "ec2:AssociateDhcpOptions", "dns": "ec2:ModifyVpcAttribute"},
	},
	topology.KindInternetGateway: {
		on: inEC2("internet-gateway"), create: "ec2:CreateInternetGateway ec2:AttachInternetGateway", remove: "ec2:DetachInternetGateway ec2:DeleteInternetGateway",
		update: map[string]string{"vpc": "ec2:AttachInternetGateway"},
	},
	topology.KindEgressOnlyGateway: {
		on: inEC2("egress-only-internet-gateway"), create: "ec2:CreateEgressOnlyInternetGateway", remove: "ec2:DeleteEgressOnlyInternetGateway",
	},
	topology.KindSubnet:     {on: inEC2("subnet"), create: "ec2:CreateSubnet", remove: "ec2:DeleteSubnet"},
	topology.KindElasticIP:  {on: inEC2("elastic-ip"), create: "ec2:AllocateAddress", remove: "ec2:ReleaseAddress"},
	topology.KindNATGateway: {on: inEC2("natgateway"), create: "ec2:CreateNatGateway", remove: "ec2:DeleteNatGateway"},
	topology.KindRouteTable: {
		on: inEC2("route-table"), create: "ec2:CreateRouteTable ec2:CreateRoute ec2:AssociateRouteTable", remove: "ec2:DeleteRouteTable",
		update: map[string]string{"routes": "ec2:CreateRoute ec2:ReplaceRoute", "subnets": "ec2:AssociateRouteTable"},
	},
	topology.KindSecurityGroup:     {on: inEC2("security-group"), create: "ec2:CreateSecurityGroup", remove: "ec2:DeleteSecurityGroup"},
	topology.KindSecurityGroupRule: {on: inEC2("security-group-rule"), create: "ec2:AuthorizeSecurityGroupIngress", remove: "ec2:RevokeSecurityGroupIngress"},
	topology.KindKeyPair:           {on: inEC2("key-pair"), create: "ec2:ImportKeyPair", remove: "ec2:DeleteKeyPair"},
	topology.KindVolume: {on: inEC2("volume"), create: "ec2:CreateVolume", update: map[string]string{
		"type": "ec2:ModifyVolume", "sizeGiB": "ec2:ModifyVolume", "iops": "ec2:ModifyVolume", "throughput": "ec2:ModifyVolume",
	}},
	topology.KindLaunchTemplate: {
		on: inEC2("launch-template"), create: "ec2:CreateLaunchTemplate", remove: "ec2:DeleteLaunchTemplate",
		update: map[string]string{"": "ec2:CreateLaunchTemplateVersion ec2:ModifyLaunchTemplate"},
	},
	topology.KindIAMRole: {
		on: on(func(r topology.IAMRole) string { return "iam:role/" + r.Name }), create: "iam:CreateRole iam:TagRole iam:PutRolePolicy", remove: "iam:DeleteRole",
		update: map[string]string{"inlinePolicies": "iam:PutRolePolicy", "managedPolicies": "iam:AttachRolePolicy", "trustPolicy": "iam:UpdateAssumeRolePolicy"},
	},
	topology.KindInstanceProfile: {
		on:     on(func(r topology.InstanceProfile) string { return "iam:instance-profile/" + r.Name }),
		create: "iam:CreateInstanceProfile iam:AddRoleToInstanceProfile", remove: "iam:DeleteInstanceProfile",
	},
	topology.KindOIDCProvider: {
		on: on(func(r topology.OIDCProvider) string {
			return "iam:oidc-provider/" + strings.TrimPrefix(r.Issuer, "https://")
		}),
		create: "iam:CreateOpenIDConnectProvider", remove: "iam:DeleteOpenIDConnectProvider",
	},
	topology.KindQueue: {on: on(func(r topology.Queue) string { return "sqs:" + r.Name }), create: "sqs:CreateQueue", remove: "sqs:DeleteQueue"},
	topology.KindEventRule: {
		on: on(func(r topology.EventRule) string { return "events:rule/" + r.Name }), create: "events:PutRule events:PutTargets", remove: "events:DeleteRule",
	},
	topology.KindTargetGroup: {
		on:     on(func(r topology.TargetGroup) string { return "elasticloadbalancing:targetgroup/" + r.Name + "/" + anyID }),
		create: "elasticloadbalancing:CreateTargetGroup", remove: "elasticloadbalancing:DeleteTargetGroup",
	},
	topology.KindLoadBalancer: {
		on: on(func(r topology.LoadBalancer) string {
			return "elasticloadbalancing:loadbalancer/net/" + r.AWSName + "/" + anyID
		}),
		create: "elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:CreateListener", remove: "elasticloadbalancing:DeleteLoadBalancer",
	},
	topology.KindAlarm: {on: on(func(r topology.Alarm) string { return "cloudwatch:alarm:" + r.Name }), create: "cloudwatch:PutMetricAlarm", remove: "cloudwatch:DeleteAlarms"},
	topology.KindAutoScalingGroup: {
		on: on(func(r topology.AutoScalingGroup) string { return groupName(r.Name) }), create: "autoscaling:CreateAutoScalingGroup", remove: "autoscaling:DeleteAutoScalingGroup",
		update: map[string]string{
			"": "autoscaling:UpdateAutoScalingGroup", "instances": "autoscaling:TerminateInstanceInAutoScalingGroup", "surplus": "autoscaling:TerminateInstanceInAutoScalingGroup",
			"template": "autoscaling:CreateOrUpdateTags autoscaling:DeleteTags", "suspendedProcesses": "autoscaling:SuspendProcesses autoscaling:ResumeProcesses",
		},
	},
}

// actions are those that a change needs.
func (p permit) actions(c Change) []string {
	if rule, is := c.either().(topology.SecurityGroupRule); is && rule.Direction == topology.Egress {
		p.create, p.remove = "ec2:AuthorizeSecurityGroupEgress", "ec2:RevokeSecurityGroupEgress"
	}
	switch {
	case c.creates() && topology.Owner(c.Want) == topology.Owned:
		return strings.Fields(p.create)
	case c.removes():
		return strings.Fields(p.remove)
	case c.creates():
		return nil
	}
	var list []string
	for path, actions := range p.update {
		if c.has(path) {
			list = append(list, strings.Fields(actions)...)
		}
	}
	if c.has("tags[") && strings.HasPrefix(p.create, "ec2:") {
		list = append(list, "ec2:CreateTags")
	}
	return list
}

// task is what the first change of a kind needs, which stands for the others.
type task struct {
	change  Change
	on      string         // see permit
	actions map[string]int // how many changes need each
}

// tasks are by kind. Instances are no kind of the topology; they have the tags of their group.
type tasks map[topology.Kind]*task

func (t tasks) add(kind topology.Kind, c Change, on string, actions ...string) {
	for _, action := range actions {
		if t[kind] == nil {
			t[kind] = &task{c, on, map[string]int{}}
		}
		t[kind].actions[action]++
	}
}

func (t tasks) need(c Change, actions ...string) {
	if len(actions) > 0 {
		t.add(c.Ref.Kind, c, permits[c.Ref.Kind].on(c.either()), actions...)
	}
}

func tasksOf(in Input) tasks {
	t := tasks{}
	for _, c := range in.Changes {
		t.need(c, permits[c.Ref.Kind].actions(c)...)
		if group, is := c.Want.(topology.AutoScalingGroup); is && c.has("instances") {
			t.roll(c, group, in.Want)
		}
	}
	return t
}

// roll adds what the replacement of instances needs on its way.
func (t tasks) roll(c Change, group topology.AutoScalingGroup, want topology.Topology) {
	if group.Role != topology.ControlPlane {
		t.need(c, "autoscaling:DetachInstances")
		t.add("instance", c, "ec2:instance/i-"+anyID, "ec2:CreateTags", "ec2:TerminateInstances")
		return
	}
	t.add("instance", c, "ec2:instance/i-"+anyID, "ec2:CreateTags", "ec2:DeleteTags")
	if volumes := topology.EtcdVolumes(want); len(volumes) > 0 {
		t.need(Change{Ref: volumes[0].Ref(), Want: volumes[0]}, "ec2:CreateSnapshot")
	}
	for _, ref := range group.TargetGroups {
		if target, found := want.Get(ref); found && topology.Owner(target) == topology.Owned {
			t.need(Change{Ref: ref, Want: target}, "elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:RegisterTargets")
			return
		}
	}
}

// checkPermissions asks IAM once for every kind.
func checkPermissions(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	tasks := tasksOf(in)
	if len(tasks) == 0 {
		return nil
	}
	who, err := principal(ctx, c)
	if err != nil || who == "" {
		return err
	}
	kinds := slices.Sorted(maps.Keys(tasks))
	denied, err := awsapi.Each(ctx, kinds, func(ctx context.Context, kind topology.Kind) ([]string, error) {
		return tasks[kind].ask(ctx, c.IAM, in, who)
	})
	if err != nil {
		return err
	}
	if in.ReadOnly && !slices.ContainsFunc(denied, func(actions []string) bool { return len(actions) == 0 }) {
		f.warn("this role may change nothing, and what the role that applies the plan may do was not checked; quorate iam-policy --apply prints what it needs")
		return nil
	}
	for i, kind := range kinds {
		for _, action := range denied[i] {
			n := tasks[kind].actions[action]
			f.problem(tasks[kind].change.Ref, condition.Of(condition.PermissionMissing, "action", action, "changes", printable.Count(n, "change needs", "changes need"), "how", awsapi.Remedy(action)))
		}
	}
	return nil
}

// principal is whose policies count: of an assumed role, the role. It is empty for who has none, as the root user.
func principal(ctx context.Context, c awsapi.Clients) (string, error) {
	out, err := c.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return "", err
	}
	who := aws.ToString(out.Arn)
	_, session, assumed := strings.Cut(who, ":assumed-role/")
	if assumed {
		name, _, _ := strings.Cut(session, "/")
		role, err := c.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: &name}) // it may have a path, which the session does not tell
		if err != nil {
			return "", err
		}
		return aws.ToString(role.Role.Arn), nil
	}
	if !strings.Contains(who, ":user/") {
		return "", nil
	}
	return who, nil
}

// ask tells the actions that IAM would deny. One that depends on something that cannot be known beforehand, as the address
// of the caller, is not among them.
func (t *task) ask(ctx context.Context, api *iam.Client, in Input, who string) ([]string, error) {
	r := t.change.either()
	part := strings.SplitN(who, ":", 6) // arn:PARTITION:iam::ACCOUNT:NAME
	service, name, _ := strings.Cut(t.on, ":")
	if strings.HasSuffix(name, "/") {
		name += cmp.Or(in.Have.Bindings[r.Ref()], anyID)
	}
	region := in.Region
	if service == "iam" {
		region = ""
	}
	out, err := api.SimulatePrincipalPolicy(ctx, &iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: &who, ActionNames: slices.Sorted(maps.Keys(t.actions)),
		ResourceArns:   []string{strings.Join([]string{part[0], part[1], service, region, part[4], name}, ":")},
		ContextEntries: circumstances(who, service, in.Region, topology.Labels(r)),
	})
	if err != nil {
		return nil, err
	}
	var denied []string
	for _, result := range out.EvaluationResults {
		if result.EvalDecision != iamtypes.PolicyEvaluationDecisionTypeAllowed && len(result.MissingContextValues) == 0 {
			denied = append(denied, aws.ToString(result.EvalActionName))
		}
	}
	return denied, nil
}

// circumstances are what conditions of policies ask for: who it is, the region, and the tags that a thing has or gets.
func circumstances(who, service, region string, tags topology.Tags) []iamtypes.ContextEntry {
	entry := func(key string, kind iamtypes.ContextKeyTypeEnum, values ...string) iamtypes.ContextEntry {
		return iamtypes.ContextEntry{ContextKeyName: &key, ContextKeyType: kind, ContextKeyValues: values}
	}
	list := []iamtypes.ContextEntry{entry("aws:PrincipalArn", iamtypes.ContextKeyTypeEnumString, who), entry("aws:RequestedRegion", iamtypes.ContextKeyTypeEnumString, region)}
	if len(tags) > 0 {
		list = append(list, entry("aws:TagKeys", iamtypes.ContextKeyTypeEnumStringList, slices.Sorted(maps.Keys(tags))...))
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		for _, prefix := range []string{"aws:RequestTag/", "aws:ResourceTag/", service + ":ResourceTag/"} {
			list = append(list, entry(prefix+key, iamtypes.ContextKeyTypeEnumString, tags[key]))
		}
	}
	return list
}
