package preflight

import (
	"cmp"
	"context"
	"maps"
	"path"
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
	// through is the kind of what IAM is asked about, where that is something that the resource refers to.
	through topology.Kind
	// The actions are separated by white space; those of update go by how the paths of fields begin.
	create, remove string
	update         map[string]string
}

func on[T topology.Resource](name func(T) string) func(topology.Resource) string {
	return func(r topology.Resource) string { return name(r.(T)) }
}

// anyID ends the names of things to which AWS gives an id when it makes them.
const anyID = "0000000000000000"

func groupName(group topology.Resource) string {
	return "autoscaling:autoScalingGroup:" + anyID + ":autoScalingGroupName/" + group.Ref().Name
}

func onGroup(put, remove string) permit {
	return permit{on: groupName, through: topology.KindAutoScalingGroup, create: put, remove: remove, update: map[string]string{"": put}}
}

func inZone(topology.Resource) string { return "route53:hostedzone/" }

func inEC2(what string) func(topology.Resource) string {
	return func(topology.Resource) string { return "ec2:" + what + "/" }
}

const changeRecords = "route53:ChangeResourceRecordSets"

// serviceRoles are those that AWS makes in the caller's name with the first resource of a kind in an account.
var serviceRoles = map[topology.Kind]string{
	topology.KindAutoScalingGroup: "autoscaling.amazonaws.com/" + scalingRole,
	topology.KindLoadBalancer:     "elasticloadbalancing.amazonaws.com/AWSServiceRoleForElasticLoadBalancing",
	topology.KindClassicELB:       "elasticloadbalancing.amazonaws.com/AWSServiceRoleForElasticLoadBalancing",
}

