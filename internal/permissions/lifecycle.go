package permissions

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// taskActions maps kops tasks to the IAM actions that only those tasks need. Keys and values are separated by spaces. A policy
// omits an action if lifecycle overrides stop Quorate from managing all of the action's tasks.
//
// Some actions belong to two tasks, because deleting a resource also removes its parts: the policies of a role, or the rules
// that refer to a security group.
var taskActions = map[string]string{
	"AutoscalingLifecycleHook":                  "autoscaling:DeleteLifecycleHook autoscaling:PutLifecycleHook",
	"ClassicLoadBalancer":                       "elasticloadbalancing:ApplySecurityGroupsToLoadBalancer elasticloadbalancing:AttachLoadBalancerToSubnets elasticloadbalancing:ConfigureHealthCheck elasticloadbalancing:CreateLoadBalancerListeners elasticloadbalancing:DeleteLoadBalancerListeners elasticloadbalancing:SetLoadBalancerListenerSSLCertificate",
	"ClassicLoadBalancer NetworkLoadBalancer":   "elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:DeleteLoadBalancer elasticloadbalancing:ModifyLoadBalancerAttributes",
	"DHCPOptions":                               "ec2:CreateDhcpOptions ec2:DeleteDhcpOptions",
	"DHCPOptions VPCDHCPOptionsAssociation":     "ec2:AssociateDhcpOptions",
	"DNSName":                                   "route53:ChangeResourceRecordSets",
	"DNSZone":                                   "route53:AssociateVPCWithHostedZone route53:DisassociateVPCFromHostedZone",
	"EgressOnlyInternetGateway":                 "ec2:CreateEgressOnlyInternetGateway ec2:DeleteEgressOnlyInternetGateway",
	"ElasticIP":                                 "ec2:AllocateAddress ec2:ReleaseAddress",
	"EventBridgeRule":                           "events:DeleteRule events:PutRule events:TagResource",
	"EventBridgeRule EventBridgeTarget":         "events:RemoveTargets",
	"EventBridgeTarget":                         "events:PutTargets",
	"IAMInstanceProfile":                        "iam:CreateInstanceProfile iam:DeleteInstanceProfile iam:TagInstanceProfile iam:UntagInstanceProfile",
	"IAMInstanceProfile IAMInstanceProfileRole": "iam:RemoveRoleFromInstanceProfile",
	"IAMInstanceProfileRole":                    "iam:AddRoleToInstanceProfile",
	"IAMOIDCProvider":                           "iam:AddClientIDToOpenIDConnectProvider iam:CreateOpenIDConnectProvider iam:DeleteOpenIDConnectProvider iam:RemoveClientIDFromOpenIDConnectProvider iam:TagOpenIDConnectProvider iam:UntagOpenIDConnectProvider iam:UpdateOpenIDConnectProviderThumbprint",
	"IAMRole":                                   "iam:CreateRole iam:DeleteRole iam:DeleteRolePermissionsBoundary iam:PutRolePermissionsBoundary iam:TagRole iam:UntagRole iam:UpdateAssumeRolePolicy",
	"IAMRole IAMRolePolicy":                     "iam:DeleteRolePolicy iam:DetachRolePolicy",
	"IAMRolePolicy":                             "iam:AttachRolePolicy iam:PutRolePolicy",
	"InternetGateway":                           "ec2:AttachInternetGateway ec2:CreateInternetGateway ec2:DeleteInternetGateway ec2:DetachInternetGateway",
	"NatGateway":                                "ec2:CreateNatGateway ec2:DeleteNatGateway",
	"NetworkLoadBalancer":                       "ec2:GetSecurityGroupsForVpc elasticloadbalancing:SetIpAddressType elasticloadbalancing:SetSecurityGroups elasticloadbalancing:SetSubnets",
	"NetworkLoadBalancer NetworkLoadBalancerListener": "elasticloadbalancing:DeleteListener",
	"NetworkLoadBalancerListener":                     "elasticloadbalancing:CreateListener elasticloadbalancing:ModifyListener",
	"Route":                                           "ec2:CreateRoute ec2:ReplaceRoute",
	"RouteTable":                                      "ec2:CreateRouteTable ec2:DeleteRouteTable",
	"RouteTable RouteTableAssociation":                "ec2:DisassociateRouteTable",
	"RouteTableAssociation":                           "ec2:AssociateRouteTable ec2:ReplaceRouteTableAssociation",
	"SQS":                                             "sqs:CreateQueue sqs:DeleteQueue sqs:SetQueueAttributes sqs:TagQueue",
	"SSHKey":                                          "ec2:DeleteKeyPair ec2:ImportKeyPair",
	"SecurityGroup":                                   "ec2:CreateSecurityGroup ec2:DeleteSecurityGroup",
	"SecurityGroup SecurityGroupRule":                 "ec2:RevokeSecurityGroupEgress ec2:RevokeSecurityGroupIngress",
	"SecurityGroupRule":                               "ec2:AuthorizeSecurityGroupEgress ec2:AuthorizeSecurityGroupIngress",
	"Subnet":                                          "ec2:AssociateSubnetCidrBlock ec2:CreateSubnet ec2:DeleteSubnet ec2:ModifySubnetAttribute",
	"TargetGroup":                                     "elasticloadbalancing:CreateTargetGroup elasticloadbalancing:DeleteTargetGroup elasticloadbalancing:ModifyTargetGroup elasticloadbalancing:ModifyTargetGroupAttributes",
	"VPC":                                             "ec2:CreateVpc ec2:DeleteVpc ec2:ModifyVpcAttribute",
	"VPCAmazonIPv6CIDRBlock VPCCIDRBlock":             "ec2:AssociateVpcCidrBlock ec2:DisassociateVpcCidrBlock",
}

// isExcludedByLifecycle reports whether kops lifecycle overrides make an IAM action unnecessary for all clusters that the role is
// for.
func (s Scope) isExcludedByLifecycle(action string) bool {
	for tasks, actions := range taskActions {
		if slices.Contains(strings.Fields(actions), action) {
			return len(s.Clusters) > 0 && !slices.ContainsFunc(s.Clusters, func(c Cluster) bool {
				return slices.ContainsFunc(strings.Fields(tasks), c.managesAny)
			})
		}
	}
	return false
}

// managesAny reports whether Quorate may change some resource of a kops task, given the cluster's lifecycle overrides.
func (c Cluster) managesAny(task string) bool {
	return c.Lifecycles.Find(task, "").Lifecycle.Manages() || slices.ContainsFunc(c.Lifecycles, func(o topology.LifecycleOverride) bool {
		return o.Task == task && o.Name != "" && o.Lifecycle.Manages()
	})
}

// externalTargetGroups returns the target group ARNs in the instance groups' externalLoadBalancers.
func (c Cluster) externalTargetGroups() (arns []string) {
	for _, g := range topology.Of[topology.AutoScalingGroup](c.Topology) {
		for _, ref := range g.TargetGroups {
			if strings.HasPrefix(ref.Name, "arn:") {
				arns = append(arns, ref.Name)
			}
		}
	}
	return arns
}
