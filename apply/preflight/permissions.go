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

// A permit lists the IAM actions that changes to one resource kind require.
type permit struct {
	// arnSuffix returns the resource's ARN in the short form SERVICE:NAME. If NAME ends in a slash, the resource's ID is
	// appended later.
	arnSuffix func(topology.Resource) string
	// targetKind is set if the actions are authorized on a referenced resource of that kind, such as the security group of a
	// rule.
	targetKind topology.Kind
	// The actions are space-separated lists. update is keyed by the prefix of the changed field's path; "" matches any field.
	create, remove string
	update         map[string]string
}

// arnSuffixFunc adapts a function for one resource type to the type of permit.arnSuffix.
func arnSuffixFunc[T topology.Resource](name func(T) string) func(topology.Resource) string {
	return func(r topology.Resource) string { return name(r.(T)) }
}

// placeholderID stands in for the part of an ARN that AWS generates when it creates the resource.
const placeholderID = "0000000000000000"

func groupARNSuffix(group topology.Resource) string {
	return "autoscaling:autoScalingGroup:" + placeholderID + ":autoScalingGroupName/" + group.Ref().Name
}

// groupChildPermit returns the permit for a kind that is authorized on its Auto Scaling group, and that one action both creates
// and updates.
func groupChildPermit(put, remove string) permit {
	return permit{
		arnSuffix:  groupARNSuffix,
		targetKind: topology.KindAutoScalingGroup,
		create:     put,
		remove:     remove,
		update:     map[string]string{"": put},
	}
}

func hostedZoneARNSuffix(topology.Resource) string { return "route53:hostedzone/" }

func ec2ARNSuffix(resourceType string) func(topology.Resource) string {
	return func(topology.Resource) string { return "ec2:" + resourceType + "/" }
}

const changeRecords = "route53:ChangeResourceRecordSets"

// serviceRoles are the service-linked roles that AWS creates, with the caller's permissions, along with the first resource of a
// kind in an account.
var serviceRoles = map[topology.Kind]string{
	topology.KindAutoScalingGroup: "autoscaling.amazonaws.com/" + autoScalingRole,
	topology.KindLoadBalancer:     "elasticloadbalancing.amazonaws.com/AWSServiceRoleForElasticLoadBalancing",
	topology.KindClassicELB:       "elasticloadbalancing.amazonaws.com/AWSServiceRoleForElasticLoadBalancing",
}

