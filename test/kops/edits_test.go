//go:build integration

package kops

import (
	"strings"

	"github.com/quorate/quorate/internal/condition"
)

// A history is the life of one cluster. kops and Quorate both take each step, from the state that kops has left after the last.
type history struct {
	name string
	// flags are for kops create cluster.
	flags string
	steps []step
	// refusals are tried after the first step.
	refusals []refusal
	// handovers leave one of the cluster's resources to someone else. Each starts from the result of the first step.
	handovers []step
	// endsInDeletion makes both tools delete the cluster after the last step.
	endsInDeletion bool
}

// A step is also played backwards. An edit that cannot be undone needs a step of its own, because it stops the whole revert.
type step struct {
	name string
	// edits may name IDs in the syntax of [expandIDs].
	edits []edit
	// sshKey replaces the SSHCredential.
	sshKey string
	// byHand has calls in the syntax of [callAWS], one to a line. They reach the fields that no manifest can change.
	byHand string
	// kops is the version from this step on.
	kops string
	// kopsFlags are for kops update cluster.
	kopsFlags []string

	// In a handover, Quorate may delete more than kops only of the types in drops.
	isHandover bool
	drops      []string
}

// A refusal is an edit that Quorate must refuse before its first write.
type refusal struct {
	code condition.MessageID
	edit edit
	// protects is why Quorate refuses although kops would go ahead. It is empty if kops refuses too.
	protects string
}

const (
	otherPublicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJPhmvfhcFxFoTyVKnaGM4bpzxIrqIyvF6vtGSQ2M5vX you@example.com"
	certificate    = "arn:aws:acm:us-east-1:123456789012:certificate/"
	subnetA        = "{name: us-east-1a, zone: us-east-1a, type: Public, cidr: 172.20.0.0/19}"
	subnetB        = "{name: us-east-1b, zone: us-east-1b, type: Public, cidr: 172.20.32.0/19}"
	utilitySubnet  = "{name: utility, zone: us-east-1a, type: Utility, cidr: 172.20.64.0/19}"
	privateSubnet  = "{name: inner, zone: us-east-1a, type: Private, cidr: 172.20.96.0/19}"
	memberA        = "etcdMembers: [{name: a, instanceGroup: control-plane-us-east-1a, encryptedVolume: true}]"
	etcdMain       = "{name: main, " + memberA + "}"
	withBalancer   = oneZone + " " + public + " --networking=cilium --api-loadbalancer-type=public " + privateDNS
)

var toInternalAPI = edit{"Cluster", "{api: {loadBalancer: {type: Internal}}, subnets: [" + subnetA +
	", {name: inner, zone: us-east-1a, type: Private, cidr: 172.20.96.0/19, egress: External}]}"}

// keepRoles gets kops past a role that the manifests no longer have. It would delete the role's policies, and then fail for good
// to delete the role, which is still in its instance profile.
var keepRoles = []string{"--lifecycle-overrides=IAMRole=ExistsAndWarnIfChanges"}

// partsOfBastions are the types of resources that only the instances of a bastion group need.
var partsOfBastions = []string{"iam-role", "iam-instance-profile", "security-group", "security-group-rule"}

