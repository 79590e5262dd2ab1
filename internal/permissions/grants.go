package permissions

import (
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// grant is one statement of a policy.
type grant struct {
	id      string
	actions string // separated by white space
	// on are the ARNs; nil for all. Where there are none, the statement is left out.
	on func(Scope) []string
	// when narrows it further; nil if nothing does.
	when func(Scope) Conditions
}

// tagged lets only through what has the tag of a cluster. The key is aws:ResourceTag for what is there, and
// aws:RequestTag for what is made.
func tagged(key string) func(Scope) Conditions {
	key += "/" + topology.TagCluster
	return func(s Scope) Conditions {
		if names := s.names(); len(names) > 0 {
			return Conditions{"StringEquals": {key: names}}
		}
		return Conditions{"Null": {key: {"false"}}}
	}
}

// onCreation lets something new be tagged, and nothing that is there already: who could give that a cluster's tag
// could do with it whatever he may do with the cluster.
func onCreation(action string) func(Scope) Conditions {
	return func(s Scope) Conditions {
		when := tagged("aws:RequestTag")(s)
		when["StringLike"] = map[string]List{action: {"*"}}
		return when
	}
}

// within are the names of a service's things, of which "" stands for any cluster.
func within(service string, names func(Cluster) []string) func(Scope) []string {
	return func(s Scope) []string { return s.each(s.arn(service, names)) }
}

func fixed(names ...string) func(Cluster) []string { return func(Cluster) []string { return names } }

// ofEC2 is everything there. Snapshots belong to no account, so that a policy for one account names them apart.
func ofEC2(s Scope) []string {
	if s.Account == "" {
		return within("ec2", fixed("*"))(s)
	}
	return within("ec2", fixed("*", "snapshot/*"))(s)
}

// regional is everything of the services whose things are told apart by their tags.
var regional = join(ofEC2, within("autoscaling", fixed("*")), within("elasticloadbalancing", fixed("*")))

// join collects what several services have.
func join(parts ...func(Scope) []string) func(Scope) []string {
	return func(s Scope) []string {
		var all []string
		for _, part := range parts {
			all = append(all, part(s)...)
		}
		return all
	}
}

// inStore are objects below the cluster's folder, and below the one that Quorate keeps beside it.
func inStore(own, beside []string) func(Scope) []string {
	return within("s3", func(c Cluster) []string {
		folder, kept := c.store()
		var names []string
		for _, name := range own {
			names = append(names, strings.TrimPrefix(topology.StoreURL(folder, c.Elsewhere, name), "s3://"))
		}
		for _, name := range beside {
			names = append(names, kept+"/"+name)
		}
		return names
	})
}

// regionally keeps calls that know no resources to the regions of the clusters.
func regionally(s Scope) Conditions {
	if regions := s.regions(); len(regions) > 0 {
		return Conditions{"StringEquals": {"aws:RequestedRegion": regions}}
	}
	return nil
}

// observing is all that plans need. None of it can change anything, and none of it opens a key, a secret or a backup,
// but for the copy of Cilium's IPsec keys that kops puts into an addon.
var observing = []grant{
	{id: "Observe", when: regionally, actions: `
		autoscaling:DescribeAutoScalingGroups autoscaling:DescribeLifecycleHooks autoscaling:DescribePolicies
		autoscaling:DescribeScalingActivities autoscaling:DescribeScheduledActions autoscaling:DescribeWarmPool
		cloudwatch:DescribeAlarms cloudwatch:ListTagsForResource
		ec2:DescribeAccountAttributes ec2:DescribeAddresses ec2:DescribeAvailabilityZones ec2:DescribeDhcpOptions ec2:DescribeEgressOnlyInternetGateways ec2:DescribeImages
		ec2:DescribeInstanceStatus ec2:DescribeInstanceTypeOfferings ec2:DescribeInstanceTypes ec2:DescribeInstances ec2:DescribeInternetGateways ec2:DescribeKeyPairs
		ec2:DescribeLaunchTemplateVersions ec2:DescribeLaunchTemplates ec2:DescribeNatGateways ec2:DescribeNetworkInterfaces
		ec2:DescribeRouteTables ec2:DescribeSecurityGroupRules ec2:DescribeSecurityGroups ec2:DescribeSnapshots ec2:DescribeSubnets
		ec2:DescribeVolumes ec2:DescribeVolumesModifications ec2:DescribeVpcAttribute ec2:DescribeVpcs
		elasticloadbalancing:DescribeInstanceHealth elasticloadbalancing:DescribeListeners elasticloadbalancing:DescribeLoadBalancerAttributes
		elasticloadbalancing:DescribeLoadBalancers elasticloadbalancing:DescribeTags elasticloadbalancing:DescribeTargetGroupAttributes
		elasticloadbalancing:DescribeTargetGroups elasticloadbalancing:DescribeTargetHealth
		events:DescribeRule events:ListRuleNamesByTarget events:ListRules events:ListTagsForResource events:ListTargetsByRule
		servicequotas:GetAWSDefaultServiceQuota servicequotas:GetServiceQuota
		sqs:GetQueueAttributes sqs:GetQueueUrl sqs:ListQueueTags`},
	{id: "ReadGlobal", actions: `
		iam:GetAccountAuthorizationDetails iam:GetInstanceProfile iam:GetOpenIDConnectProvider iam:GetRole iam:GetRolePolicy iam:ListAttachedRolePolicies
		iam:ListOpenIDConnectProviders iam:ListRolePolicies iam:ListRoles iam:SimulatePrincipalPolicy
		route53:GetHostedZone route53:ListHostedZonesByName route53:ListResourceRecordSets`},
	{id: "FindImages", actions: "ssm:GetParameter", on: within("ssm", Cluster.images)},
	{id: "DescribeKeys", actions: "kms:DescribeKey kms:GetKeyPolicy kms:ListGrants", on: within("kms", Cluster.keys)},
	{id: "ReadCertificates", actions: "acm:DescribeCertificate", on: within("acm", Cluster.certificates)},
	{id: "ReadLogs", actions: "s3:GetBucketLocation s3:GetBucketPolicy", on: within("s3", Cluster.logs)},
	{id: "CheckIssuerBucket", actions: "s3:GetBucketOwnershipControls s3:GetBucketPolicyStatus", on: within("s3", func(c Cluster) []string { return buckets(c.published()) })},
	{id: "FindState", actions: "s3:GetBucketLocation s3:ListBucket", on: within("s3", func(c Cluster) []string {
		folder, _ := c.store()
		return buckets(slices.Concat(c.elsewhere("cluster-*"), c.secretStores(), []string{folder}))
	})},
	{id: "ReadState", actions: "s3:GetObject", on: inStore([]string{
		"addons/*", "backups/etcd/*/control/etcd-cluster-*", "cluster*", "config", "igconfig/*", "instancegroup/*", "kops-version.txt", "manifests/*",
		"pki/issued/*", "pki/ssh/public/*",
	}, []string{"drift.json", "identity.json", "lease.json", "pause.json", "pki/*", "rendering.json", "restore.json", "rollout.json", "settings.json", "status.json"})},
	{id: "ReadLeader", actions: "s3:GetObject", on: within("s3", func(c Cluster) []string {
		_, kept := c.store()
		return []string{path.Join(path.Dir(kept), "services/*/leader.json")}
	})},
	{id: "ReadBackupVerifications", actions: "s3:GetObject", on: within("s3", Cluster.verifications)},
	{id: "ReadElsewhere", actions: "s3:GetObject", on: within("s3", func(c Cluster) []string { return c.elsewhere("cluster-*") })},
}

// changing is what applying needs besides.
var changing = []grant{
	{id: "Make", on: regional, when: tagged("aws:RequestTag"), actions: `
		autoscaling:CreateAutoScalingGroup
		ec2:AllocateAddress ec2:AuthorizeSecurityGroupEgress ec2:AuthorizeSecurityGroupIngress ec2:CreateDhcpOptions ec2:CreateEgressOnlyInternetGateway
		ec2:CreateInternetGateway ec2:CreateLaunchTemplate ec2:CreateNatGateway ec2:CreateRouteTable ec2:CreateSecurityGroup ec2:CreateSnapshot
		ec2:CreateSubnet ec2:CreateVolume ec2:CreateVpc ec2:ImportKeyPair ec2:RunInstances
		elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:CreateTargetGroup`},
	{id: "TagWhatIsMade", on: ofEC2, when: onCreation("ec2:CreateAction"), actions: "ec2:CreateTags"},
	// A new security group comes with a rule that has no tags. Tagging a foreign rule allows nothing: rules go by their group.
	{id: "TagRules", on: within("ec2", fixed("security-group-rule/*")), when: tagged("aws:RequestTag"), actions: "ec2:CreateTags"},
	{id: "TagBalancers", on: within("elasticloadbalancing", fixed("*")), when: onCreation("elasticloadbalancing:CreateAction"), actions: "elasticloadbalancing:AddTags"},
	{id: "Change", on: regional, when: tagged("aws:ResourceTag"), actions: `
		autoscaling:AttachInstances autoscaling:AttachLoadBalancerTargetGroups autoscaling:AttachLoadBalancers
		autoscaling:CompleteLifecycleAction autoscaling:CreateAutoScalingGroup
		autoscaling:CreateOrUpdateTags autoscaling:DeleteAutoScalingGroup autoscaling:DeleteLifecycleHook autoscaling:DeletePolicy
		autoscaling:DeleteScheduledAction autoscaling:DeleteTags autoscaling:DeleteWarmPool autoscaling:DetachInstances
		autoscaling:DetachLoadBalancerTargetGroups autoscaling:DetachLoadBalancers autoscaling:DisableMetricsCollection
		autoscaling:EnableMetricsCollection autoscaling:PutLifecycleHook autoscaling:PutScalingPolicy autoscaling:PutScheduledUpdateGroupAction
		autoscaling:PutWarmPool autoscaling:ResumeProcesses autoscaling:SuspendProcesses autoscaling:TerminateInstanceInAutoScalingGroup
		autoscaling:UpdateAutoScalingGroup
		ec2:AssociateDhcpOptions ec2:AssociateRouteTable ec2:AssociateSubnetCidrBlock ec2:AssociateVpcCidrBlock ec2:AttachInternetGateway
		ec2:AuthorizeSecurityGroupEgress ec2:AuthorizeSecurityGroupIngress ec2:CreateEgressOnlyInternetGateway ec2:CreateLaunchTemplateVersion
		ec2:CreateNatGateway ec2:CreateRoute ec2:CreateRouteTable ec2:CreateSecurityGroup ec2:CreateSnapshot ec2:CreateSubnet ec2:CreateTags
		ec2:DeleteDhcpOptions ec2:DeleteEgressOnlyInternetGateway ec2:DeleteInternetGateway ec2:DeleteKeyPair ec2:DeleteLaunchTemplate
		ec2:DeleteNatGateway ec2:DeleteRouteTable ec2:DeleteSecurityGroup ec2:DeleteSnapshot ec2:DeleteSubnet ec2:DeleteTags ec2:DeleteVolume
		ec2:DeleteVpc ec2:DetachInternetGateway ec2:DetachVolume ec2:DisassociateRouteTable ec2:DisassociateVpcCidrBlock ec2:ModifyLaunchTemplate
		ec2:ModifySubnetAttribute ec2:ModifyVolume ec2:ModifyVpcAttribute ec2:ReleaseAddress ec2:ReplaceRoute ec2:ReplaceRouteTableAssociation
		ec2:RevokeSecurityGroupEgress ec2:RevokeSecurityGroupIngress ec2:RunInstances ec2:TerminateInstances
		elasticloadbalancing:AddTags elasticloadbalancing:ApplySecurityGroupsToLoadBalancer elasticloadbalancing:AttachLoadBalancerToSubnets
		elasticloadbalancing:ConfigureHealthCheck elasticloadbalancing:CreateListener elasticloadbalancing:CreateLoadBalancerListeners
		elasticloadbalancing:DeleteLoadBalancer elasticloadbalancing:DeleteLoadBalancerListeners elasticloadbalancing:DeleteTargetGroup
		elasticloadbalancing:DeregisterInstancesFromLoadBalancer elasticloadbalancing:DeregisterTargets
		elasticloadbalancing:ModifyLoadBalancerAttributes elasticloadbalancing:ModifyTargetGroup
		elasticloadbalancing:ModifyTargetGroupAttributes elasticloadbalancing:RegisterInstancesWithLoadBalancer elasticloadbalancing:RegisterTargets
		elasticloadbalancing:RemoveTags elasticloadbalancing:SetIpAddressType elasticloadbalancing:SetLoadBalancerListenerSSLCertificate
		elasticloadbalancing:SetSecurityGroups elasticloadbalancing:SetSubnets`},
	// A node leaves its target groups before it is drained.
	{id: "DrainFromGivenTargetGroups", actions: "elasticloadbalancing:DeregisterTargets elasticloadbalancing:RegisterTargets", on: func(s Scope) []string {
		return s.each(Cluster.givenTargetGroups)
	}},
	// Listeners have no tags, neither kops's nor ours.
	{id: "ChangeListeners", actions: "elasticloadbalancing:DeleteListener elasticloadbalancing:ModifyListener", on: within("elasticloadbalancing", func(c Cluster) []string {
		if c.Name == "" {
			return []string{"listener/*"}
		}
		names := []string{"listener/net/" + topology.LoadBalancerName("api", c.Name) + "/*"}
		for _, l := range topology.Of[topology.LoadBalancer](c.Topology) {
			names = append(names, "listener/net/"+l.AWSName+"/*")
		}
		return names
	})},
	// Auto Scaling checks that the creator of a group may start its instances.
	{id: "StartInstances", actions: "ec2:RunInstances", on: within("ec2",
		fixed("image/*", "key-pair/*", "network-interface/*", "snapshot/*", "spot-instances-request/*"))},
	{id: "StartInWhatIsGiven", actions: "ec2:RunInstances", on: within("ec2", func(c Cluster) []string {
		return append(c.given("subnet", "subnet"), c.given("sg", "security-group")...)
	})},
	{id: "BuildInWhatIsGiven", on: within("ec2", func(c Cluster) []string {
		return append(append(c.given("vpc", "vpc"), c.given("subnet", "subnet")...), c.given("eipalloc", "elastic-ip")...)
	}), actions: `ec2:AssociateRouteTable ec2:CreateEgressOnlyInternetGateway ec2:CreateNatGateway ec2:CreateRouteTable ec2:CreateSecurityGroup ec2:CreateSubnet`},
	// Kubernetes finds subnets by their tags. Who may write these may write no others.
	{id: "TagWhatIsGiven", actions: "ec2:CreateTags", on: within("ec2", func(c Cluster) []string { return c.given("subnet", "subnet") }), when: func(Scope) Conditions {
		return Conditions{"ForAllValues:StringLike": {"aws:TagKeys": {"SubnetType", "kubernetes.io/cluster/*", "kubernetes.io/role/*"}}}
	}},
	{id: "ChangeRoles", on: within("iam", func(c Cluster) []string {
		var names []string
		for _, role := range c.roles() {
			names = append(names, "instance-profile/"+role, "role/"+role)
		}
		provider := "oidc-provider/*"
		if c.Name != "" {
			provider += c.Name + "*"
		}
		names = append(names, provider)
		for _, p := range topology.Of[topology.OIDCProvider](c.Topology) {
			if !strings.Contains(p.Issuer, c.Name) {
				names = append(names, "oidc-provider/"+strings.TrimPrefix(topology.InAnyRegion(p.Issuer), "https://"))
			}
		}
		return names
	}), actions: `
		iam:AddClientIDToOpenIDConnectProvider iam:AddRoleToInstanceProfile iam:AttachRolePolicy iam:CreateInstanceProfile iam:CreateOpenIDConnectProvider
		iam:CreateRole iam:DeleteInstanceProfile iam:DeleteOpenIDConnectProvider iam:DeleteRole iam:DeleteRolePermissionsBoundary iam:DeleteRolePolicy
		iam:DetachRolePolicy iam:PutRolePermissionsBoundary iam:PutRolePolicy iam:RemoveClientIDFromOpenIDConnectProvider
		iam:RemoveRoleFromInstanceProfile iam:TagInstanceProfile iam:TagOpenIDConnectProvider iam:TagRole iam:UntagInstanceProfile
		iam:UntagOpenIDConnectProvider iam:UntagRole iam:UpdateAssumeRolePolicy iam:UpdateOpenIDConnectProviderThumbprint`},
	{id: "GiveInstancesTheirRoles", actions: "iam:PassRole", on: within("iam", func(c Cluster) []string {
		names := c.roles()
		for _, p := range topology.Of[topology.InstanceProfile](c.Topology) {
			if topology.Owner(p) == topology.Shared { // its role is mostly called like it
				names = append(names, p.Name)
			}
		}
		for i := range names {
			names[i] = "role/" + names[i]
		}
		return names
	}), when: func(Scope) Conditions {
		return Conditions{"StringLike": {"iam:PassedToService": {"ec2.amazonaws.com*"}}}
	}},
	// AWS makes roles of its own with the first group and the first load balancer of an account.
	{id: "LetAWSMakeItsRoles", actions: "iam:CreateServiceLinkedRole", on: within("iam", fixed("role/aws-service-role/*")), when: func(Scope) Conditions {
		return Conditions{"StringEquals": {"iam:AWSServiceName": {"autoscaling.amazonaws.com", "elasticloadbalancing.amazonaws.com", "spot.amazonaws.com"}}}
	}},
	{id: "ChangeEvents", on: join(
		within("cloudwatch", named("alarm:", topology.AlarmPrefix)),
		within("events", named("rule/", func(cluster string) string { return topology.EventRuleName(cluster, "") })),
		within("sqs", func(c Cluster) []string {
			if c.Name == "" {
				return []string{"*-nth"}
			}
			return []string{topology.TerminationQueueName(c.Name)}
		}),
	), actions: `
		cloudwatch:DeleteAlarms cloudwatch:PutMetricAlarm cloudwatch:TagResource
		events:DeleteRule events:PutRule events:PutTargets events:RemoveTargets events:TagResource
		sqs:CreateQueue sqs:DeleteQueue sqs:SetQueueAttributes sqs:TagQueue`},
	{id: "ChangeNames", actions: "route53:ChangeResourceRecordSets", on: within("route53", fixed("hostedzone/*")), when: func(s Scope) Conditions {
		names := s.each(func(c Cluster) []string {
			var names []string
			for _, r := range topology.Of[topology.DNSRecord](c.Topology) {
				names = append(names, strings.ToLower(r.Name))
			}
			return having("*."+c.Name, names...)
		})
		if len(s.names()) == 0 {
			return nil
		}
		return Conditions{"ForAllValues:StringLike": {"route53:ChangeResourceRecordSetsNormalizedRecordNames": names}}
	}},
	{id: "ChangeWhoSeesNames", actions: "route53:AssociateVPCWithHostedZone route53:DisassociateVPCFromHostedZone", on: within("route53", fixed("hostedzone/*"))},
	{id: "WriteState", actions: "s3:PutObject", on: join(inStore([]string{"*"}, []string{"*"}), within("s3", Cluster.secretStores), within("s3", func(c Cluster) []string { return c.elsewhere("cluster-spec") }))},
	{id: "WriteRestoreCommands", actions: "s3:PutObject", on: within("s3", Cluster.restoreCommands)},
	{id: "KeepIssuerPublic", actions: "s3:GetObjectAcl s3:PutObjectAcl", on: within("s3", Cluster.published)},
	{id: "ReadKeys", actions: "s3:GetObject", on: inStore([]string{"pki/private/*", topology.CiliumPassword, topology.EncryptionConfig}, []string{"*"})},
	{id: "ReadBackups", actions: "s3:GetObject", on: within("s3", Cluster.backupObjects)},
	{id: "RemoveState", actions: "s3:DeleteObject", on: inStore([]string{"instancegroup/*"}, nil)},
	// Services that watch the same repositories agree there which of them leads, and what it must know.
	{id: "LeadServices", actions: "s3:GetObject s3:PutObject", on: within("s3", func(c Cluster) []string {
		_, kept := c.store()
		return []string{path.Join(path.Dir(kept), "services/*")}
	})},
	{id: "EncryptVolumes", actions: "kms:CreateGrant kms:Decrypt kms:DescribeKey kms:GenerateDataKeyWithoutPlaintext",
		on: within("kms", Cluster.keys), when: func(Scope) Conditions {
			return Conditions{"StringLike": {"kms:ViaService": {"ec2.*"}}}
		}},
	{id: "AskWhoChangedSomething", actions: "cloudtrail:LookupEvents", when: regionally},
	// Elastic Load Balancing makes this call in the name of the role that creates a network load balancer.
	{id: "CheckSecurityGroups", actions: "ec2:GetSecurityGroupsForVpc", when: regionally},
	// For quorate doctor. A role that only plans writes nothing, and so leaves no old versions.
	{id: "CheckVersioning", actions: "s3:GetBucketVersioning s3:GetLifecycleConfiguration", on: within("s3", func(c Cluster) []string {
		folder, _ := c.store()
		return buckets([]string{folder})
	})},
}

// named are the things that a service calls after the cluster, whatever comes behind.
func named(kind string, prefix func(cluster string) string) func(Cluster) []string {
	return func(c Cluster) []string {
		if c.Name == "" {
			return []string{kind + "*"}
		}
		return []string{kind + prefix(c.Name) + "*"}
	}
}