// permits has an entry for every kind whose access is governed by the caller's IAM policies. IAM's simulator does not see what
// the resource policy of a queue or bucket allows. The state store bucket needs no entry, because Quorate writes to it before
// anything else.
var permits = map[topology.Kind]permit{
	topology.KindDHCPOptions: {
		arnSuffix: ec2ARNSuffix("dhcp-options"),
		create:    "ec2:CreateDhcpOptions",
		remove:    "ec2:DeleteDhcpOptions",
	},
	topology.KindVPC: {
		arnSuffix: ec2ARNSuffix("vpc"),
		create:    "ec2:CreateVpc ec2:AssociateDhcpOptions ec2:ModifyVpcAttribute",
		remove:    "ec2:DeleteVpc",
		update:    map[string]string{"dhcpOptions": "ec2:AssociateDhcpOptions", "dns": "ec2:ModifyVpcAttribute"},
	},
	topology.KindInternetGateway: {
		arnSuffix: ec2ARNSuffix("internet-gateway"),
		create:    "ec2:CreateInternetGateway ec2:AttachInternetGateway",
		remove:    "ec2:DetachInternetGateway ec2:DeleteInternetGateway",
		update:    map[string]string{"vpc": "ec2:AttachInternetGateway"},
	},
	topology.KindEgressOnlyGateway: {
		arnSuffix: ec2ARNSuffix("egress-only-internet-gateway"),
		create:    "ec2:CreateEgressOnlyInternetGateway",
		remove:    "ec2:DeleteEgressOnlyInternetGateway",
	},
	topology.KindVPCCIDR: {
		arnSuffix:  ec2ARNSuffix("vpc"),
		targetKind: topology.KindVPC,
		create:     "ec2:AssociateVpcCidrBlock",
		remove:     "ec2:DisassociateVpcCidrBlock",
	},
	topology.KindSubnet: {
		arnSuffix: ec2ARNSuffix("subnet"),
		create:    "ec2:CreateSubnet ec2:ModifySubnetAttribute",
		remove:    "ec2:DeleteSubnet",
	},
	topology.KindElasticIP: {
		arnSuffix: ec2ARNSuffix("elastic-ip"),
		create:    "ec2:AllocateAddress",
		remove:    "ec2:ReleaseAddress",
	},
	topology.KindNATGateway: {
		arnSuffix: ec2ARNSuffix("natgateway"),
		create:    "ec2:CreateNatGateway",
		remove:    "ec2:DeleteNatGateway",
	},
	topology.KindRouteTable: {
		arnSuffix: ec2ARNSuffix("route-table"),
		create:    "ec2:CreateRouteTable ec2:CreateRoute ec2:AssociateRouteTable",
		remove:    "ec2:DeleteRouteTable",
		update:    map[string]string{"routes": "ec2:CreateRoute ec2:ReplaceRoute", "subnets": "ec2:AssociateRouteTable"},
	},
	topology.KindSecurityGroup: {
		arnSuffix: ec2ARNSuffix("security-group"),
		create:    "ec2:CreateSecurityGroup",
		remove:    "ec2:DeleteSecurityGroup",
	},
	topology.KindSecurityGroupRule: {
		arnSuffix:  ec2ARNSuffix("security-group"),
		targetKind: topology.KindSecurityGroup,
		create:     "ec2:AuthorizeSecurityGroupIngress",
		remove:     "ec2:RevokeSecurityGroupIngress",
	},
	topology.KindKeyPair: {
		arnSuffix: ec2ARNSuffix("key-pair"),
		create:    "ec2:ImportKeyPair",
		remove:    "ec2:DeleteKeyPair",
	},
	topology.KindVolume: {
		arnSuffix: ec2ARNSuffix("volume"),
		create:    "ec2:CreateVolume",
		update: map[string]string{
			"type":       "ec2:ModifyVolume",
			"sizeGiB":    "ec2:ModifyVolume",
			"iops":       "ec2:ModifyVolume",
			"throughput": "ec2:ModifyVolume",
		},
	},
	topology.KindLaunchTemplate: {
		arnSuffix: ec2ARNSuffix("launch-template"),
		create:    "ec2:CreateLaunchTemplate",
		remove:    "ec2:DeleteLaunchTemplate",
		update:    map[string]string{"": "ec2:CreateLaunchTemplateVersion ec2:ModifyLaunchTemplate"},
	},
	topology.KindIAMRole: {
		arnSuffix: arnSuffixFunc(func(r topology.IAMRole) string { return "iam:role/" + r.Name }),
		create:    "iam:CreateRole iam:TagRole iam:PutRolePolicy",
		remove:    "iam:DeleteRolePolicy iam:DeleteRole",
		update: map[string]string{
			"inlinePolicies":  "iam:PutRolePolicy",
			"managedPolicies": "iam:AttachRolePolicy",
			"trustPolicy":     "iam:UpdateAssumeRolePolicy",
		},
	},
	topology.KindInstanceProfile: {
		arnSuffix: arnSuffixFunc(func(r topology.InstanceProfile) string { return "iam:instance-profile/" + r.Name }),
		create:    "iam:CreateInstanceProfile iam:TagInstanceProfile iam:AddRoleToInstanceProfile",
		remove:    "iam:RemoveRoleFromInstanceProfile iam:DeleteInstanceProfile",
	},
	topology.KindOIDCProvider: {
		arnSuffix: arnSuffixFunc(func(r topology.OIDCProvider) string {
			return "iam:oidc-provider/" + strings.TrimPrefix(r.Issuer, "https://")
		}),
		create: "iam:CreateOpenIDConnectProvider iam:TagOpenIDConnectProvider",
		remove: "iam:DeleteOpenIDConnectProvider",
	},
	topology.KindQueue: {
		arnSuffix: arnSuffixFunc(func(r topology.Queue) string { return "sqs:" + r.Name }),
		create:    "sqs:CreateQueue sqs:TagQueue",
		remove:    "sqs:DeleteQueue",
	},
	topology.KindEventRule: {
		arnSuffix: arnSuffixFunc(func(r topology.EventRule) string { return "events:rule/" + r.Name }),
		create:    "events:PutRule events:TagResource events:PutTargets",
		remove:    "events:RemoveTargets events:DeleteRule",
	},
	topology.KindTargetGroup: {
		arnSuffix: arnSuffixFunc(func(r topology.TargetGroup) string {
			return "elasticloadbalancing:targetgroup/" + r.Name + "/" + placeholderID
		}),
		create: "elasticloadbalancing:CreateTargetGroup elasticloadbalancing:AddTags elasticloadbalancing:ModifyTargetGroupAttributes",
		remove: "elasticloadbalancing:DeleteTargetGroup",
	},
	topology.KindLoadBalancer: {
		arnSuffix: arnSuffixFunc(func(r topology.LoadBalancer) string {
			return "elasticloadbalancing:loadbalancer/net/" + r.AWSName + "/" + placeholderID
		}),
		create: "elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:ModifyLoadBalancerAttributes",
		remove: "elasticloadbalancing:DeleteLoadBalancer",
	},
	topology.KindListener: { // CreateListener is authorized on the load balancer; see addIndirectActions
		arnSuffix: arnSuffixFunc(func(r topology.LoadBalancer) string {
			return "elasticloadbalancing:listener/net/" + r.AWSName + "/" + placeholderID + "/" + placeholderID
		}),
		targetKind: topology.KindLoadBalancer,
		remove:     "elasticloadbalancing:DeleteListener",
		update:     map[string]string{"": "elasticloadbalancing:ModifyListener"},
	},
	topology.KindClassicELB: {
		arnSuffix: arnSuffixFunc(func(r topology.ClassicELB) string { return "elasticloadbalancing:loadbalancer/" + r.AWSName }),
		remove:    "elasticloadbalancing:DeleteLoadBalancer",
		create:    "elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:ConfigureHealthCheck elasticloadbalancing:ModifyLoadBalancerAttributes",
	},
	topology.KindDNSRecord: {
		arnSuffix: hostedZoneARNSuffix,
		create:    changeRecords,
		remove:    changeRecords,
		update:    map[string]string{"": changeRecords},
	},
	topology.KindZoneAssociation: {
		arnSuffix: hostedZoneARNSuffix,
		create:    "route53:AssociateVPCWithHostedZone",
		remove:    "route53:DisassociateVPCFromHostedZone",
	},
	topology.KindLifecycleHook: groupChildPermit("autoscaling:PutLifecycleHook", "autoscaling:DeleteLifecycleHook"),
	topology.KindScalingPolicy: groupChildPermit("autoscaling:PutScalingPolicy", "autoscaling:DeletePolicy"),
	topology.KindAlarm: {
		arnSuffix: arnSuffixFunc(func(r topology.Alarm) string { return "cloudwatch:alarm:" + r.Name }),
		create:    "cloudwatch:PutMetricAlarm cloudwatch:TagResource",
		remove:    "cloudwatch:DeleteAlarms",
	},
	topology.KindAutoScalingGroup: {
		arnSuffix: groupARNSuffix,
		create:    "autoscaling:CreateAutoScalingGroup autoscaling:EnableMetricsCollection",
		remove:    "autoscaling:DeleteAutoScalingGroup",
		update: map[string]string{
			"":                   "autoscaling:UpdateAutoScalingGroup",
			"instances":          "autoscaling:TerminateInstanceInAutoScalingGroup",
			"surplus":            "autoscaling:TerminateInstanceInAutoScalingGroup",
			"template":           "autoscaling:CreateOrUpdateTags autoscaling:DeleteTags",
			"suspendedProcesses": "autoscaling:SuspendProcesses autoscaling:ResumeProcesses",
		},
	},
}