// permits has a row for every kind whose service goes by what a role may do. What a queue or a bucket allows by a policy of
// its own IAM does not tell of; into the bucket something is written before anything else.
var permits = map[topology.Kind]permit{
	topology.KindDHCPOptions: {on: inEC2("dhcp-options"), create: "ec2:CreateDhcpOptions", remove: "ec2:DeleteDhcpOptions"},
	topology.KindVPC: {
		on: inEC2("vpc"), create: "ec2:CreateVpc ec2:AssociateDhcpOptions ec2:ModifyVpcAttribute", remove: "ec2:DeleteVpc",
		update: map[string]string{"dhcpOptions": "ec2:AssociateDhcpOptions", "dns": "ec2:ModifyVpcAttribute"},
	},
	topology.KindInternetGateway: {
		on: inEC2("internet-gateway"), create: "ec2:CreateInternetGateway ec2:AttachInternetGateway", remove: "ec2:DetachInternetGateway ec2:DeleteInternetGateway",
		update: map[string]string{"vpc": "ec2:AttachInternetGateway"},
	},
	topology.KindEgressOnlyGateway: {
		on: inEC2("egress-only-internet-gateway"), create: "ec2:CreateEgressOnlyInternetGateway", remove: "ec2:DeleteEgressOnlyInternetGateway",
	},
	topology.KindVPCCIDR:    {on: inEC2("vpc"), through: topology.KindVPC, create: "ec2:AssociateVpcCidrBlock", remove: "ec2:DisassociateVpcCidrBlock"},
	topology.KindSubnet:     {on: inEC2("subnet"), create: "ec2:CreateSubnet ec2:ModifySubnetAttribute", remove: "ec2:DeleteSubnet"},
	topology.KindElasticIP:  {on: inEC2("elastic-ip"), create: "ec2:AllocateAddress", remove: "ec2:ReleaseAddress"},
	topology.KindNATGateway: {on: inEC2("natgateway"), create: "ec2:CreateNatGateway", remove: "ec2:DeleteNatGateway"},
	topology.KindRouteTable: {
		on: inEC2("route-table"), create: "ec2:CreateRouteTable ec2:CreateRoute ec2:AssociateRouteTable", remove: "ec2:DeleteRouteTable",
		update: map[string]string{"routes": "ec2:CreateRoute ec2:ReplaceRoute", "subnets": "ec2:AssociateRouteTable"},
	},
	topology.KindSecurityGroup:     {on: inEC2("security-group"), create: "ec2:CreateSecurityGroup", remove: "ec2:DeleteSecurityGroup"},
	topology.KindSecurityGroupRule: {on: inEC2("security-group"), through: topology.KindSecurityGroup, create: "ec2:AuthorizeSecurityGroupIngress", remove: "ec2:RevokeSecurityGroupIngress"},
	topology.KindKeyPair:           {on: inEC2("key-pair"), create: "ec2:ImportKeyPair", remove: "ec2:DeleteKeyPair"},
	topology.KindVolume: {on: inEC2("volume"), create: "ec2:CreateVolume", update: map[string]string{
		"type": "ec2:ModifyVolume", "sizeGiB": "ec2:ModifyVolume", "iops": "ec2:ModifyVolume", "throughput": "ec2:ModifyVolume",
	}},
	topology.KindLaunchTemplate: {
		on: inEC2("launch-template"), create: "ec2:CreateLaunchTemplate", remove: "ec2:DeleteLaunchTemplate",
		update: map[string]string{"": "ec2:CreateLaunchTemplateVersion ec2:ModifyLaunchTemplate"},
	},
	topology.KindIAMRole: {
		on: on(func(r topology.IAMRole) string { return "iam:role/" + r.Name }), create: "iam:CreateRole iam:TagRole iam:PutRolePolicy", remove: "iam:DeleteRolePolicy iam:DeleteRole",
		update: map[string]string{"inlinePolicies": "iam:PutRolePolicy", "managedPolicies": "iam:AttachRolePolicy", "trustPolicy": "iam:UpdateAssumeRolePolicy"},
	},
	topology.KindInstanceProfile: {
		on:     on(func(r topology.InstanceProfile) string { return "iam:instance-profile/" + r.Name }),
		create: "iam:CreateInstanceProfile iam:TagInstanceProfile iam:AddRoleToInstanceProfile", remove: "iam:RemoveRoleFromInstanceProfile iam:DeleteInstanceProfile",
	},
	topology.KindOIDCProvider: {
		on: on(func(r topology.OIDCProvider) string {
			return "iam:oidc-provider/" + strings.TrimPrefix(r.Issuer, "https://")
		}),
		create: "iam:CreateOpenIDConnectProvider iam:TagOpenIDConnectProvider", remove: "iam:DeleteOpenIDConnectProvider",
	},
	topology.KindQueue: {on: on(func(r topology.Queue) string { return "sqs:" + r.Name }), create: "sqs:CreateQueue sqs:TagQueue", remove: "sqs:DeleteQueue"},
	topology.KindEventRule: {
		on: on(func(r topology.EventRule) string { return "events:rule/" + r.Name }), create: "events:PutRule events:TagResource events:PutTargets", remove: "events:RemoveTargets events:DeleteRule",
	},
	topology.KindTargetGroup: {
		on:     on(func(r topology.TargetGroup) string { return "elasticloadbalancing:targetgroup/" + r.Name + "/" + anyID }),
		create: "elasticloadbalancing:CreateTargetGroup elasticloadbalancing:AddTags elasticloadbalancing:ModifyTargetGroupAttributes", remove: "elasticloadbalancing:DeleteTargetGroup",
	},
	topology.KindLoadBalancer: {
		on: on(func(r topology.LoadBalancer) string {
			return "elasticloadbalancing:loadbalancer/net/" + r.AWSName + "/" + anyID
		}),
		create: "elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:ModifyLoadBalancerAttributes", remove: "elasticloadbalancing:DeleteLoadBalancer",
	},
	topology.KindListener: { // a new one is asked for on its load balancer: see along
		on: on(func(r topology.LoadBalancer) string {
			return "elasticloadbalancing:listener/net/" + r.AWSName + "/" + anyID + "/" + anyID
		}),
		through: topology.KindLoadBalancer, remove: "elasticloadbalancing:DeleteListener", update: map[string]string{"": "elasticloadbalancing:ModifyListener"},
	},
	topology.KindClassicELB: {
		on: on(func(r topology.ClassicELB) string { return "elasticloadbalancing:loadbalancer/" + r.AWSName }), remove: "elasticloadbalancing:DeleteLoadBalancer",
		create: "elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:ConfigureHealthCheck elasticloadbalancing:ModifyLoadBalancerAttributes",
	},
	topology.KindDNSRecord:       {on: inZone, create: changeRecords, remove: changeRecords, update: map[string]string{"": changeRecords}},
	topology.KindZoneAssociation: {on: inZone, create: "route53:AssociateVPCWithHostedZone", remove: "route53:DisassociateVPCFromHostedZone"},
	topology.KindLifecycleHook:   onGroup("autoscaling:PutLifecycleHook", "autoscaling:DeleteLifecycleHook"),
	topology.KindScalingPolicy:   onGroup("autoscaling:PutScalingPolicy", "autoscaling:DeletePolicy"),
	topology.KindScheduledAction: onGroup("autoscaling:PutScheduledUpdateGroupAction", "autoscaling:DeleteScheduledAction"),
	topology.KindAlarm:           {on: on(func(r topology.Alarm) string { return "cloudwatch:alarm:" + r.Name }), create: "cloudwatch:PutMetricAlarm cloudwatch:TagResource", remove: "cloudwatch:DeleteAlarms"},
	topology.KindAutoScalingGroup: {
		on: groupName, create: "autoscaling:CreateAutoScalingGroup autoscaling:EnableMetricsCollection", remove: "autoscaling:DeleteAutoScalingGroup",
		update: map[string]string{
			"": "autoscaling:UpdateAutoScalingGroup", "instances": "autoscaling:TerminateInstanceInAutoScalingGroup", "surplus": "autoscaling:TerminateInstanceInAutoScalingGroup",
			"template": "autoscaling:CreateOrUpdateTags autoscaling:DeleteTags", "suspendedProcesses": "autoscaling:SuspendProcesses autoscaling:ResumeProcesses",
		},
	},
}

