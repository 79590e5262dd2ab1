package preflight

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// A permit lists the IAM actions that changes to one resource kind require.
type permit struct {
	// arnSuffix returns the resource's ARN in the short form SERVICE:NAME. If NAME ends in a slash, the resource's ID is
	// appended later.
	arnSuffix func(topology.Resource) string
	// targetKind is set if the actions are authorized on a referenced resource of that kind, such as the security group of a
	// rule.
	targetKind topology.Kind
	// create and remove are the actions that create and delete a resource.
	create, remove []string
	// update has the actions that change a field, by the prefix of the field's path.
	update map[string][]string
}

// anyField is the key of permit.update that matches every field.
const anyField = ""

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
		create:     []string{put},
		remove:     []string{remove},
		update:     map[string][]string{anyField: {put}},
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
		create:    []string{"ec2:CreateDhcpOptions"},
		remove:    []string{"ec2:DeleteDhcpOptions"},
	},
	topology.KindVPC: {
		arnSuffix: ec2ARNSuffix("vpc"),
		create:    []string{"ec2:CreateVpc", "ec2:AssociateDhcpOptions", "ec2:ModifyVpcAttribute"},
		remove:    []string{"ec2:DeleteVpc"},
		update: map[string][]string{
			"dhcpOptions": {"ec2:AssociateDhcpOptions"},
			"dns":         {"ec2:ModifyVpcAttribute"},
		},
	},
	topology.KindInternetGateway: {
		arnSuffix: ec2ARNSuffix("internet-gateway"),
		create:    []string{"ec2:CreateInternetGateway", "ec2:AttachInternetGateway"},
		remove:    []string{"ec2:DetachInternetGateway", "ec2:DeleteInternetGateway"},
		update:    map[string][]string{"vpc": {"ec2:AttachInternetGateway"}},
	},
	topology.KindEgressOnlyGateway: {
		arnSuffix: ec2ARNSuffix("egress-only-internet-gateway"),
		create:    []string{"ec2:CreateEgressOnlyInternetGateway"},
		remove:    []string{"ec2:DeleteEgressOnlyInternetGateway"},
	},
	topology.KindVPCCIDR: {
		arnSuffix:  ec2ARNSuffix("vpc"),
		targetKind: topology.KindVPC,
		create:     []string{"ec2:AssociateVpcCidrBlock"},
		remove:     []string{"ec2:DisassociateVpcCidrBlock"},
	},
	topology.KindSubnet: {
		arnSuffix: ec2ARNSuffix("subnet"),
		create:    []string{"ec2:CreateSubnet", "ec2:ModifySubnetAttribute"},
		remove:    []string{"ec2:DeleteSubnet"},
	},
	topology.KindElasticIP: {
		arnSuffix: ec2ARNSuffix("elastic-ip"),
		create:    []string{"ec2:AllocateAddress"},
		remove:    []string{"ec2:ReleaseAddress"},
	},
	topology.KindNATGateway: {
		arnSuffix: ec2ARNSuffix("natgateway"),
		create:    []string{"ec2:CreateNatGateway"},
		remove:    []string{"ec2:DeleteNatGateway"},
	},
	topology.KindRouteTable: {
		arnSuffix: ec2ARNSuffix("route-table"),
		create:    []string{"ec2:CreateRouteTable", "ec2:CreateRoute", "ec2:AssociateRouteTable"},
		remove:    []string{"ec2:DeleteRouteTable"},
		update: map[string][]string{
			"routes":  {"ec2:CreateRoute", "ec2:ReplaceRoute"},
			"subnets": {"ec2:AssociateRouteTable"},
		},
	},
	topology.KindSecurityGroup: {
		arnSuffix: ec2ARNSuffix("security-group"),
		create:    []string{"ec2:CreateSecurityGroup"},
		remove:    []string{"ec2:DeleteSecurityGroup"},
	},
	topology.KindSecurityGroupRule: {
		arnSuffix:  ec2ARNSuffix("security-group"),
		targetKind: topology.KindSecurityGroup,
		create:     []string{"ec2:AuthorizeSecurityGroupIngress"},
		remove:     []string{"ec2:RevokeSecurityGroupIngress"},
	},
	topology.KindKeyPair: {
		arnSuffix: ec2ARNSuffix("key-pair"),
		create:    []string{"ec2:ImportKeyPair"},
		remove:    []string{"ec2:DeleteKeyPair"},
	},
	topology.KindVolume: {
		arnSuffix: ec2ARNSuffix("volume"),
		create:    []string{"ec2:CreateVolume"},
		update: map[string][]string{
			"type":       {"ec2:ModifyVolume"},
			"sizeGiB":    {"ec2:ModifyVolume"},
			"iops":       {"ec2:ModifyVolume"},
			"throughput": {"ec2:ModifyVolume"},
		},
	},
	topology.KindLaunchTemplate: {
		arnSuffix: ec2ARNSuffix("launch-template"),
		create:    []string{"ec2:CreateLaunchTemplate"},
		remove:    []string{"ec2:DeleteLaunchTemplate"},
		update:    map[string][]string{anyField: {"ec2:CreateLaunchTemplateVersion", "ec2:ModifyLaunchTemplate"}},
	},
	topology.KindIAMRole: {
		arnSuffix: arnSuffixFunc(func(r topology.IAMRole) string { return "iam:role/" + r.Name }),
		create:    []string{"iam:CreateRole", "iam:TagRole", "iam:PutRolePolicy"},
		remove:    []string{"iam:DeleteRolePolicy", "iam:DeleteRole"},
		update: map[string][]string{
			"inlinePolicies":  {"iam:PutRolePolicy"},
			"managedPolicies": {"iam:AttachRolePolicy"},
			"trustPolicy":     {"iam:UpdateAssumeRolePolicy"},
		},
	},
	topology.KindInstanceProfile: {
		arnSuffix: arnSuffixFunc(func(r topology.InstanceProfile) string { return "iam:instance-profile/" + r.Name }),
		create:    []string{"iam:CreateInstanceProfile", "iam:TagInstanceProfile", "iam:AddRoleToInstanceProfile"},
		remove:    []string{"iam:RemoveRoleFromInstanceProfile", "iam:DeleteInstanceProfile"},
	},
	topology.KindOIDCProvider: {
		arnSuffix: arnSuffixFunc(func(r topology.OIDCProvider) string {
			return "iam:oidc-provider/" + strings.TrimPrefix(r.Issuer, "https://")
		}),
		create: []string{"iam:CreateOpenIDConnectProvider", "iam:TagOpenIDConnectProvider"},
		remove: []string{"iam:DeleteOpenIDConnectProvider"},
	},
	topology.KindQueue: {
		arnSuffix: arnSuffixFunc(func(r topology.Queue) string { return "sqs:" + r.Name }),
		create:    []string{"sqs:CreateQueue", "sqs:TagQueue"},
		remove:    []string{"sqs:DeleteQueue"},
	},
	topology.KindEventRule: {
		arnSuffix: arnSuffixFunc(func(r topology.EventRule) string { return "events:rule/" + r.Name }),
		create:    []string{"events:PutRule", "events:TagResource", "events:PutTargets"},
		remove:    []string{"events:RemoveTargets", "events:DeleteRule"},
	},
	topology.KindTargetGroup: {
		arnSuffix: arnSuffixFunc(func(r topology.TargetGroup) string {
			return "elasticloadbalancing:targetgroup/" + r.Name + "/" + placeholderID
		}),
		create: []string{
			"elasticloadbalancing:CreateTargetGroup",
			"elasticloadbalancing:AddTags",
			"elasticloadbalancing:ModifyTargetGroupAttributes",
		},
		remove: []string{"elasticloadbalancing:DeleteTargetGroup"},
	},
	topology.KindLoadBalancer: {
		arnSuffix: arnSuffixFunc(func(r topology.LoadBalancer) string {
			return "elasticloadbalancing:loadbalancer/net/" + r.AWSName + "/" + placeholderID
		}),
		create: []string{"elasticloadbalancing:CreateLoadBalancer", "elasticloadbalancing:ModifyLoadBalancerAttributes"},
		remove: []string{"elasticloadbalancing:DeleteLoadBalancer"},
	},
	topology.KindListener: { // CreateListener is authorized on the load balancer; see addIndirectActions
		arnSuffix: arnSuffixFunc(func(r topology.LoadBalancer) string {
			return "elasticloadbalancing:listener/net/" + r.AWSName + "/" + placeholderID + "/" + placeholderID
		}),
		targetKind: topology.KindLoadBalancer,
		remove:     []string{"elasticloadbalancing:DeleteListener"},
		update:     map[string][]string{anyField: {"elasticloadbalancing:ModifyListener"}},
	},
	topology.KindClassicELB: {
		arnSuffix: arnSuffixFunc(func(r topology.ClassicELB) string { return "elasticloadbalancing:loadbalancer/" + r.AWSName }),
		remove:    []string{"elasticloadbalancing:DeleteLoadBalancer"},
		create: []string{
			"elasticloadbalancing:CreateLoadBalancer",
			"elasticloadbalancing:ConfigureHealthCheck",
			"elasticloadbalancing:ModifyLoadBalancerAttributes",
		},
	},
	topology.KindDNSRecord: {
		arnSuffix: hostedZoneARNSuffix,
		create:    []string{changeRecords},
		remove:    []string{changeRecords},
		update:    map[string][]string{anyField: {changeRecords}},
	},
	topology.KindZoneAssociation: {
		arnSuffix: hostedZoneARNSuffix,
		create:    []string{"route53:AssociateVPCWithHostedZone"},
		remove:    []string{"route53:DisassociateVPCFromHostedZone"},
	},
	topology.KindLifecycleHook: groupChildPermit("autoscaling:PutLifecycleHook", "autoscaling:DeleteLifecycleHook"),
	topology.KindScalingPolicy: groupChildPermit("autoscaling:PutScalingPolicy", "autoscaling:DeletePolicy"),
	topology.KindAlarm: {
		arnSuffix: arnSuffixFunc(func(r topology.Alarm) string { return "cloudwatch:alarm:" + r.Name }),
		create:    []string{"cloudwatch:PutMetricAlarm", "cloudwatch:TagResource"},
		remove:    []string{"cloudwatch:DeleteAlarms"},
	},
	topology.KindAutoScalingGroup: {
		arnSuffix: groupARNSuffix,
		create:    []string{"autoscaling:CreateAutoScalingGroup", "autoscaling:EnableMetricsCollection"},
		remove:    []string{"autoscaling:DeleteAutoScalingGroup"},
		update: map[string][]string{
			anyField:             {"autoscaling:UpdateAutoScalingGroup"},
			"instances":          {"autoscaling:TerminateInstanceInAutoScalingGroup"},
			"surplus":            {"autoscaling:TerminateInstanceInAutoScalingGroup"},
			"template":           {"autoscaling:CreateOrUpdateTags", "autoscaling:DeleteTags"},
			"suspendedProcesses": {"autoscaling:SuspendProcesses", "autoscaling:ResumeProcesses"},
		},
	},
}

// requiredActions returns the IAM actions that a change to a resource of the permit's kind requires.
func (p permit) requiredActions(change Change) []string {
	create, remove := p.create, p.remove
	if rule, ok := change.wantOrHave().(topology.SecurityGroupRule); ok && rule.Direction == topology.Egress {
		create = []string{"ec2:AuthorizeSecurityGroupEgress"}
		remove = []string{"ec2:RevokeSecurityGroupEgress"}
	}

	var list []string
	if p.isForEC2Resource() && change.touches("tags[") {
		list = append(list, "ec2:CreateTags")
	}

	switch {
	case change.isCreate() && topology.OwnershipOf(change.Want) == topology.Owned:
		return append(list, create...)
	case change.isDelete():
		return slices.Clone(remove)
	case change.isCreate():
		return nil
	}

	for field, actions := range p.update {
		if change.touches(field) {
			list = append(list, actions...)
		}
	}
	return list
}

// isForEC2Resource reports whether the actions are those of EC2, and are authorized on the changed resource itself.
func (p permit) isForEC2Resource() bool {
	return p.targetKind == "" && len(p.create) > 0 && strings.HasPrefix(p.create[0], "ec2:")
}