// requiredActions returns the IAM actions that a change to a resource of the permit's kind requires.
func (p permit) requiredActions(change Change) []string {
	if rule, ok := change.wantOrHave().(topology.SecurityGroupRule); ok && rule.Direction == topology.Egress {
		p.create = "ec2:AuthorizeSecurityGroupEgress"
		p.remove = "ec2:RevokeSecurityGroupEgress"
	}

	var list []string
	if change.touches("tags[") && strings.HasPrefix(p.create, "ec2:") && p.targetKind == "" {
		list = append(list, "ec2:CreateTags")
	}

	switch {
	case change.isCreate() && topology.OwnershipOf(change.Want) == topology.Owned:
		return append(list, strings.Fields(p.create)...)
	case change.isDelete():
		return strings.Fields(p.remove)
	case change.isCreate():
		return nil
	}

	for field, actions := range p.update {
		if change.touches(field) {
			list = append(list, strings.Fields(actions)...)
		}
	}
	return list
}

// A simulation is one request to IAM's policy simulator, with its results. It has the actions of all changes to one kind, and
// tests them on the ARN of the first such change.
type simulation struct {
	ref       topology.Ref      // the first change, on which problems are reported
	resource  topology.Resource // supplies the ID and tags for the request
	arnSuffix string            // the resource's ARN in the short form SERVICE:NAME
	actions   map[string]int    // how many changes need each action
	hasDenial bool              // IAM did not allow at least one action
	// deniedBySCP and missingContext are actions that the simulator did not allow, but that may still succeed: it cannot
	// evaluate the conditions of a service control policy, or it lacked a condition key.
	deniedBySCP, missingContext []string
}