// histories begins with the one that make test-all runs.
var histories = []history{{
	name: "labels", flags: oneZone + " " + public + " --networking=cilium " + noDNS,
	steps: []step{
		{name: "create", sshKey: publicKey, edits: []edit{{"Cluster", "cloudLabels: {team: web}"}, {"Node", "maxSize: 3"}}},
		{name: "replace a label and the key and the machine type", sshKey: otherPublicKey, edits: []edit{
			{"Cluster", "cloudLabels: null"},
			{"Cluster", "cloudLabels: {owner: shop}"},
			{"Node", "machineType: m5.large"},
		}},
	},
	refusals:       []refusal{{condition.NetworkWouldBeCut, edit{"Cluster", "{kubeProxy: null, networking: {cilium: null, calico: {}}}"}, "access"}},
	endsInDeletion: true,
}, {
	name: "groups", flags: withBalancer,
	steps: []step{
		{name: "create", edits: []edit{{"Cluster", "subnets: [" + subnetA + "]"}}},
		{name: "add a zone", edits: []edit{{"Cluster", "subnets: [" + subnetA + ", " + subnetB + "]"}}},
		{name: "grow the volumes", edits: []edit{
			{"Cluster", "etcdClusters: {etcdMembers: {volumeSize: 30, volumeIops: 4000, volumeThroughput: 250}}"},
		}},
		{name: "add settings", edits: []edit{
			{"Cluster", "additionalNetworkCIDRs: [10.7.0.0/16]"},
			{"Node", "{minSize: 2, maxSize: 4, subnets: [us-east-1a, us-east-1b], suspendProcesses: [AZRebalance], instanceProtection: true}"},
			{"Node", "{maxInstanceLifetime: 720h, externalLoadBalancers: [{loadBalancerName: given}], warmPool: {maxSize: 1}}"},
			{"Node", "{rootVolumeSize: 200, rootVolumeOptimization: true, cpuCredits: standard, detailedInstanceMonitoring: true}"},
			{"Node", "{instanceMetadata: {httpTokens: optional, httpPutResponseHopLimit: 3}, associatePublicIp: false}"},
			{"Node", "image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251101"},
		}},
		{name: "mix instance types beside the warm pool", edits: []edit{
			{"Node", "{mixedInstancesPolicy: {instances: [t3.large, t3a.large]}, capacityRebalance: true}"},
		}},
		{name: "remove settings", edits: []edit{
			{"Cluster", "additionalNetworkCIDRs: null"},
			{"Node", "{suspendProcesses: null, instanceProtection: false, maxInstanceLifetime: null, externalLoadBalancers: null, warmPool: null}"},
		}},
		{name: "change the spot share", edits: []edit{
			{"Node", "mixedInstancesPolicy: {onDemandBase: 1, onDemandAboveBase: 0, spotAllocationStrategy: capacity-optimized}"},
		}},
		{name: "use one spot type", edits: []edit{
			{"Node", "{mixedInstancesPolicy: null, maxPrice: '0.05', tenancy: dedicated}"},
		}},
	},
	refusals: []refusal{
		{condition.VPCRangeImmutable, edit{"Cluster", "networkCIDR: 172.20.0.0/17"}, ""},
		{condition.SubnetImmutable, edit{"Public", "cidr: 172.20.64.0/19"}, ""},
		{condition.VolumeImmutable, edit{"Cluster", "etcdClusters: {etcdMembers: {encryptedVolume: false}}"}, ""},
		{condition.VolumeShrinks, edit{"Cluster", "etcdClusters: {etcdMembers: {volumeSize: 10}}"}, ""},
		{condition.EtcdMemberRenamed, edit{"Cluster", "etcdClusters: {etcdMembers: {name: z}}"}, "data"},
		{condition.EtcdBackupsMoved, edit{"Cluster", "etcdClusters: [" + etcdMain + ", {name: events, " + memberA + ", backups: {backupStore: 's3://kops-state/moved'}}]"}, "data"},
		{condition.EtcdVersionSkips, edit{"Cluster", "etcdClusters: {version: 3.5.21}"}, "quorum"},
		{condition.EtcdClusterAdded, edit{"Cluster", "etcdClusters: [" + etcdMain + ", {name: events, " + memberA + "}, {name: leases, " + memberA + "}]"}, "quorum"},
		{condition.EtcdClusterRemoved, edit{"Cluster", "etcdClusters: [" + etcdMain + "]"}, ""},
		{condition.LoadBalancerScheme, toInternalAPI, ""},
		{condition.ClassicDeprecated, edit{"Cluster", "api: {loadBalancer: {class: Classic}}"}, "access"},
		{condition.APINameUnresolved, edit{"Cluster", "api: {loadBalancer: null, dns: {}}"}, "access"},
		{condition.WorkersBehindTLS, edit{"Cluster", "api: {loadBalancer: {useForInternalApi: true, sslCertificate: '" + certificate + "1'}}"}, "access"},
		{condition.APIRecordWouldGoStale, edit{"Cluster", "topology: {dns: {type: None}}"}, "access"},
		{condition.ServiceRangeMoved, edit{"Cluster", "serviceClusterIPRange: 100.70.0.0/16"}, "access"},
		{condition.PodRangeMoved, edit{"Cluster", "podCIDR: 100.100.0.0/16"}, "access"},
		{condition.ClusterDomainMoved, edit{"Cluster", "clusterDNSDomain: other.local"}, "access"},
		{condition.IssuerChanged, edit{"Cluster", "kubeAPIServer: {serviceAccountIssuer: 'https://issuer.example.com'}"}, "access"},
		{condition.SecretsMoved, edit{"Cluster", "secretStore: s3://kops-state/hidden"}, "access"},
		{condition.KubernetesDowngrade, edit{"Cluster", "kubernetesVersion: 1.34.8"}, "data"},
		{condition.SpotControlPlane, edit{"Master", "mixedInstancesPolicy: {instances: [t3.medium], onDemandAboveBase: 0}"}, "quorum"},
	},
	endsInDeletion: true,
}, {
	name: "access", flags: withBalancer + " --discovery-store=s3://" + discoveryBucket + "/" + name,
	steps: []step{
		{name: "create", edits: []edit{{"Cluster", "cloudLabels: {team: web}"}}},
		{name: "grant", edits: []edit{
			{"Cluster", "cloudLabels: null"},
			{"Cluster", "{cloudLabels: {owner: shop}, sshAccess: [198.51.100.0/24], nodePortAccess: [10.20.30.0/24], masterPublicName: k8s.example.com}"},
			{"Cluster", `additionalPolicies: {node: '[{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["*"]}]'}`},
			{"Cluster", "externalPolicies: {node: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess']}"},
			{"Cluster", "{iam: {permissionsBoundary: 'arn:aws:iam::123456789012:policy/given'}, serviceAccountIssuerDiscovery: {additionalAudiences: [shop]}}"},
			{"Cluster", "api: {loadBalancer: {crossZoneLoadBalancing: true, accessLog: {bucket: " + discoveryBucket + ", bucketPrefix: logs}}}"},
			{"Cluster", "api: {loadBalancer: {sslCertificate: '" + certificate + "1', sslPolicy: ELBSecurityPolicy-2016-08}}"},
		}},
		{name: "revoke", edits: []edit{
			{"Cluster", "{additionalPolicies: null, externalPolicies: null, nodePortAccess: null, serviceAccountIssuerDiscovery: {additionalAudiences: null}}"},
			{"Cluster", "{iam: {permissionsBoundary: null}, api: {loadBalancer: {crossZoneLoadBalancing: false, accessLog: null}}}"},
		}, byHand: "iam UpdateOpenIDConnectProviderThumbprint OpenIDConnectProviderArn=<iam-oidc-provider/> ThumbprintList.member.1=" + strings.Repeat("a", 40)},
	},
	endsInDeletion: true,
}, {
	name: "drift", flags: oneZone + " " + private + " --networking=calico --ipv6 " + noDNS,
	steps: []step{
		{name: "create", sshKey: publicKey},
		{name: "add a label and an etcd setting", edits: []edit{
			{"Cluster", "cloudLabels: {team: web}"},
			{"Cluster", "etcdClusters: {manager: {backupRetentionDays: 30}}"},
		}},
		{name: "correct", byHand: `ec2 ModifyVpcAttribute VpcId=<vpc/made> EnableDnsHostnames.Value=false
ec2 ModifyVpcAttribute VpcId=<vpc/made> EnableDnsSupport.Value=false
ec2 AssociateDhcpOptions VpcId=<vpc/made> DhcpOptionsId=default
ec2 ModifySubnetAttribute SubnetId=<subnet/dualstack> AssignIpv6AddressOnCreation.Value=false
ec2 ModifySubnetAttribute SubnetId=<subnet/dualstack> PrivateDnsHostnameTypeOnLaunch=ip-name
ec2 ModifySubnetAttribute SubnetId=<subnet/dualstack> EnableResourceNameDnsARecordOnLaunch.Value=false
ec2 ModifySubnetAttribute SubnetId=<subnet/dualstack> EnableResourceNameDnsAAAARecordOnLaunch.Value=false
ec2 ModifySubnetAttribute SubnetId=<subnet/us-east-1a> EnableDns64.Value=false
ec2 ReplaceRoute RouteTableId=<route-table/private> DestinationCidrBlock=0.0.0.0/0 GatewayId=<internet-gateway/made>
elbv2 ModifyTargetGroup TargetGroupArn=<target-group/kops-controller> HealthCheckProtocol=TCP HealthyThresholdCount=5 UnhealthyThresholdCount=5 HealthCheckIntervalSeconds=30
elbv2 ModifyTargetGroupAttributes TargetGroupArn=<target-group/tcp> Attributes.member.1.Key=deregistration_delay.timeout_seconds Attributes.member.1.Value=5 Attributes.member.2.Key=deregistration_delay.connection_termination.enabled Attributes.member.2.Value=false
elbv2 SetSecurityGroups LoadBalancerArn=<load-balancer/api> SecurityGroups.member.1=<security-group/nodes>
elbv2 SetIpAddressType LoadBalancerArn=<load-balancer/api> IpAddressType=ipv4
iam UpdateAssumeRolePolicy RoleName=nodes.` + name + ` PolicyDocument={"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ssm.amazonaws.com"},"Action":"sts:AssumeRole"}]}
iam RemoveRoleFromInstanceProfile InstanceProfileName=nodes.` + name + ` RoleName=nodes.` + name + `
autoscaling DisableMetricsCollection AutoScalingGroupName=` + workers + ` Metrics.member.1=GroupMaxSize
autoscaling DetachLoadBalancerTargetGroups AutoScalingGroupName=bastions.` + name + ` TargetGroupARNs.member.1=<target-group/bastion>
autoscaling PutLifecycleHook AutoScalingGroupName=` + workers + ` LifecycleHookName=nodes-us-east-1a-NTHLifecycleHook HeartbeatTimeout=60 DefaultResult=ABANDON
sqs SetQueueAttributes {"QueueUrl":"` + queueURL + `","Attributes":{"MessageRetentionPeriod":"600"}}
events PutRule {"Name":"` + name + `-ASGLifecycle","State":"DISABLED","EventPattern":"{\"source\":[\"aws.s3\"]}"}`},
	},
	handovers: []step{{name: "all egress with IPv6", edits: []edit{
		{"Private", "egress: External"},
		{"DualStack", "egress: External"},
		{"Utility", "egress: External"},
	}}},
	endsInDeletion: true,
}, {
	name: "classic", flags: withBalancer + " --api-loadbalancer-class=classic",
	steps: []step{
		{name: "create", edits: []edit{{"Cluster", "{cloudLabels: {team: web}, subnets: [" + subnetA + "]}"}}},
		{name: "add a zone", edits: []edit{{"Cluster", "subnets: [" + subnetA + ", " + subnetB + "]"}}},
		{name: "change settings", edits: []edit{
			{"Cluster", "cloudLabels: null"},
			{"Cluster", "cloudLabels: {owner: shop}"},
			{"Cluster", "api: {loadBalancer: {crossZoneLoadBalancing: true, idleTimeoutSeconds: 900, accessLog: {bucket: " + discoveryBucket + ", interval: 60}}}"},
		}, byHand: `elb ApplySecurityGroupsToLoadBalancer LoadBalancerName=api-made-example-com-snfg1a SecurityGroups.member.1=<security-group/nodes>
elb DeleteLoadBalancerListeners LoadBalancerName=api-made-example-com-snfg1a LoadBalancerPorts.member.1=443
elb ModifyLoadBalancerAttributes LoadBalancerName=api-made-example-com-snfg1a LoadBalancerAttributes.ConnectionDraining.Enabled=true LoadBalancerAttributes.ConnectionDraining.Timeout=20
elb ConfigureHealthCheck LoadBalancerName=api-made-example-com-snfg1a HealthCheck.Target=TCP:443 HealthCheck.Interval=30 HealthCheck.Timeout=5 HealthCheck.HealthyThreshold=2 HealthCheck.UnhealthyThreshold=2`},
	},
	handovers: []step{{name: "the load balancer", edits: []edit{
		{"Cluster", "api: {loadBalancer: {class: Network}}"},
		{"Master", "externalLoadBalancers: [{loadBalancerName: api-made-example-com-snfg1a}]"},
	}}},
	refusals:       []refusal{{condition.ClassicImmutable, toInternalAPI, ""}},
	endsInDeletion: true,
}, {
	name: "versions", flags: oneZone + " " + public + " --networking=cilium " + noDNS,
	steps: []step{
		{name: "create", edits: []edit{{"Cluster", "{kubernetesVersion: 1.33.9, subnets: [" + subnetA + ", " + subnetB + "]}"}}},
		{name: "change the volume type", edits: []edit{{"Cluster", "etcdClusters: {etcdMembers: {volumeType: io1, volumeIops: 900}}"}}},
		{name: "upgrade Kubernetes", edits: []edit{{"Cluster", "kubernetesVersion: 1.34.8"}}},
		{name: "give the subnets IPv6 ranges", edits: []edit{
			{"Cluster", "subnets: [" + subnetA + ", {name: us-east-1b, zone: us-east-1b, type: Public, cidr: 172.20.32.0/19, ipv6CIDR: '/64#1'}]"},
		}},
	},
	refusals: []refusal{
		{condition.ControlPlaneMoves, edit{"Master", "subnets: [us-east-1b]"}, ""},
		{condition.LoadBalancerSubnets, edit{"Cluster", "api: {loadBalancer: {subnets: [{name: us-east-1a}]}}"}, ""},
	},
}, {
	name: "sharing", flags: oneZone + " " + private + " --networking=cilium " + noDNS,
	steps: []step{
		{name: "create", sshKey: publicKey},
		{name: "remove the bastion", kopsFlags: keepRoles, edits: []edit{removeBastions, {"Cluster", "topology: {bastion: null}"}}},
	},
	handovers: []step{
		{name: "the egress", edits: []edit{{"Private", "egress: External"}}},
		{name: "the NAT gateway", edits: []edit{{"Private", "egress: <natgateway/us-east-1a>"}}},
		{name: "the Elastic IP", edits: []edit{{"Private", "egress: <elastic-ip/us-east-1a>"}}},
		{name: "the VPC", edits: []edit{{"Cluster", "networkID: <vpc/made>"}}},
		{name: "the subnets", edits: []edit{
			{"Cluster", "networkID: <vpc/made>"},
			{"Private", "id: <subnet/us-east-1a>"},
			{"Utility", "id: <subnet/utility>"},
		}},
		{name: "security groups", edits: []edit{
			{"Node", "securityGroupOverride: <security-group/nodes>"},
			{"Cluster", "api: {loadBalancer: {securityGroupOverride: <security-group/api-elb>}}"},
		}},
		{name: "the instance profile", kopsFlags: keepRoles, edits: []edit{{"Node", "iam: {profile: '<iam-instance-profile/nodes>'}"}}},
		{name: "the key pair", edits: []edit{{"Cluster", "sshKeyName: 'kubernetes." + name + "-" + publicKeyFingerprint + "'"}}},
		{name: "the target group", kopsFlags: keepRoles, drops: partsOfBastions, edits: []edit{
			removeBastions,
			{"Cluster", "topology: {bastion: null}"},
			{"Node", "externalLoadBalancers: [{targetGroupArn: '<target-group/bastion>'}]"},
		}},
	},
}, {
	name: "egress", flags: oneZone + " " + public + " --networking=cilium " + noDNS,
	steps: []step{
		{name: "create", edits: []edit{{"Cluster", "subnets: [" + subnetA + ", " + utilitySubnet + ", " + privateSubnet + "]"}}},
		{name: "remove the private subnet", edits: []edit{{"Cluster", "subnets: [" + subnetA + ", " + utilitySubnet + "]"}}},
	},
}}

// upgradeHistories returns a history through the given versions of kops, with Route 53 and with dns: None.
func upgradeHistories(versions []string) []history {
	var steps []step
	for _, version := range versions {
		steps = append(steps, step{name: "kops " + version, kops: version, edits: []edit{{"Cluster", "kubernetesVersion: 1.32.9"}}})
	}
	return []history{
		{name: "upgrades with Route 53", flags: withBalancer, steps: steps},
		{name: "upgrades without DNS", flags: oneZone + " " + public + " --networking=cilium " + noDNS, steps: steps},
	}
}