// actions are those that a change needs.
func (p permit) actions(c Change) []string {
	if rule, is := c.either().(topology.SecurityGroupRule); is && rule.Direction == topology.Egress {
		p.create = "ec2:AuthorizeSecurityGroupEgress"
		p.remove = "ec2:RevokeSecurityGroupEgress"
	}
	var list []string
	if c.has("tags[") && strings.HasPrefix(p.create, "ec2:") && p.through == "" {
		list = append(list, "ec2:CreateTags")
	}
	switch {
	case c.creates() && topology.Owner(c.Want) == topology.Owned:
		return append(list, strings.Fields(p.create)...)
	case c.removes():
		return strings.Fields(p.remove)
	case c.creates():
		return nil
	}
	for field, actions := range p.update {
		if c.has(field) {
			list = append(list, strings.Fields(actions)...)
		}
	}
	return list
}

// task is what the first change of a kind needs, which stands for the others.
type task struct {
	ref     topology.Ref      // of the change
	about   topology.Resource // whose id and tags count
	on      string            // see permit
	actions map[string]int    // how many changes need each
	doubted bool              // IAM has not allowed them all
	// byOrganizations and byContext are the actions that IAM has not allowed, and that may succeed all the same.
	byOrganizations, byContext []string
}

// tasks are by kind. What is no kind of the topology has a word of its own; instances have the tags of their group.
type tasks map[topology.Kind]*task

func (t tasks) add(kind topology.Kind, c Change, about topology.Resource, on string, actions ...string) {
	for _, action := range actions {
		if t[kind] == nil {
			t[kind] = &task{ref: c.Ref, about: about, on: on, actions: map[string]int{}}
		}
		t[kind].actions[action]++
	}
}

func (t tasks) need(in Input, c Change, actions ...string) {
	p := permits[c.Ref.Kind]
	r := c.either()
	if rule, is := r.(topology.SecurityGroupRule); is {
		r = topology.SecurityGroupRule{Group: rule.Group} // its peer may be of others
	}
	if about := in.reached(r, cmp.Or(p.through, c.Ref.Kind)); about != nil && len(actions) > 0 {
		t.add(c.Ref.Kind, c, about, p.on(about), actions...)
	}
}

// reached is the first resource of a kind to which references lead from r, which counts too; nil if there is none.
func (in Input) reached(r topology.Resource, kind topology.Kind) (found topology.Resource) {
	if r == nil || r.Ref().Kind == kind {
		return r
	}
	for _, ref := range topology.Needs(r) {
		want, _ := in.Want.Get(ref)
		have, _ := in.Have.Topology.Get(ref)
		found = cmp.Or(found, in.reached(cmp.Or(want, have), kind))
	}
	return found
}