// simulations holds one simulation for each resource kind. Targets that are not among the resources of a plan have ad hoc keys,
// such as "instance". Instances are simulated with the tags of their group.
type simulations map[topology.Kind]*simulation

// addActions adds actions to the simulation for kind. If there is none yet, it creates one for the given resource.
func (s simulations) addActions(kind topology.Kind, change Change, resource topology.Resource, arnSuffix string, actions ...string) {
	for _, action := range actions {
		if s[kind] == nil {
			s[kind] = &simulation{ref: change.Ref, resource: resource, arnSuffix: arnSuffix, actions: map[string]int{}}
		}
		s[kind].actions[action]++
	}
}

// addForChange adds actions to the simulation for the change's kind, on the resource that the kind's permit names.
func (s simulations) addForChange(in Input, change Change, actions ...string) {
	p := permits[change.Ref.Kind]
	r := change.wantOrHave()
	if rule, ok := r.(topology.SecurityGroupRule); ok {
		r = topology.SecurityGroupRule{Group: rule.Group} // drop the peer, which may be a security group that the cluster does not own
	}

	if resource := in.findReferenced(r, cmp.Or(p.targetKind, change.Ref.Kind)); resource != nil && len(actions) > 0 {
		s.addActions(change.Ref.Kind, change, resource, p.arnSuffix(resource), actions...)
	}
}

// findReferenced returns the first resource of the given kind among r and the resources that r refers to, directly or
// indirectly. It returns nil if there is none.
func (in Input) findReferenced(r topology.Resource, kind topology.Kind) (found topology.Resource) {
	if r == nil || r.Ref().Kind == kind {
		return r
	}

	for _, ref := range topology.Dependencies(r) {
		want, _ := in.Want.Get(ref)
		have, _ := in.Have.Topology.Get(ref)
		found = cmp.Or(found, in.findReferenced(cmp.Or(want, have), kind))
	}
	return found
}

func buildSimulations(in Input) simulations {
	s := simulations{}
	for _, change := range in.Changes {
		s.addForChange(in, change, permits[change.Ref.Kind].requiredActions(change)...)
		s.addIndirectActions(in, change)
		if group, ok := change.Want.(topology.AutoScalingGroup); ok && change.touches("instances") {
			s.addRolloutActions(in, change, group)
		}
	}
	return s
}

// addIndirectActions adds the actions that a change requires on other resources: iam:PassRole on the instance role,
// iam:CreateServiceLinkedRole, and CreateListener on the load balancer.
func (s simulations) addIndirectActions(in Input, change Change) {
	kind := change.Ref.Kind
	setsProfileRole := kind == topology.KindInstanceProfile && change.touches("role")
	setsGroupTemplate := kind == topology.KindAutoScalingGroup && change.touches("template")
	if setsProfileRole || setsGroupTemplate {
		// A role that the cluster does not own is skipped: its ARN may have a path, which is not known here.
		if role := in.findReferenced(change.Want, topology.KindIAMRole); role != nil && topology.OwnershipOf(role) == topology.Owned {
			s.addActions("passed role", change, role, permits[topology.KindIAMRole].arnSuffix(role), "iam:PassRole")
		}
	}

	if role := serviceRoles[kind]; role != "" && change.isCreate() {
		s.addActions(topology.Kind(role), change, change.Want, "iam:role/aws-service-role/"+role, "iam:CreateServiceLinkedRole")
	}

	balancer := in.findReferenced(change.Want, topology.KindLoadBalancer)
	if kind == topology.KindListener && change.isCreate() && balancer != nil {
		s.addActions("new listener", change, balancer, permits[topology.KindLoadBalancer].arnSuffix(balancer),
			"elasticloadbalancing:CreateListener")
	}
}

