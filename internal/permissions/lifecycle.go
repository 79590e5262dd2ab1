package permissions

import (
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// taskActions lists kops tasks with the IAM actions that only those tasks need. Each action is in one row. A policy omits an
// action if lifecycle overrides stop Quorate from managing all of the action's tasks.
//
// Some actions belong to two tasks, because deleting a resource also removes its parts: the policies of a role, or the rules
// that refer to a security group.
var taskActions = []struct {
	tasks, actions []string
}{
	{
		tasks:   []string{"AutoscalingLifecycleHook"},
		actions: []string{"autoscaling:DeleteLifecycleHook", "autoscaling:PutLifecycleHook"},
	},
	{
		tasks: []string{"ClassicLoadBalancer"},
		actions: []string{
			"elasticloadbalancing:ApplySecurityGroupsToLoadBalancer",
			"elasticloadbalancing:AttachLoadBalancerToSubnets",
			"elasticloadbalancing:ConfigureHealthCheck",
			"elasticloadbalancing:CreateLoadBalancerListeners",
			"elasticloadbalancing:DeleteLoadBalancerListeners",
			"elasticloadbalancing:SetLoadBalancerListenerSSLCertificate",
		},
	},
	{
		tasks: []string{"ClassicLoadBalancer", "NetworkLoadBalancer"},
		actions: []string{
			"elasticloadbalancing:CreateLoadBalancer",
			"elasticloadbalancing:DeleteLoadBalancer",
			"elasticloadbalancing:ModifyLoadBalancerAttributes",
		},
	},
	{
		tasks:   []string{"DHCPOptions"},
		actions: []string{"ec2:CreateDhcpOptions", "ec2:DeleteDhcpOptions"},
	},
	{
		tasks:   []string{"DHCPOptions", "VPCDHCPOptionsAssociation"},
		actions: []string{"ec2:AssociateDhcpOptions"},
	},
	{
		tasks:   []string{"DNSName"},
		actions: []string{"route53:ChangeResourceRecordSets"},
	},
	{
		tasks:   []string{"DNSZone"},
		actions: []string{"route53:AssociateVPCWithHostedZone", "route53:DisassociateVPCFromHostedZone"},
	},
	{
		tasks:   []string{"EgressOnlyInternetGateway"},
		actions: []string{"ec2:CreateEgressOnlyInternetGateway", "ec2:DeleteEgressOnlyInternetGateway"},
	},
	{
		tasks:   []string{"ElasticIP"},
		actions: []string{"ec2:AllocateAddress", "ec2:ReleaseAddress"},
	},
	{
		tasks:   []string{"EventBridgeRule"},
		actions: []string{"events:DeleteRule", "events:PutRule", "events:TagResource"},
	},
	{
		tasks:   []string{"EventBridgeRule", "EventBridgeTarget"},
		actions: []string{"events:RemoveTargets"},
	},
	{
		tasks:   []string{"EventBridgeTarget"},
		actions: []string{"events:PutTargets"},
	},
	{
		tasks: []string{"IAMInstanceProfile"},
		actions: []string{
			"iam:CreateInstanceProfile",
			"iam:DeleteInstanceProfile",
			"iam:TagInstanceProfile",
			"iam:UntagInstanceProfile",
		},
	},
	{
		tasks:   []string{"IAMInstanceProfile", "IAMInstanceProfileRole"},
		actions: []string{"iam:RemoveRoleFromInstanceProfile"},
	},
	{
		tasks:   []string{"IAMInstanceProfileRole"},
		actions: []string{"iam:AddRoleToInstanceProfile"},
	},
	{
		tasks: []string{"IAMOIDCProvider"},
		actions: []string{
			"iam:AddClientIDToOpenIDConnectProvider",
			"iam:CreateOpenIDConnectProvider",
			"iam:DeleteOpenIDConnectProvider",
			"iam:RemoveClientIDFromOpenIDConnectProvider",
			"iam:TagOpenIDConnectProvider",
			"iam:UntagOpenIDConnectProvider",
			"iam:UpdateOpenIDConnectProviderThumbprint",
		},
	},
	{
		tasks: []string{"IAMRole"},
		actions: []string{
			"iam:CreateRole",
			"iam:DeleteRole",
			"iam:DeleteRolePermissionsBoundary",
			"iam:PutRolePermissionsBoundary",
			"iam:TagRole",
			"iam:UntagRole",
			"iam:UpdateAssumeRolePolicy",
		},
	},
	{
		tasks:   []string{"IAMRole", "IAMRolePolicy"},
		actions: []string{"iam:DeleteRolePolicy", "iam:DetachRolePolicy"},
	},
	{
		tasks:   []string{"IAMRolePolicy"},
		actions: []string{"iam:AttachRolePolicy", "iam:PutRolePolicy"},
	},
	{
		tasks: []string{"InternetGateway"},
		actions: []string{
			"ec2:AttachInternetGateway",
			"ec2:CreateInternetGateway",
			"ec2:DeleteInternetGateway",
			"ec2:DetachInternetGateway",
		},
	},
	{
		tasks:   []string{"NatGateway"},
		actions: []string{"ec2:CreateNatGateway", "ec2:DeleteNatGateway"},
	},
	{
		tasks: []string{"NetworkLoadBalancer"},
		actions: []string{
			"ec2:GetSecurityGroupsForVpc",
			"elasticloadbalancing:SetIpAddressType",
			"elasticloadbalancing:SetSecurityGroups",
			"elasticloadbalancing:SetSubnets",
		},
	},
	{
		tasks:   []string{"NetworkLoadBalancer", "NetworkLoadBalancerListener"},
		actions: []string{"elasticloadbalancing:DeleteListener"},
	},
	{
		tasks:   []string{"NetworkLoadBalancerListener"},
		actions: []string{"elasticloadbalancing:CreateListener", "elasticloadbalancing:ModifyListener"},
	},
	{
		tasks:   []string{"Route"},
		actions: []string{"ec2:CreateRoute", "ec2:ReplaceRoute"},
	},
	{
		tasks:   []string{"RouteTable"},
		actions: []string{"ec2:CreateRouteTable", "ec2:DeleteRouteTable"},
	},
	{
		tasks:   []string{"RouteTable", "RouteTableAssociation"},
		actions: []string{"ec2:DisassociateRouteTable"},
	},
	{
		tasks:   []string{"RouteTableAssociation"},
		actions: []string{"ec2:AssociateRouteTable", "ec2:ReplaceRouteTableAssociation"},
	},
	{
		tasks:   []string{"SQS"},
		actions: []string{"sqs:CreateQueue", "sqs:DeleteQueue", "sqs:SetQueueAttributes", "sqs:TagQueue"},
	},
	{
		tasks:   []string{"SSHKey"},
		actions: []string{"ec2:DeleteKeyPair", "ec2:ImportKeyPair"},
	},
	{
		tasks:   []string{"SecurityGroup"},
		actions: []string{"ec2:CreateSecurityGroup", "ec2:DeleteSecurityGroup"},
	},
	{
		tasks:   []string{"SecurityGroup", "SecurityGroupRule"},
		actions: []string{"ec2:RevokeSecurityGroupEgress", "ec2:RevokeSecurityGroupIngress"},
	},
	{
		tasks:   []string{"SecurityGroupRule"},
		actions: []string{"ec2:AuthorizeSecurityGroupEgress", "ec2:AuthorizeSecurityGroupIngress"},
	},
	{
		tasks: []string{"Subnet"},
		actions: []string{
			"ec2:AssociateSubnetCidrBlock",
			"ec2:CreateSubnet",
			"ec2:DeleteSubnet",
			"ec2:ModifySubnetAttribute",
		},
	},
	{
		tasks: []string{"TargetGroup"},
		actions: []string{
			"elasticloadbalancing:CreateTargetGroup",
			"elasticloadbalancing:DeleteTargetGroup",
			"elasticloadbalancing:ModifyTargetGroup",
			"elasticloadbalancing:ModifyTargetGroupAttributes",
		},
	},
	{
		tasks:   []string{"VPC"},
		actions: []string{"ec2:CreateVpc", "ec2:DeleteVpc", "ec2:ModifyVpcAttribute"},
	},
	{
		tasks:   []string{"VPCAmazonIPv6CIDRBlock", "VPCCIDRBlock"},
		actions: []string{"ec2:AssociateVpcCidrBlock", "ec2:DisassociateVpcCidrBlock"},
	},
}

// isExcludedByLifecycle reports whether kops lifecycle overrides make an IAM action unnecessary for all clusters that the role is
// for.
func (s Scope) isExcludedByLifecycle(action string) bool {
	tasks := tasksNeeding(action)
	if len(tasks) == 0 || len(s.Clusters) == 0 {
		return false
	}

	for _, cluster := range s.Clusters {
		if slices.ContainsFunc(tasks, cluster.managesAny) {
			return false
		}
	}
	return true
}

// tasksNeeding returns the kops tasks that need an action, or none if [taskActions] does not list it.
func tasksNeeding(action string) []string {
	for _, row := range taskActions {
		if slices.Contains(row.actions, action) {
			return row.tasks
		}
	}
	return nil
}

// managesAny reports whether Quorate may change some resource of a kops task, given the cluster's lifecycle overrides.
func (c Cluster) managesAny(task string) bool {
	if c.Lifecycles.Find(task, "").Lifecycle.Manages() {
		return true
	}

	// An override for one named resource takes precedence over that for its task.
	return slices.ContainsFunc(c.Lifecycles, func(override topology.LifecycleOverride) bool {
		return override.Task == task && override.Name != "" && override.Lifecycle.Manages()
	})
}