func tasksOf(in Input) tasks {
	t := tasks{}
	for _, c := range in.Changes {
		t.need(in, c, permits[c.Ref.Kind].actions(c)...)
		t.along(in, c)
		if group, is := c.Want.(topology.AutoScalingGroup); is && c.has("instances") {
			t.roll(in, c, group)
		}
	}
	return t
}

// along adds what a change needs on other resources than that of its row.
func (t tasks) along(in Input, c Change) {
	kind := c.Ref.Kind
	if kind == topology.KindInstanceProfile && c.has("role") || kind == topology.KindAutoScalingGroup && c.has("template") {
		if role := in.reached(c.Want, topology.KindIAMRole); role != nil && topology.Owner(role) == topology.Owned { // others may have a path
			t.add("passed role", c, role, permits[topology.KindIAMRole].on(role), "iam:PassRole")
		}
	}
	if role := serviceRoles[kind]; role != "" && c.creates() {
		t.add(topology.Kind(role), c, c.Want, "iam:role/aws-service-role/"+role, "iam:CreateServiceLinkedRole")
	}
	if balancer := in.reached(c.Want, topology.KindLoadBalancer); kind == topology.KindListener && c.creates() && balancer != nil {
		t.add("new listener", c, balancer, permits[topology.KindLoadBalancer].on(balancer), "elasticloadbalancing:CreateListener")
	}
}

// roll adds what the replacement of instances needs on its way.
func (t tasks) roll(in Input, c Change, group topology.AutoScalingGroup) {
	if group.Role != topology.ControlPlane {
		t.need(in, c, "autoscaling:DetachInstances", "autoscaling:AttachInstances") // a rollback attaches them again
		t.add("instance", c, group, "ec2:instance/i-"+anyID, "ec2:CreateTags", "ec2:TerminateInstances")
		return
	}
	t.add("instance", c, group, "ec2:instance/i-"+anyID, "ec2:CreateTags", "ec2:DeleteTags")
	if volumes := topology.EtcdVolumes(in.Want); len(volumes) > 0 {
		t.need(in, Change{Ref: volumes[0].Ref(), Want: volumes[0]}, "ec2:CreateSnapshot")
	}
	if classic := in.reached(group, topology.KindClassicELB); classic != nil && topology.Owner(classic) == topology.Owned {
		t.need(in, Change{Ref: classic.Ref(), Want: classic}, "elasticloadbalancing:DeregisterInstancesFromLoadBalancer", "elasticloadbalancing:RegisterInstancesWithLoadBalancer")
	}
	for _, ref := range group.TargetGroups {
		if target, found := in.Want.Get(ref); found && topology.Owner(target) == topology.Owned {
			t.need(in, Change{Ref: ref, Want: target}, "elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:RegisterTargets")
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
	maps.DeleteFunc(tasks, func(_ topology.Kind, t *task) bool {
		if t.actions["iam:CreateServiceLinkedRole"] == 0 {
			return false
		}
		_, err := c.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String(path.Base(t.on))})
		return !awsapi.NotFound(err) // only a role that is known to be absent has to be made
	})
	kinds := slices.Sorted(maps.Keys(tasks))
	denied, err := awsapi.Each(ctx, kinds, func(ctx context.Context, kind topology.Kind) ([]string, error) {
		return tasks[kind].ask(ctx, c.IAM, in, who)
	})
	if err != nil {
		return err
	}
	if in.ReadOnly && len(slices.Concat(denied...)) > 0 && !slices.ContainsFunc(kinds, func(kind topology.Kind) bool { return !tasks[kind].doubted }) {
		f.warn("this role may change nothing, and what the role that applies the plan may do was not checked; quorate iam-policy --apply prints what it needs")
		return nil
	}
	tasks.warnOfUncertain(f)
	for i, kind := range kinds {
		for _, action := range denied[i] {
			n := tasks[kind].actions[action]
			f.problem(tasks[kind].ref, condition.Of(condition.PermissionMissing, "action", action, "changes", printable.Count(n, "change needs", "changes need"), "how", awsapi.Remedy(action)))
		}
	}
	return nil
}