// addRolloutActions adds the actions that replacing the instances of a group requires.
func (s simulations) addRolloutActions(in Input, change Change, group topology.AutoScalingGroup) {
	if group.Role != topology.ControlPlane {
		s.addForChange(in, change, "autoscaling:DetachInstances", "autoscaling:AttachInstances") // a rollback attaches them again
		s.addActions("instance", change, group, "ec2:instance/i-"+placeholderID, "ec2:CreateTags", "ec2:TerminateInstances")
		return
	}

	s.addActions("instance", change, group, "ec2:instance/i-"+placeholderID, "ec2:CreateTags", "ec2:DeleteTags")
	if volumes := topology.EtcdVolumes(in.Want); len(volumes) > 0 {
		s.addForChange(in, Change{Ref: volumes[0].Ref(), Want: volumes[0]}, "ec2:CreateSnapshot")
	}

	if classic := in.findReferenced(group, topology.KindClassicELB); classic != nil && topology.OwnershipOf(classic) == topology.Owned {
		s.addForChange(in, Change{Ref: classic.Ref(), Want: classic},
			"elasticloadbalancing:DeregisterInstancesFromLoadBalancer", "elasticloadbalancing:RegisterInstancesWithLoadBalancer")
	}
	for _, ref := range group.TargetGroups {
		if target, found := in.Want.Get(ref); found && topology.OwnershipOf(target) == topology.Owned {
			s.addForChange(in, Change{Ref: ref, Want: target},
				"elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:RegisterTargets")
			return
		}
	}
}

// checkPermissions checks with IAM's policy simulator that the caller may make the plan's changes. It makes one request for
// each kind.
func checkPermissions(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	byKind := buildSimulations(in)
	if len(byKind) == 0 {
		return nil
	}

	callerARN, err := callerPrincipalARN(ctx, clients)
	if err != nil || callerARN == "" {
		return err
	}

	maps.DeleteFunc(byKind, func(_ topology.Kind, s *simulation) bool {
		if s.actions["iam:CreateServiceLinkedRole"] == 0 {
			return false
		}
		_, err := clients.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String(path.Base(s.arnSuffix))})
		return !awsapi.IsNotFound(err) // the permission is only needed if the role is known to be missing
	})

	kinds := slices.Sorted(maps.Keys(byKind))
	denied, err := awsapi.MapConcurrently(ctx, kinds, func(ctx context.Context, kind topology.Kind) ([]string, error) {
		return byKind[kind].simulate(ctx, clients.IAM, in, callerARN)
	})
	if err != nil {
		return err
	}

	everyKindHasDenial := !slices.ContainsFunc(kinds, func(kind topology.Kind) bool { return !byKind[kind].hasDenial })
	if in.ReadOnly && len(slices.Concat(denied...)) > 0 && everyKindHasDenial {
		findings.addWarning("this role may change nothing, and what the role that applies the plan may do was not checked; quorate iam-policy --apply prints what it needs")
		return nil
	}

	byKind.warnOfUncertain(findings)
	for i, kind := range kinds {
		for _, action := range denied[i] {
			count := byKind[kind].actions[action]
			findings.addProblem(byKind[kind].ref, condition.Of(condition.PermissionMissing,
				"action", action,
				"changes", printable.Count(count, "change needs", "changes need"),
				"how", awsapi.AccessDeniedRemedy(action),
			))
		}
	}
	return nil
}

// warnOfUncertain warns about the actions for which IAM's simulator has no reliable answer. The simulator denies everything
// that a conditional service control policy covers, and it does not know the context of a real request.
func (s simulations) warnOfUncertain(findings *Findings) {
	var deniedBySCP, missingContext []string
	for _, sim := range s {
		deniedBySCP = append(deniedBySCP, sim.deniedBySCP...)
		missingContext = append(missingContext, sim.missingContext...)
	}

	formatActions := func(actions []string) string {
		slices.Sort(actions)
		return printable.JoinFirst(slices.Compact(actions), 3, ", ")
	}
	if len(deniedBySCP) > 0 {
		findings.addWarning("IAM's simulator says that a service control policy denies %s; it cannot evaluate the conditions of such policies, so the calls may succeed",
			formatActions(deniedBySCP))
	}
	if len(missingContext) > 0 {
		findings.addWarning("whether IAM allows %s depends on condition keys that are only known when the calls are made",
			formatActions(missingContext))
	}
}

