package permissions

import (
	"path"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// grant is the template of one policy statement.
type grant struct {
	sid     string
	actions string // separated by white space
	// resources returns the ARNs, and nil means "*". If it returns no ARNs, the statement is omitted.
	resources func(Scope) []string
	// conditions returns the statement's conditions. It may be nil.
	conditions func(Scope) Conditions
	// denies is set for a statement that takes the actions away.
	denies bool
}

// empoweringActions decide what a role may do, and who may assume it.
const empoweringActions = "iam:AttachRolePolicy iam:CreateRole iam:PutRolePermissionsBoundary iam:PutRolePolicy iam:UpdateAssumeRolePolicy"

// planGrants are the permissions needed to plan. None of them allows a change, or reading a private key, a secret or a backup.
// [Plan] adds secretAddonsDenial.
var planGrants = []grant{
	{
		sid:        "Observe",
		conditions: requireClusterRegion,
		actions: `
		autoscaling:DescribeAutoScalingGroups autoscaling:DescribeLifecycleHooks autoscaling:DescribePolicies
		autoscaling:DescribeScalingActivities autoscaling:DescribeScheduledActions autoscaling:DescribeWarmPool
		cloudwatch:DescribeAlarms cloudwatch:ListTagsForResource
		ec2:DescribeAccountAttributes ec2:DescribeAddresses ec2:DescribeAvailabilityZones ec2:DescribeDhcpOptions
		ec2:DescribeEgressOnlyInternetGateways ec2:DescribeImages ec2:DescribeInstanceStatus ec2:DescribeInstanceTypeOfferings
		ec2:DescribeInstanceTypes ec2:DescribeInstances ec2:DescribeInternetGateways ec2:DescribeKeyPairs
		ec2:DescribeLaunchTemplateVersions ec2:DescribeLaunchTemplates ec2:DescribeNatGateways ec2:DescribeNetworkInterfaces
		ec2:DescribeRouteTables ec2:DescribeSecurityGroupRules ec2:DescribeSecurityGroups ec2:DescribeSnapshots
		ec2:DescribeSubnets ec2:DescribeVolumes ec2:DescribeVolumesModifications ec2:DescribeVpcAttribute ec2:DescribeVpcs
		ec2:GetEbsDefaultKmsKeyId ec2:GetEbsEncryptionByDefault
		elasticloadbalancing:DescribeAccountLimits elasticloadbalancing:DescribeInstanceHealth elasticloadbalancing:DescribeListeners
		elasticloadbalancing:DescribeLoadBalancerAttributes elasticloadbalancing:DescribeLoadBalancers
		elasticloadbalancing:DescribeTags elasticloadbalancing:DescribeTargetGroupAttributes
		elasticloadbalancing:DescribeTargetGroups elasticloadbalancing:DescribeTargetHealth
		events:DescribeRule events:ListRuleNamesByTarget events:ListRules events:ListTagsForResource events:ListTargetsByRule
		servicequotas:GetAWSDefaultServiceQuota servicequotas:GetServiceQuota
		sqs:GetQueueAttributes sqs:GetQueueUrl sqs:ListQueueTags`,
	},
	{
		sid: "ReadGlobal",
		actions: `
		iam:GetAccountSummary iam:GetInstanceProfile iam:GetOpenIDConnectProvider iam:GetRole iam:GetRolePolicy
		iam:ListAttachedRolePolicies iam:ListOpenIDConnectProviders iam:ListRolePolicies iam:ListRoles iam:SimulatePrincipalPolicy
		route53:GetHostedZone route53:ListHostedZonesByName route53:ListResourceRecordSets`,
	},
	{sid: "FindImages", actions: "ssm:GetParameter", resources: serviceARNs("ssm", Cluster.imageParameters)},
	{
		sid:       "DescribeKeys",
		actions:   "kms:DescribeKey kms:GetKeyPolicy kms:ListGrants",
		resources: serviceARNs("kms", Cluster.kmsKeys),
	},
	{sid: "ReadCertificates", actions: "acm:DescribeCertificate", resources: serviceARNs("acm", Cluster.acmCertificates)},
	{
		sid:       "ReadLogs",
		actions:   "s3:GetBucketLocation s3:GetBucketPolicy",
		resources: serviceARNs("s3", Cluster.accessLogBuckets),
	},
	{
		sid:       "CheckIssuerBucket",
		actions:   "s3:GetBucketOwnershipControls s3:GetBucketPolicyStatus",
		resources: serviceARNs("s3", func(c Cluster) []string { return bucketsOf(c.discoveryObjects()) }),
	},
	{
		sid:     "FindState",
		actions: "s3:GetBucketLocation s3:ListBucket",
		resources: serviceARNs("s3", func(c Cluster) []string {
			folder, _ := c.stateFolders()
			return bucketsOf(slices.Concat(c.externalObjects("etcd-cluster-*"), c.secretStores(), []string{folder}))
		}),
	},
	{
		sid:     "ReadState",
		actions: "s3:GetObject",
		resources: stateStoreARNs([]string{
			"addons/*", "backups/etcd/*/control/etcd-cluster-*", "cluster*.spec", "clusteraddons/*", "config",
			"igconfig/*", "instancegroup/*", "kops-version.txt", "manifests/*",
			"pki/issued/*", "pki/ssh/public/*",
		}, []string{
			"drift.json", "identity.json", "lease.json", "pause.json", "pki/*",
			"restore.json", "rollout.json", "settings.json", "status.json", "watch.json",
		}),
	},
	{
		sid:     "ReadLeader",
		actions: "s3:GetObject",
		resources: serviceARNs("s3", func(c Cluster) []string {
			_, quorateFolder := c.stateFolders()
			return []string{path.Join(path.Dir(quorateFolder), "services/*/leader.json")}
		}),
	},
	{sid: "ReadBackupVerifications", actions: "s3:GetObject", resources: serviceARNs("s3", Cluster.verificationObjects)},
	{
		sid:       "ReadElsewhere",
		actions:   "s3:GetObject",
		resources: serviceARNs("s3", func(c Cluster) []string { return c.externalObjects("etcd-cluster-*") }),
	},
}

// secretAddonsDenial holds whatever the manifests say today: a commit can turn IPsec on long after the policy was printed, and kops
// copies the keys as soon as the secret exists.
var secretAddonsDenial = grant{
	sid:     "HideSecretsInAddons",
	denies:  true,
	actions: "s3:GetObject",
	resources: func(s Scope) []string {
		var patterns []string
		for _, folder := range topology.SecretAddonFolders {
			patterns = append(patterns, folder+"*")
		}
		return stateStoreARNs(patterns, nil)(s)
	},
}

// applyGrants are the permissions needed to apply, in addition to planGrants.
var applyGrants = []grant{
	{
		sid:        "Make",
		resources:  taggedServiceARNs,
		conditions: requireClusterTag("aws:RequestTag"),
		actions: `
		autoscaling:CreateAutoScalingGroup
		ec2:AllocateAddress ec2:AuthorizeSecurityGroupEgress ec2:AuthorizeSecurityGroupIngress ec2:CreateDhcpOptions
		ec2:CreateEgressOnlyInternetGateway ec2:CreateInternetGateway ec2:CreateLaunchTemplate ec2:CreateNatGateway
		ec2:CreateRouteTable ec2:CreateSecurityGroup ec2:CreateSnapshot ec2:CreateSubnet ec2:CreateVolume ec2:CreateVpc
		ec2:ImportKeyPair ec2:RunInstances
		elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:CreateTargetGroup`,
	},
	{
		sid:        "TagWhatIsMade",
		resources:  allEC2ARNs,
		conditions: requireTagOnCreate("ec2:CreateAction"),
		actions:    "ec2:CreateTags",
	},
	// A new security group comes with an untagged rule. Tagging another owner's rule grants nothing, because access to a rule
	// depends on the tags of its security group.
	{
		sid:        "TagRules",
		resources:  serviceARNs("ec2", fixedNames("security-group-rule/*")),
		conditions: requireClusterTag("aws:RequestTag"),
		actions:    "ec2:CreateTags",
	},
	{
		sid:        "TagBalancers",
		resources:  serviceARNs("elasticloadbalancing", fixedNames("*")),
		conditions: requireTagOnCreate("elasticloadbalancing:CreateAction"),
		actions:    "elasticloadbalancing:AddTags",
	},
	{
		sid:        "Change",
		resources:  taggedServiceARNs,
		conditions: requireClusterTag("aws:ResourceTag"),
		actions: `
		autoscaling:AttachLoadBalancerTargetGroups autoscaling:AttachLoadBalancers
		autoscaling:CompleteLifecycleAction autoscaling:CreateAutoScalingGroup autoscaling:CreateOrUpdateTags
		autoscaling:DeleteAutoScalingGroup autoscaling:DeleteLifecycleHook autoscaling:DeletePolicy autoscaling:DeleteTags
		autoscaling:DeleteWarmPool autoscaling:DetachInstances autoscaling:DetachLoadBalancerTargetGroups
		autoscaling:DetachLoadBalancers autoscaling:DisableMetricsCollection autoscaling:EnableMetricsCollection
		autoscaling:PutLifecycleHook autoscaling:PutScalingPolicy autoscaling:PutWarmPool autoscaling:ResumeProcesses
		autoscaling:SetInstanceProtection autoscaling:SuspendProcesses
		autoscaling:TerminateInstanceInAutoScalingGroup autoscaling:UpdateAutoScalingGroup
		ec2:AssociateDhcpOptions ec2:AssociateRouteTable ec2:AssociateSubnetCidrBlock ec2:AssociateVpcCidrBlock
		ec2:AttachInternetGateway ec2:AuthorizeSecurityGroupEgress ec2:AuthorizeSecurityGroupIngress
		ec2:CreateEgressOnlyInternetGateway ec2:CreateLaunchTemplateVersion ec2:CreateNatGateway ec2:CreateRoute
		ec2:CreateRouteTable ec2:CreateSecurityGroup ec2:CreateSnapshot ec2:CreateSubnet ec2:CreateTags ec2:DeleteDhcpOptions
		ec2:DeleteEgressOnlyInternetGateway ec2:DeleteInternetGateway ec2:DeleteKeyPair ec2:DeleteLaunchTemplate
		ec2:DeleteNatGateway ec2:DeleteRouteTable ec2:DeleteSecurityGroup ec2:DeleteSnapshot ec2:DeleteSubnet ec2:DeleteTags
		ec2:DeleteVolume ec2:DeleteVpc ec2:DetachInternetGateway ec2:DetachVolume ec2:DisassociateRouteTable
		ec2:DisassociateVpcCidrBlock ec2:ModifyLaunchTemplate ec2:ModifySubnetAttribute ec2:ModifyVolume ec2:ModifyVpcAttribute
		ec2:ReleaseAddress ec2:ReplaceRoute ec2:ReplaceRouteTableAssociation ec2:RevokeSecurityGroupEgress
		ec2:RevokeSecurityGroupIngress ec2:RunInstances ec2:TerminateInstances
		elasticloadbalancing:AddTags elasticloadbalancing:ApplySecurityGroupsToLoadBalancer
		elasticloadbalancing:AttachLoadBalancerToSubnets elasticloadbalancing:ConfigureHealthCheck
		elasticloadbalancing:CreateListener elasticloadbalancing:CreateLoadBalancerListeners
		elasticloadbalancing:DeleteLoadBalancer elasticloadbalancing:DeleteLoadBalancerListeners
		elasticloadbalancing:DeleteTargetGroup elasticloadbalancing:DeregisterInstancesFromLoadBalancer
		elasticloadbalancing:DeregisterTargets elasticloadbalancing:ModifyLoadBalancerAttributes
		elasticloadbalancing:ModifyTargetGroup elasticloadbalancing:ModifyTargetGroupAttributes
		elasticloadbalancing:RegisterInstancesWithLoadBalancer elasticloadbalancing:RegisterTargets
		elasticloadbalancing:RemoveTags elasticloadbalancing:SetIpAddressType
		elasticloadbalancing:SetLoadBalancerListenerSSLCertificate elasticloadbalancing:SetSecurityGroups
		elasticloadbalancing:SetSubnets`,
	},
	// A node leaves its target groups before it is drained.
	{
		sid:     "DrainFromGivenTargetGroups",
		actions: "elasticloadbalancing:DeregisterTargets elasticloadbalancing:RegisterTargets",
		resources: func(s Scope) []string {
			return s.collectFromClusters(Cluster.externalTargetGroups)
		},
	},
	// Neither kops nor Quorate tags listeners, so they are selected by the load balancer's name.
	{
		sid:       "ChangeListeners",
		actions:   "elasticloadbalancing:DeleteListener elasticloadbalancing:ModifyListener",
		resources: serviceARNs("elasticloadbalancing", Cluster.listeners),
	},
	// Auto Scaling checks that the creator of a group may start its instances.
	{
		sid:     "StartInstances",
		actions: "ec2:RunInstances",
		resources: serviceARNs("ec2",
			fixedNames("image/*", "key-pair/*", "network-interface/*", "snapshot/*", "spot-instances-request/*")),
	},
	{
		sid:     "StartInWhatIsGiven",
		actions: "ec2:RunInstances",
		resources: ofAnyAccount(serviceARNs("ec2", func(c Cluster) []string {
			return append(c.sharedResources("subnet", "subnet"), c.sharedResources("sg", "security-group")...)
		})),
	},
	{
		sid: "BuildInWhatIsGiven",
		resources: ofAnyAccount(serviceARNs("ec2", func(c Cluster) []string {
			return slices.Concat(
				c.sharedResources("vpc", "vpc"),
				c.sharedResources("subnet", "subnet"),
				c.sharedResources("eipalloc", "elastic-ip"),
			)
		})),
		actions: `
		ec2:AssociateRouteTable ec2:CreateEgressOnlyInternetGateway ec2:CreateNatGateway ec2:CreateRouteTable
		ec2:CreateSecurityGroup ec2:CreateSubnet`,
	},
	// Kubernetes finds subnets by their tags. On shared subnets the role may write only these tag keys.
	{
		sid:       "TagWhatIsGiven",
		actions:   "ec2:CreateTags",
		resources: ofAnyAccount(serviceARNs("ec2", func(c Cluster) []string { return c.sharedResources("subnet", "subnet") })),
		conditions: func(Scope) Conditions {
			return Conditions{"ForAllValues:StringLike": {"aws:TagKeys": {"SubnetType", "kubernetes.io/cluster/*", "kubernetes.io/role/*"}}}
		},
	},
	{
		sid:       "ChangeRoles",
		resources: serviceARNs("iam", Cluster.iamResources),
		actions: `
		iam:AddClientIDToOpenIDConnectProvider iam:AddRoleToInstanceProfile iam:CreateInstanceProfile
		iam:CreateOpenIDConnectProvider iam:DeleteInstanceProfile iam:DeleteOpenIDConnectProvider iam:DeleteRole
		iam:DeleteRolePolicy iam:DetachRolePolicy iam:RemoveClientIDFromOpenIDConnectProvider iam:RemoveRoleFromInstanceProfile
		iam:TagInstanceProfile iam:TagOpenIDConnectProvider iam:TagRole iam:UntagInstanceProfile iam:UntagOpenIDConnectProvider
		iam:UntagRole iam:UpdateOpenIDConnectProviderThumbprint`,
	},
	{sid: "GrantWithinBoundary", actions: empoweringActions, resources: boundedRoleARNs, conditions: requireBoundary},
	{sid: "GrantAnything", actions: empoweringActions + " iam:DeleteRolePermissionsBoundary", resources: unboundedRoleARNs},
	{
		sid:       "GiveInstancesTheirRoles",
		actions:   "iam:PassRole",
		resources: serviceARNs("iam", Cluster.instanceRoles),
		conditions: func(Scope) Conditions {
			return Conditions{"StringLike": {"iam:PassedToService": {"ec2.amazonaws.com*"}}}
		},
	},
	// AWS creates service-linked roles with the first Auto Scaling group and the first load balancer of an account.
	{
		sid:       "LetAWSMakeItsRoles",
		actions:   "iam:CreateServiceLinkedRole",
		resources: serviceARNs("iam", fixedNames("role/aws-service-role/*")),
		conditions: func(Scope) Conditions {
			return Conditions{"StringEquals": {
				"iam:AWSServiceName": {"autoscaling.amazonaws.com", "elasticloadbalancing.amazonaws.com", "spot.amazonaws.com"},
			}}
		},
	},
	{
		sid: "ChangeEvents",
		resources: joinARNs(
			serviceARNs("cloudwatch", prefixedNames("alarm:", topology.AlarmPrefix)),
			serviceARNs("events", prefixedNames("rule/", func(cluster string) string { return topology.EventRuleName(cluster, "") })),
			serviceARNs("sqs", func(c Cluster) []string {
				if c.Name == "" {
					return []string{"*-nth"}
				}
				return []string{topology.TerminationQueueName(c.Name)}
			}),
		),
		actions: `
		cloudwatch:DeleteAlarms cloudwatch:PutMetricAlarm cloudwatch:TagResource
		events:DeleteRule events:PutRule events:PutTargets events:RemoveTargets events:TagResource
		sqs:CreateQueue sqs:DeleteQueue sqs:SetQueueAttributes sqs:TagQueue`,
	},
	{
		sid:        "ChangeNames",
		actions:    "route53:ChangeResourceRecordSets",
		resources:  serviceARNs("route53", fixedNames("hostedzone/*")),
		conditions: requireClusterRecords,
	},
	{
		sid:       "ChangeWhoSeesNames",
		actions:   "route53:AssociateVPCWithHostedZone route53:DisassociateVPCFromHostedZone",
		resources: serviceARNs("route53", fixedNames("hostedzone/*")),
	},
	{sid: "WriteState", actions: "s3:PutObject", resources: writtenStateARNs},
	{sid: "SetStateACL", actions: "s3:PutObjectAcl", resources: aclARNs},
	{sid: "WriteRestoreCommands", actions: "s3:PutObject", resources: serviceARNs("s3", Cluster.restoreCommands)},
	{
		sid:       "KeepIssuerPublic",
		actions:   "s3:GetObjectAcl s3:PutObjectAcl",
		resources: serviceARNs("s3", Cluster.discoveryObjects),
	},
	// The patterns of the secrets also cover the versions that quorate secret has replaced.
	{
		sid:       "ReadKeys",
		actions:   "s3:GetObject",
		resources: stateStoreARNs([]string{"pki/private/*", topology.CiliumPassword + "*", topology.EncryptionConfig + "*", "secrets/dockerconfig*"}, []string{"*"}),
	},
	// A restore needs the backups. They show nothing that the CA keys do not open anyway.
	{sid: "ReadBackups", actions: "s3:GetObject", resources: serviceARNs("s3", Cluster.backupObjects)},
	{
		sid:       "RemoveState",
		actions:   "s3:DeleteObject",
		resources: stateStoreARNs([]string{"instancegroup/*", "pki/ssh/public/*"}, []string{"commands/*"}),
	},
	// Quorate processes that watch the same repository elect their leader and share its state in this folder.
	{sid: "LeadServices", actions: "s3:GetObject s3:PutObject", resources: serviceStateARNs},
	{
		sid:       "EncryptVolumes",
		actions:   "kms:CreateGrant kms:Decrypt kms:DescribeKey kms:GenerateDataKeyWithoutPlaintext",
		resources: serviceARNs("kms", Cluster.kmsKeys),
		conditions: func(Scope) Conditions {
			return Conditions{"StringLike": {"kms:ViaService": {"ec2.*"}}}
		},
	},
	{sid: "AskWhoChangedSomething", actions: "cloudtrail:LookupEvents", conditions: requireEventRegions},
	// Elastic Load Balancing makes this call in the name of the role that creates a network load balancer.
	{sid: "CheckSecurityGroups", actions: "ec2:GetSecurityGroupsForVpc", conditions: requireClusterRegion},
	// For quorate doctor. A role that only plans writes nothing, and so leaves no old versions.
	{
		sid:     "CheckVersioning",
		actions: "s3:GetBucketVersioning s3:GetLifecycleConfiguration",
		resources: serviceARNs("s3", func(c Cluster) []string {
			folder, _ := c.stateFolders()
			return bucketsOf([]string{folder})
		}),
	},
}

// requireClusterTag returns a condition that the cluster tag names one of the clusters that the role is for (its scope), or just
// exists if the scope names none. key is aws:ResourceTag for existing resources, and aws:RequestTag for new ones.
func requireClusterTag(key string) func(Scope) Conditions {
	key += "/" + topology.TagCluster
	return func(s Scope) Conditions {
		if names := s.clusterNames(); len(names) > 0 {
			return Conditions{"StringEquals": {key: names}}
		}
		return Conditions{"Null": {key: {"false"}}}
	}
}

// requireTagOnCreate returns a condition that allows tagging a resource only while it is created. A role that could add the
// cluster tag to existing resources would gain control over them. createActionKey is the service's condition key, such as
// ec2:CreateAction.
func requireTagOnCreate(createActionKey string) func(Scope) Conditions {
	return func(s Scope) Conditions {
		conditions := requireClusterTag("aws:RequestTag")(s)
		conditions["StringLike"] = map[string]List{createActionKey: {"*"}}
		return conditions
	}
}

// requireBoundary returns a condition that a role has the permissions boundary of one of the clusters.
func requireBoundary(s Scope) Conditions {
	boundaries := s.collectFromClusters(func(c Cluster) []string { return listOfNonEmpty(c.Boundary()) })
	return Conditions{"StringEquals": {"iam:PermissionsBoundary": boundaries}}
}

// requireClusterRegion returns a condition that restricts calls to the clusters' regions, or nil if those are unknown. It is
// for actions that do not support resource-level permissions.
func requireClusterRegion(s Scope) Conditions {
	regions := s.collectFromClusters(func(c Cluster) []string { return listOfNonEmpty(c.Region) })
	if len(regions) > 0 {
		return Conditions{"StringEquals": {"aws:RequestedRegion": regions}}
	}
	return nil
}

// requireEventRegions is [requireClusterRegion] with the region in which CloudTrail has the events of IAM.
func requireEventRegions(s Scope) Conditions {
	regions := s.collectFromClusters(func(c Cluster) []string {
		if c.Region == "" {
			return nil
		}
		return []string{c.Region, topology.KindIAMRole.EventRegion(c.Region)}
	})
	if len(regions) > 0 {
		return Conditions{"StringEquals": {"aws:RequestedRegion": regions}}
	}
	return nil
}

// requireClusterRecords returns a condition that restricts changes to the clusters' DNS records, or nil if the scope names no
// cluster.
func requireClusterRecords(s Scope) Conditions {
	if len(s.clusterNames()) == 0 {
		return nil
	}

	names := s.collectFromClusters(Cluster.recordNames)
	return Conditions{"ForAllValues:StringLike": {"route53:ChangeResourceRecordSetsNormalizedRecordNames": names}}
}