// warnOfUncertain names the actions for which IAM's simulator has no reliable answer. It denies whatever a service control
// policy with a condition covers, and it does not know the context of a real request.
func (t tasks) warnOfUncertain(f *Findings) {
	var byOrganizations, byContext []string
	for _, task := range t {
		byOrganizations = append(byOrganizations, task.byOrganizations...)
		byContext = append(byContext, task.byContext...)
	}
	some := func(actions []string) string {
		slices.Sort(actions)
		return printable.Some(slices.Compact(actions), 3, ", ")
	}
	if len(byOrganizations) > 0 {
		f.warn("IAM's simulator says that a service control policy denies %s; it cannot evaluate the conditions of such policies, so the calls may succeed", some(byOrganizations))
	}
	if len(byContext) > 0 {
		f.warn("whether IAM allows %s depends on condition keys that are only known when the calls are made", some(byContext))
	}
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

// ask returns the actions that IAM is certain to deny. Those that Organizations denies, or that depend on something like
// the address of the caller, are noted in the task.
func (t *task) ask(ctx context.Context, api *iam.Client, in Input, who string) ([]string, error) {
	part := strings.SplitN(who, ":", 6) // arn:PARTITION:iam::ACCOUNT:NAME
	service, name, _ := strings.Cut(t.on, ":")
	id := in.Have.Bindings[t.about.Ref()]
	region := in.Region
	account := part[4]
	switch service {
	case "iam":
		region = ""
	case "route53":
		id = in.Have.Bindings[topology.HostedZoneRef(in.Cluster)]
		region = ""
		account = ""
	}
	if strings.HasSuffix(name, "/") {
		name += cmp.Or(id, anyID)
	}
	out, err := api.SimulatePrincipalPolicy(ctx, &iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: &who, ActionNames: slices.Sorted(maps.Keys(t.actions)),
		ResourceArns:   []string{strings.Join([]string{part[0], part[1], service, region, account, name}, ":")},
		ContextEntries: t.circumstances(who, service, in.Region),
	})
	if err != nil {
		return nil, err
	}
	var denied []string
	for _, result := range out.EvaluationResults {
		unknown := len(result.MissingContextValues) > 0 || // where a resource is named, IAM tells it with that
			slices.ContainsFunc(result.ResourceSpecificResults, func(r iamtypes.ResourceSpecificResult) bool { return len(r.MissingContextValues) > 0 })
		allowed := result.EvalDecision == iamtypes.PolicyEvaluationDecisionTypeAllowed
		t.doubted = t.doubted || !allowed
		switch action, organizations := aws.ToString(result.EvalActionName), result.OrganizationsDecisionDetail; {
		case allowed:
		case organizations != nil && !organizations.AllowedByOrganizations:
			t.byOrganizations = append(t.byOrganizations, action)
		case unknown:
			t.byContext = append(t.byContext, action)
		default:
			denied = append(denied, action)
		}
	}
	return denied, nil
}

// circumstances are what conditions of policies ask for: who it is, the region, the tags that a thing has or gets, the name
// of a record, and the service that a role is for.
func (t *task) circumstances(who, service, region string) []iamtypes.ContextEntry {
	tags := topology.Labels(t.about)
	entry := func(key string, kind iamtypes.ContextKeyTypeEnum, values ...string) iamtypes.ContextEntry {
		return iamtypes.ContextEntry{ContextKeyName: &key, ContextKeyType: kind, ContextKeyValues: values}
	}
	list := []iamtypes.ContextEntry{entry("aws:PrincipalArn", iamtypes.ContextKeyTypeEnumString, who), entry("aws:RequestedRegion", iamtypes.ContextKeyTypeEnumString, region)}
	switch record, is := t.about.(topology.DNSRecord); {
	case is:
		list = append(list, entry(changeRecords+"NormalizedRecordNames", iamtypes.ContextKeyTypeEnumStringList, strings.ToLower(record.Name)))
	case t.actions["iam:PassRole"] > 0:
		list = append(list, entry("iam:PassedToService", iamtypes.ContextKeyTypeEnumString, "ec2.amazonaws.com"))
	case t.actions["iam:CreateServiceLinkedRole"] > 0:
		return append(list, entry("iam:AWSServiceName", iamtypes.ContextKeyTypeEnumString, path.Base(path.Dir(t.on))))
	}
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