// callerPrincipalARN returns the ARN of the IAM user or role whose policies apply to the caller. It returns "" for a caller
// without policies, such as the root user.
func callerPrincipalARN(ctx context.Context, clients awsapi.Clients) (string, error) {
	out, err := clients.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return "", err
	}

	callerARN := aws.ToString(out.Arn)
	_, session, assumed := strings.Cut(callerARN, ":assumed-role/")
	if assumed {
		name, _, _ := strings.Cut(session, "/")
		role, err := clients.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: &name}) // the session ARN omits the role's path
		if err != nil {
			return "", err
		}
		return aws.ToString(role.Role.Arn), nil
	}

	if !strings.Contains(callerARN, ":user/") {
		return "", nil
	}
	return callerARN, nil
}

// simulate runs the simulation, and returns the actions that IAM is certain to deny. Actions that a service control policy
// denies, or that depend on an unknown condition key such as the caller's address, are recorded in s instead.
func (s *simulation) simulate(ctx context.Context, api *iam.Client, in Input, callerARN string) ([]string, error) {
	arnParts := strings.SplitN(callerARN, ":", 6) // arn:PARTITION:iam::ACCOUNT:NAME
	service, name, _ := strings.Cut(s.arnSuffix, ":")
	id := in.Have.Bindings[s.resource.Ref()]
	region := in.Region
	account := arnParts[4]
	switch service {
	case "iam":
		region = ""
	case "route53":
		id = in.Have.Bindings[topology.HostedZoneRef(in.Cluster)]
		region = ""
		account = ""
	}
	if strings.HasSuffix(name, "/") {
		name += cmp.Or(id, placeholderID)
	}

	out, err := api.SimulatePrincipalPolicy(ctx, &iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: &callerARN,
		ActionNames:     slices.Sorted(maps.Keys(s.actions)),
		ResourceArns:    []string{strings.Join([]string{arnParts[0], arnParts[1], service, region, account, name}, ":")},
		ContextEntries:  s.contextEntries(callerARN, service, in.Region),
	})
	if err != nil {
		return nil, err
	}

	var denied []string
	for _, result := range out.EvaluationResults {
		// For a request that names a resource, IAM reports the missing keys in the resource's own result.
		lacksContext := len(result.MissingContextValues) > 0 ||
			slices.ContainsFunc(result.ResourceSpecificResults, func(r iamtypes.ResourceSpecificResult) bool {
				return len(r.MissingContextValues) > 0
			})
		allowed := result.EvalDecision == iamtypes.PolicyEvaluationDecisionTypeAllowed
		s.hasDenial = s.hasDenial || !allowed

		action := aws.ToString(result.EvalActionName)
		organizations := result.OrganizationsDecisionDetail
		switch {
		case allowed:
		case organizations != nil && !organizations.AllowedByOrganizations:
			s.deniedBySCP = append(s.deniedBySCP, action)
		case lacksContext:
			s.missingContext = append(s.missingContext, action)
		default:
			denied = append(denied, action)
		}
	}
	return denied, nil
}

// contextEntries returns values for the condition keys that policies commonly use: the principal, the region, the resource's
// tags, the name of a DNS record, and the service that a role is for.
func (s *simulation) contextEntries(callerARN, service, region string) []iamtypes.ContextEntry {
	tags := topology.TagsOf(s.resource)
	entry := func(key string, kind iamtypes.ContextKeyTypeEnum, values ...string) iamtypes.ContextEntry {
		return iamtypes.ContextEntry{ContextKeyName: &key, ContextKeyType: kind, ContextKeyValues: values}
	}

	list := []iamtypes.ContextEntry{
		entry("aws:PrincipalArn", iamtypes.ContextKeyTypeEnumString, callerARN),
		entry("aws:RequestedRegion", iamtypes.ContextKeyTypeEnumString, region),
	}
	if role, _ := s.resource.(topology.IAMRole); role.PermissionsBoundary != "" {
		list = append(list, entry("iam:PermissionsBoundary", iamtypes.ContextKeyTypeEnumString, role.PermissionsBoundary))
	}

	record, isRecord := s.resource.(topology.DNSRecord)
	switch {
	case isRecord:
		list = append(list, entry(changeRecords+"NormalizedRecordNames", iamtypes.ContextKeyTypeEnumStringList, strings.ToLower(record.Name)))
	case s.actions["iam:PassRole"] > 0:
		list = append(list, entry("iam:PassedToService", iamtypes.ContextKeyTypeEnumString, "ec2.amazonaws.com"))
	case s.actions["iam:CreateServiceLinkedRole"] > 0:
		return append(list, entry("iam:AWSServiceName", iamtypes.ContextKeyTypeEnumString, path.Base(path.Dir(s.arnSuffix))))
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
