package topology

import "reflect"

// originalFields has the JSON names of the fields that each struct had when it was first released. Stored hashes cover them in
// this order, so a row never changes. See [StableJSON] for how to add a field.
var originalFields = map[reflect.Type][]string{
	reflect.TypeFor[AccessLog](): {
		"bucket", "prefix", "interval",
	},
	reflect.TypeFor[Alarm](): {
		"name", "description", "watches", "loadBalancer", "namespace", "metric", "statistic", "comparison", "threshold",
		"period", "periods", "datapoints", "missingData", "alarmActions", "okActions", "noDataActions", "enabled", "tags",
		"ownership",
	},
	reflect.TypeFor[AutoScalingGroup](): {
		"name", "role", "launchTemplate", "template", "follows", "kubernetesVersion", "bootFiles", "bootFilesPending",
		"bootHash", "mixed", "min", "max", "subnets", "zones", "targetGroups", "classicLoadBalancers", "metrics",
		"protectFromScaleIn", "suspendedProcesses", "maxInstanceLifetime", "capacityRebalance", "balancerHealth", "warmPool",
		"formerTags", "tags", "ownership",
	},
	reflect.TypeFor[BlockDevice](): {
		"device", "ephemeral", "type", "sizeGiB", "iops", "throughput", "encrypted", "kmsKey", "deleteOnTermination",
	},
	reflect.TypeFor[BootFile](): {
		"path", "content",
	},
	reflect.TypeFor[Bounds](): {
		"min", "max",
	},
	reflect.TypeFor[ClassicCheck](): {
		"target", "interval", "timeout", "healthyThreshold", "unhealthyThreshold",
	},
	reflect.TypeFor[ClassicELB](): {
		"name", "awsName", "internal", "subnets", "securityGroups", "listeners", "healthCheck", "crossZone", "idleTimeout",
		"drainingTimeout", "accessLog", "tags", "ownership",
	},
	reflect.TypeFor[ClassicListener](): {
		"port", "protocol", "instancePort", "instanceProtocol", "certificate",
	},
	reflect.TypeFor[DHCPOptions](): {
		"name", "domainName", "domainNameServers", "tags", "ownership",
	},
	reflect.TypeFor[DNSRecord](): {
		"name", "type", "zone", "alias", "values", "ttl", "ownership",
	},
	reflect.TypeFor[EgressOnlyGateway](): {
		"name", "vpc", "tags", "ownership",
	},
	reflect.TypeFor[ElasticIP](): {
		"name", "tags", "ownership",
	},
	reflect.TypeFor[EventRule](): {
		"name", "pattern", "enabled", "target", "tags", "ownership",
	},
	reflect.TypeFor[HostedZone](): {
		"name", "enclosing", "private",
	},
	reflect.TypeFor[IAMRole](): {
		"name", "trustPolicy", "provider", "inlinePolicies", "managedPolicies", "permissionsBoundary", "tags", "ownership",
	},
	reflect.TypeFor[InlinePolicy](): {
		"name", "document",
	},
	reflect.TypeFor[InstanceOverride](): {
		"instanceType", "requirements",
	},
	reflect.TypeFor[InstanceProfile](): {
		"name", "role", "tags", "ownership",
	},
	reflect.TypeFor[InstanceRequirements](): {
		"vcpus", "memoryMiB", "excluded", "burstable",
	},
	reflect.TypeFor[InternetGateway](): {
		"name", "vpc", "tags", "ownership",
	},
	reflect.TypeFor[KeyPair](): {
		"name", "publicKey", "tags", "ownership",
	},
	reflect.TypeFor[LaunchTemplate](): {
		"name", "image", "instanceType", "keyPair", "instanceProfile", "securityGroups", "associatePublicIP", "ipv6Addresses",
		"blockDevices", "httpTokens", "httpHopLimit", "metadataIPv6", "monitoring", "ebsOptimized", "cpuCredits", "tenancy",
		"spot", "userData", "userDataPending", "etcdSetup", "tags", "untaggedInterfaces", "ownership",
	},
	reflect.TypeFor[LifecycleHook](): {
		"name", "group", "transition", "defaultResult", "heartbeat", "ownership",
	},
	reflect.TypeFor[Listener](): {
		"loadBalancer", "port", "protocol", "targetGroup", "certificate", "sslPolicy", "ownership",
	},
	reflect.TypeFor[LoadBalancer](): {
		"name", "awsName", "internal", "subnets", "securityGroups", "crossZone", "accessLog", "addressType", "tags",
		"ownership",
	},
	reflect.TypeFor[MixedInstances](): {
		"overrides", "onDemandStrategy", "onDemandBase", "onDemandPercent", "spotStrategy", "spotPools", "spotMaxPrice",
	},
	reflect.TypeFor[NATGateway](): {
		"name", "subnet", "elasticIP", "tags", "ownership",
	},
	reflect.TypeFor[NodePool](): {
		"name", "replicas", "max", "template", "ownership", "closed",
	},
	reflect.TypeFor[OIDCProvider](): {
		"issuer", "clientIDs", "thumbprints", "tags", "ownership",
	},
	reflect.TypeFor[Queue](): {
		"name", "retention", "policy", "tags", "ownership",
	},
	reflect.TypeFor[Route](): {
		"destination", "target",
	},
	reflect.TypeFor[RouteTable](): {
		"name", "vpc", "routes", "subnets", "tags", "ownership",
	},
	reflect.TypeFor[ScalingPolicy](): {
		"name", "group", "type", "metric", "target", "scaleIn", "enabled", "ownership",
	},
	reflect.TypeFor[SecurityGroup](): {
		"name", "description", "vpc", "tags", "ownership",
	},
	reflect.TypeFor[SecurityGroupRule](): {
		"group", "direction", "protocol", "fromPort", "toPort", "cidr", "peer", "prefixList", "tags", "ownership",
		"forService",
	},
	reflect.TypeFor[SpotOptions](): {
		"maxPrice", "durationMinutes", "interruption",
	},
	reflect.TypeFor[StoreFile](): {
		"path", "content", "public", "pending", "karpenter", "with", "ipsecAddon", "ownership",
	},
	reflect.TypeFor[StoreSecret](): {
		"path", "ownership",
	},
	reflect.TypeFor[Subnet](): {
		"name", "vpc", "zone", "cidr", "ipv6CIDR", "assignIPv6", "dns64", "hostnameType", "resourceNameA", "resourceNameAAAA",
		"tags", "ownership",
	},
	reflect.TypeFor[SubnetMapping](): {
		"subnet", "privateIPv4", "allocation",
	},
	reflect.TypeFor[TargetGroup](): {
		"name", "vpc", "port", "protocol", "healthProtocol", "healthPath", "healthInterval", "healthyThreshold",
		"unhealthyThreshold", "deregistrationDelay", "connectionTermination", "tags", "ownership",
	},
	reflect.TypeFor[VPC](): {
		"name", "cidr", "amazonIPv6", "dnsSupport", "dnsHostnames", "dhcpOptions", "tags", "ownership",
	},
	reflect.TypeFor[VPCCIDR](): {
		"vpc", "cidr", "ownership",
	},
	reflect.TypeFor[Volume](): {
		"name", "etcdCluster", "member", "members", "zone", "type", "sizeGiB", "iops", "throughput", "encrypted", "kmsKey",
		"tags", "ownership",
	},
	reflect.TypeFor[WarmPool](): {
		"state", "minSize", "maxPrepared", "reuse", "removing",
	},
	reflect.TypeFor[ZoneAssociation](): {
		"zone", "vpc", "ownership",
	},
}
