//go:build integration

package kops

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/kopstest"
)

// A trait is an aspect in which clusters differ. A cluster has at most one variant of each trait.
type trait []variant

// A variant is one option of a trait. It can require or exclude variants that were chosen earlier. Both conditions are
// substrings of variant names, where a comma means "or" and & means "and".
type variant struct {
	name               string
	flags              string // for kops create cluster
	edits              []edit
	extraDocuments     string   // additional YAML documents
	replacements       []string // pairs of old and new text to replace in the manifest
	requires, excludes string
}

// requiredTraits are the traits that every cluster has.
var requiredTraits = []trait{
	{
		{name: "three zones", flags: threeZones},
		{name: "three zones", flags: threeZones},
		{name: "one zone", flags: oneZone},
		{name: "three zones, one control-plane node", flags: "--zones=us-east-1a,us-east-1b,us-east-1c --control-plane-zones=us-east-1b"},
		{name: "five zones", flags: "--zones=us-east-1a,us-east-1b,us-east-1c,us-east-1d,us-east-1e --control-plane-zones=us-east-1a,us-east-1b,us-east-1c,us-east-1d,us-east-1e"},
		{name: "three zones, five control-plane nodes", flags: threeZones + " --control-plane-count=5"},
	},
	{
		{name: "public", flags: public},
		{name: "private", flags: "--topology=private"},
		{name: "private with bastion", flags: private},
	},
	{
		{name: "own VPC"},
		{name: "own VPC"},
		{name: "own VPC in another range", flags: "--network-cidr=10.40.0.0/16"},
		{name: "IPv6", flags: "--ipv6"},
		{name: "given VPC", flags: "--network-id=$vpc", excludes: "five zones"},
		{name: "given VPC and subnets", flags: "--network-id=$vpc --subnets=$public", requires: "public", excludes: "five zones,one zone"},
		{name: "given VPC and subnets", flags: "--network-id=$vpc --subnets=$private --utility-subnets=$public", requires: "private", excludes: "five zones,one zone"},
	},
	{
		{name: "Cilium", flags: "--networking=cilium"},
		{name: "Cilium with encryption", flags: "--networking=cilium", edits: []edit{{"Cluster", "{certManager: {enabled: true}, kubeProxy: {enabled: false}, networking: {cilium: {enableNodePort: true, hubble: {enabled: true}, enableEncryption: true, encryptionType: wireguard}}}"}}, excludes: "IPv6"},
		{name: "Calico", flags: "--networking=calico"},
		{name: "Calico with VXLAN", flags: "--networking=calico", edits: []edit{{"Cluster", "networking: {calico: {encapsulationMode: vxlan, mtu: 8912, typhaReplicas: 3}}"}}, excludes: "IPv6"},
		{name: "Amazon VPC", flags: "--networking=amazonvpc", excludes: "IPv6"},
		{name: "Cilium in ENI mode", flags: "--networking=cilium", edits: []edit{{"Cluster", "networking: {cilium: {ipam: eni}}"}}, excludes: "IPv6"},
		{name: "Cilium with etcd", flags: "--networking=cilium-etcd", excludes: "IPv6"},
		{name: "kindnet", flags: "--networking=kindnet"},
		{name: "Flannel", flags: "--networking=flannel", excludes: "IPv6"},
		{name: "kube-router", flags: "--networking=kube-router", excludes: "IPv6"},
		{name: "kubenet", flags: "--networking=kubenet", requires: "public", excludes: "IPv6,given"},
		{name: "another plugin", flags: "--networking=cni"},
	},
	{
		{name: "no DNS, network balancer", flags: noDNS},
		{name: "no DNS, internal network balancer", flags: noDNS + " --api-loadbalancer-type=internal", requires: "private"},
		{name: "DNS only", flags: privateDNS},
		{name: "DNS, network balancer", flags: privateDNS + " --api-loadbalancer-type=public"},
		{name: "DNS, internal network balancer", flags: privateDNS + " --api-loadbalancer-type=internal", requires: "private"},
		{name: "DNS, classic balancer", flags: privateDNS + " --api-loadbalancer-type=public --api-loadbalancer-class=classic", excludes: "IPv6"},
	},
	{
		{name: "Kubernetes 1.35"},
		{name: "Kubernetes 1.35"},
		{name: "Kubernetes 1.36", edits: []edit{{"Cluster", "kubernetesVersion: 1.36.1"}}},
		{name: "Kubernetes 1.34", edits: []edit{{"Cluster", "kubernetesVersion: v1.34.8"}}},
		{name: "Kubernetes 1.33", edits: []edit{{"Cluster", "kubernetesVersion: 1.33.12"}}},
		{name: "Kubernetes 1.31", edits: []edit{{"Cluster", "kubernetesVersion: 1.31.14"}}},
	},
}

const kmsKeyARN = "arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"

// optionalTraits are traits that a cluster has with a probability of 50%.
var optionalTraits = []trait{
	// Traits of the cluster.
	{{name: "labels", edits: []edit{{"Cluster", "cloudLabels: {Owner: John Doe, team/cost-center: a@b}"}}}},
	{
		{name: "access", excludes: "bastion", edits: []edit{{"Cluster", "{sshAccess: [198.51.100.0/24, pl-66666666], kubernetesApiAccess: [198.51.100.0/24, pl-44444444, 10.0.0.0/8]}"}}},
		{name: "node ports", edits: []edit{{"Cluster", "{nodePortAccess: [1.2.3.4/32, 10.20.30.0/24], sshAccess: []}"}}},
	},
	{
		{name: "more policies", edits: []edit{{"Cluster", `{additionalPolicies: {node: '[{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["*"]}]', control-plane: '[{"Effect": "Allow", "Action": "sns:Publish", "Resource": "*"}]'}}`}}},
		{name: "policies of AWS", edits: []edit{{"Cluster", "externalPolicies: {node: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess'], control-plane: ['arn:aws:iam::aws:policy/CloudWatchReadOnlyAccess'], bastion: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess']}"}}},
	},
	{
		{name: "no termination handler", edits: []edit{{"Cluster", "nodeTerminationHandler: {enabled: false}"}}},
		{name: "termination handler on nodes", edits: []edit{{"Cluster", "nodeTerminationHandler: {enabled: true, enableSQSTerminationDraining: false}"}}},
		{name: "termination handler with a tag", edits: []edit{{"Cluster", "nodeTerminationHandler: {enabled: true, enableRebalanceDraining: true, managedASGTag: drain-me}"}}},
	},
	{
		{name: "certificates and metrics", edits: []edit{{"Cluster", "{certManager: {enabled: true}, metricsServer: {enabled: true}}"}}},
		{name: "ingress", edits: []edit{{"Cluster", "{certManager: {enabled: true}, awsLoadBalancerController: {enabled: true, enableWAFv2: true}}"}}},
		{name: "snapshots", edits: []edit{{"Cluster", "{certManager: {enabled: true}, snapshotController: {enabled: true}, metricsServer: {enabled: true, insecure: true}}"}}},
	},
	{
		{name: "autoscaler", edits: []edit{{"Cluster", "clusterAutoscaler: {enabled: true, expander: least-waste}"}, {"Node", "{minSize: 0, maxSize: 9}"}}},
		{name: "autoscaler with priorities", edits: []edit{{"Cluster", "clusterAutoscaler: {enabled: true, expander: priority}"}, {"Node", "{autoscalePriority: 20}"}}},
		{name: "autoscaler with priorities of its own", edits: []edit{{"Cluster", "clusterAutoscaler: {enabled: true, expander: priority, customPriorityExpanderConfig: {'50': [.*spot.*], '10': [.*]}, podAnnotations: {team: platform}}"}}},
		{name: "autoscaler that leaves nodes alone", edits: []edit{{"Cluster", "clusterAutoscaler: {enabled: true}"}, {"Node", "{autoscale: false}"}}},
	},
	{{name: "local DNS", edits: []edit{{"Cluster", "{kubeDNS: {provider: CoreDNS, nodeLocalDNS: {enabled: true}}, nodeProblemDetector: {enabled: true}}"}}}},
	{
		{name: "roles of accounts", flags: "--discovery-store=s3://" + discoveryBucket + "/" + name, edits: []edit{{"Cluster",
			"iam: {serviceAccountExternalPermissions: [{name: web, namespace: default, aws: {policyARNs: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess']}}, " +
				`{name: jobs, namespace: 'batch-*', aws: {inlinePolicy: '[{"Effect": "Allow", "Action": ["sqs:*"], "Resource": ["*"]}]'}}]}`}}},
		{name: "roles by webhook", flags: "--discovery-store=s3://" + discoveryBucket + "/" + name, edits: []edit{{"Cluster", "{certManager: {enabled: true}, podIdentityWebhook: {enabled: true}, iam: {permissionsBoundary: 'arn:aws:iam::123456789012:policy/given'}}"}}},
	},
	{
		{name: "fast etcd", edits: []edit{{"Cluster", "etcdClusters: {etcdMembers: {volumeSize: 30, volumeType: io1, volumeIops: 900}}"}}},
		{name: "big etcd", edits: []edit{{"Cluster", "etcdClusters: {etcdMembers: {volumeSize: 50, volumeType: gp3, volumeIops: 4000, volumeThroughput: 250}, cpuRequest: 300m}"}}},
		{name: "etcd with a key", edits: []edit{{"Cluster", "etcdClusters: {etcdMembers: {encryptedVolume: true, kmsKeyId: '" + kmsKeyARN + "'}, manager: {backupRetentionDays: 30}}"}}},
		{name: "busy etcd", edits: []edit{{"Cluster", "etcdClusters: {manager: {backupInterval: 30m0s, logLevel: 4, listenMetricsURLs: ['http://0.0.0.0:8081'], env: [{name: ETCD_MANAGER_HOURLY_BACKUPS_RETENTION, value: 1d}]}}"}}},
		{name: "open etcd", edits: []edit{{"Cluster", "etcdClusters: {etcdMembers: {encryptedVolume: false, volumeType: gp2}}"}}},
	},
	{{name: "settings", edits: []edit{{"Cluster", "{containerd: {logLevel: warn, registryMirrors: {docker.io: ['https://mirror.example.com']}}, kubelet: {maxPods: 200, evictionHard: 'memory.available<5%'}, " +
		"kubeAPIServer: {auditLogPath: /var/log/audit.log, auditLogMaxAge: 10, serviceNodePortRange: 28000-32767}, kubeControllerManager: {terminatedPodGCThreshold: 100}, sysctlParameters: [vm.max_map_count=262144]}"}}}},
	{
		{name: "logins and webhooks", edits: []edit{{"Cluster", "{kubeAPIServer: {oidcIssuerURL: 'https://login.example.com', oidcClientID: kubernetes, oidcUsernameClaim: email, featureGates: {MutatingAdmissionPolicy: 'false'}}, additionalSans: [k8s.example.org]}"}}},
		{name: "instances with software", edits: []edit{{"Cluster", "{packages: [nfs-common], ntp: {managed: false}, useHostCertificates: true, cloudConfig: {awsEBSCSIDriver: {volumeAttachLimit: 20}, manageStorageClasses: false}}"}}},
	},
	{{name: "images by way of a mirror", edits: []edit{{"Cluster", "assets: {containerProxy: mirror.example.com}"}}}},
	{{name: "a proxy", requires: "private", edits: []edit{{"Cluster", "egressProxy: {httpProxy: {host: proxy.example.com, port: 3128}, excludes: example.org}"}}}},
	{
		{name: "names of services", excludes: "no DNS", edits: []edit{{"Cluster", "externalDns: {provider: external-dns}"}}},
		{name: "names of ingresses", excludes: "no DNS", edits: []edit{{"Cluster", "externalDns: {watchIngress: true}"}}},
		{name: "another name of the API", excludes: "no DNS", edits: []edit{{"Cluster", "masterPublicName: k8s.example.com"}}},
	},
	{{name: "range of services", requires: "own VPC", excludes: "Amazon VPC", edits: []edit{{"Cluster", "serviceClusterIPRange: 100.70.0.0/16"}}}},
	{{name: "networks without tags", requires: "given VPC and subnets", edits: []edit{{"Cluster", "DisableSubnetTags: true"}}}},
	{{name: "names of old", replacements: []string{
		"control-plane-us-east-1", "master-us-east-1", "name: a\n", "name: us-east-1a\n", "name: b\n", "name: us-east-1b\n", "name: c\n", "name: us-east-1c\n",
	}}},
	{{name: "files and hooks", edits: []edit{{"Cluster", "{fileAssets: [{name: motd, path: /etc/motd, content: hello, roles: [Node]}], hooks: [{name: hello.service, roles: [Master], before: [kubelet.service], manifest: \"Type=oneshot\\nExecStart=/bin/true\"}]}"}}}},
	{
		{name: "pace", edits: []edit{{"Cluster", "{rollingUpdate: {maxUnavailable: 2}, updatePolicy: external}"}}},
		{name: "pace of nodes", edits: []edit{{"Node", "{rollingUpdate: {maxSurge: 25%, drainAndTerminate: false}, updatePolicy: external}"}}},
	},
	{{name: "bastion's entry", requires: "bastion", excludes: "IPv6", edits: []edit{{"Cluster", "topology: {bastion: {idleTimeoutSeconds: 600, loadBalancer: {type: Internal}}}"}, {"Bastion", "{minSize: 1, maxSize: 2}"}}}},
	{
		{name: "balancer across zones", requires: "balancer", edits: []edit{{"Cluster", "api: {loadBalancer: {crossZoneLoadBalancing: true}}"}}},
		{name: "balancer for all", requires: "classic balancer", edits: []edit{{"Cluster", "api: {loadBalancer: {useForInternalApi: true, idleTimeoutSeconds: 900}}"}}},
		{name: "balancer with a certificate", requires: "network balancer", edits: []edit{{"Cluster", "api: {loadBalancer: {sslCertificate: 'arn:aws:acm:us-east-1:123456789012:certificate/1234', sslPolicy: ELBSecurityPolicy-2016-08}}"}}},
		{name: "balancer with a log", requires: "network balancer", edits: []edit{{"Cluster", "api: {loadBalancer: {accessLog: {bucket: " + discoveryBucket + ", bucketPrefix: logs}}}"}}},
		{name: "classic balancer with a log", requires: "classic balancer", edits: []edit{{"Cluster", "api: {loadBalancer: {accessLog: {bucket: " + discoveryBucket + ", interval: 60}}}"}}},
		{name: "balancer with an address", requires: "one zone&public&network balancer", excludes: "IPv6,subnets", edits: []edit{{"Cluster", "api: {loadBalancer: {subnets: [{name: us-east-1a, allocationId: $address}]}}"}}},
		{name: "balancer with an inner address", requires: "one zone&own VPC&internal", excludes: "another range", edits: []edit{{"Cluster", "api: {loadBalancer: {subnets: [{name: us-east-1a, privateIPv4Address: 172.20.200.9}]}}"}}},
		{name: "balancer with a group", requires: "given VPC", excludes: "DNS only", edits: []edit{{"Cluster", "api: {loadBalancer: {additionalSecurityGroups: [$group]}}"}}},
	},
	{
		{name: "way out elsewhere", requires: "private", excludes: "subnets,IPv6", edits: []edit{{"Private", "egress: External"}}},
		{name: "way out by transit gateway", requires: "private", excludes: "subnets,IPv6", edits: []edit{{"Private", "egress: tgw-0123456789abcdef0"}}},
		{name: "way out by an address", requires: "private", excludes: "subnets,IPv6,three,five", edits: []edit{{"Private", "egress: $address"}}},
		{name: "way out by a gateway", requires: "private&given VPC", excludes: "subnets,IPv6", edits: []edit{{"Private", "egress: $nat"}}},
		{name: "more routes", requires: "private", excludes: "subnets", edits: []edit{{"Private", "additionalRoutes: [{cidr: 192.168.0.0/16, target: tgw-0123456789abcdef0}]"}}},
		{name: "more routes to gateways", requires: "private&given VPC", excludes: "subnets", edits: []edit{{"Private", "additionalRoutes: [{cidr: 192.168.0.0/16, target: $gateway}]"}}},
	},
	{{name: "more ranges", requires: "own VPC", edits: []edit{{"Cluster", "additionalNetworkCIDRs: [10.1.0.0/16, 10.2.0.0/16]"}}}},
	{
		{name: "AWS accounts", edits: []edit{{"Cluster", "authentication: {aws: {backendMode: CRD, clusterID: made}}"}}},
		{name: "AWS roles", edits: []edit{{"Cluster", "authentication: {aws: {backendMode: CRD, identityMappings: [{arn: 'arn:aws:iam::123456789012:role/Developer', username: 'dev:{{SessionNameRaw}}', groups: [dev]}]}}"}}},
	},
	{
		{name: "key", extraDocuments: "---\napiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata: {name: admin, labels: {kops.k8s.io/cluster: " + name + "}}\nspec: {publicKey: " + publicKey + "}\n"},
		{name: "no key", edits: []edit{{"Cluster", "sshKeyName: ''"}}},
		{name: "given key", edits: []edit{{"Cluster", "sshKeyName: given"}}},
	},
	{{name: "object", extraDocuments: "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: motd, namespace: default}\ndata: {text: hello}\n"}},
	{{name: "group of all zones", extraDocuments: "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: nodes, labels: {kops.k8s.io/cluster: " + name + "}}\n" +
		"spec: {role: Node, image: " + image + ", machineType: m5.large, minSize: 3, maxSize: 9, subnets: [us-east-1a, us-east-1b, us-east-1c]}\n", requires: "three zones"}},
	{{name: "spot group", extraDocuments: "---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: spot, labels: {kops.k8s.io/cluster: " + name + "}}\n" +
		"spec: {role: Node, image: " + image + ", machineType: m5.large, maxPrice: '0.05', minSize: 0, maxSize: 4, subnets: [us-east-1b], instanceInterruptionBehavior: terminate, nodeLabels: {spot: 'true'}}\n", requires: "three zones,five zones"}},

	// Traits of instance groups.
	{
		{name: "standard credits", edits: []edit{{"Node", "{machineType: t3.medium, cpuCredits: standard}"}}},
		{name: "Graviton", edits: []edit{{"Node", "{machineType: m6gd.large, image: '" + strings.Replace(image, "amd64", "arm64", 1) + "'}"}}},
		{name: "instance store", edits: []edit{{"Node", "{machineType: c5d.xlarge, tenancy: dedicated}"}}},
		{name: "GPU", edits: []edit{{"Cluster", "containerd: {nvidiaGPU: {enabled: true}}"}, {"Node", "{machineType: g4dn.xlarge, containerd: {nvidiaGPU: {enabled: true}}}"}}},
		{name: "GPU everywhere", edits: []edit{{"Cluster", "containerd: {nvidiaGPU: {enabled: true}}"}, {"Node", "{machineType: g4dn.xlarge, taints: ['nvidia.com/gpu=yes:NoExecute']}"}}},
	},
	{
		{name: "spot", edits: []edit{{"Node", "{maxPrice: '0.05', spotDurationInMinutes: 60}"}}},
		{name: "mixed", excludes: "Graviton,GPU", edits: []edit{{"Node", "mixedInstancesPolicy: {instances: [t3.large, t3a.large], onDemandAboveBase: 5, spotInstancePools: 3}"}}},
		{name: "mixed spot", excludes: "Graviton,GPU", edits: []edit{{"Node", "{maxPrice: '0.05', mixedInstancesPolicy: {instances: [m5.large, m5a.large], onDemandBase: 1, onDemandAboveBase: 0, spotAllocationStrategy: price-capacity-optimized}, capacityRebalance: true}"}}},
		{name: "by need", excludes: "Graviton,GPU,credits", edits: []edit{{"Node", "mixedInstancesPolicy: {instanceRequirements: {cpu: {min: '2', max: '8'}, memory: {min: 4G, max: 16G}}, onDemandBase: 0, onDemandAboveBase: 50}"}}},
		{name: "warm pool", excludes: "spot", edits: []edit{{"Node", "warmPool: {minSize: 1, maxSize: 3, enableLifecycleHook: true}"}}},
		{name: "warm pools", excludes: "spot", edits: []edit{{"Cluster", "warmPool: {maxSize: 2}"}}},
	},
	{
		{name: "fast disk", edits: []edit{{"Node", "{rootVolumeSize: 200, rootVolumeType: io1, rootVolumeIops: 2000, rootVolumeOptimization: true}"}}},
		{name: "disk with a key", edits: []edit{{"Node", "{rootVolumeEncryption: true, rootVolumeEncryptionKey: '" + kmsKeyARN + "', rootVolumeThroughput: 200}"}}},
		{name: "open disk", edits: []edit{{"Node", "{rootVolumeEncryption: false, rootVolumeDeleteOnTermination: false, rootVolumeType: gp2}"}}},
	},
	{ // one volume at a time: with several, kops randomly reports a change in their order
		{name: "mounted disk", edits: []edit{{"Node", "{volumes: [{device: /dev/xvdd, size: 20, type: gp2, encrypted: true, deleteOnTermination: false}], volumeMounts: [{device: /dev/xvdd, filesystem: ext4, path: /data}]}"}}},
		{name: "further disk", edits: []edit{{"Node", "volumes: [{device: /dev/xvde, size: 30, iops: 3000, throughput: 200}]"}}},
	},
	{
		{name: "more groups", requires: "given VPC", edits: []edit{{"Node", "additionalSecurityGroups: [$group]"}, {"Master", "additionalSecurityGroups: [$group]"}}},
		{name: "another group", requires: "given VPC", edits: []edit{{"Node", "securityGroupOverride: $group"}}},
		{name: "no public addresses", requires: "public", edits: []edit{{"Node", "associatePublicIp: false"}}},
	},
	{{name: "labels of nodes", edits: []edit{{"Node", "{cloudLabels: {team: web}, nodeLabels: {team: web, example.com/tier: front}, taints: ['dedicated=web:NoSchedule']}"}, {"Master", "cloudLabels: {team: platform}"}}}},
	{{name: "settings of nodes", edits: []edit{{"Node", "{kubelet: {maxPods: 50, systemReserved: {cpu: 100m, memory: 200Mi}, imageGCHighThresholdPercent: 75}, sysctlParameters: [net.core.somaxconn=1024], packages: [nfs-common], " +
		"hooks: [{name: pull.service, execContainer: {image: 'registry.example.com/pull:1', command: [pull]}}]}"}}}},
	{{name: "scaling", edits: []edit{{"Node", "{suspendProcesses: [AZRebalance], instanceProtection: true, maxInstanceLifetime: 720h, detailedInstanceMonitoring: true}"}}}},
	{
		{name: "open metadata", edits: []edit{{"Node", "instanceMetadata: {httpTokens: optional, httpPutResponseHopLimit: 3}"}, {"Master", "instanceMetadata: {httpTokens: required}"}}},
		{name: "user data", edits: []edit{{"Node", "{compressUserData: true, additionalUserData: [{name: hello.sh, type: text/x-shellscript, content: \"#!/bin/sh\\necho hello\\n\"}]}"}}},
	},
	{
		{name: "given target group", requires: "given VPC", edits: []edit{{"Node", "externalLoadBalancers: [{targetGroupArn: '$target'}]"}}},
		{name: "given classic balancer", edits: []edit{{"Node", "externalLoadBalancers: [{loadBalancerName: given}]"}, {"Master", "externalLoadBalancers: [{loadBalancerName: given}]"}}},
	},
	{
		{name: "given profile", edits: []edit{{"Node", "iam: {profile: 'arn:aws:iam::123456789012:instance-profile/given'}"}}},
		{name: "given profile of control-plane nodes", edits: []edit{{"Master", "iam: {profile: 'arn:aws:iam::123456789012:instance-profile/given'}"}}},
	},
}

// generatedCluster is a random but realistic cluster.
type generatedCluster struct {
	name           string // the names of its variants
	flags          string
	edits          []edit
	extraDocuments string
	replacements   []string
}

// generateCluster returns a random cluster. The same seed gives the same cluster.
func generateCluster(seed uint64) generatedCluster {
	random := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // it is for variety
	var c generatedCluster
	for _, t := range requiredTraits {
		c.addVariant(random, t)
	}
	for _, t := range optionalTraits {
		if random.IntN(2) == 0 {
			c.addVariant(random, t)
		}
	}
	return c
}

// addVariant adds a random variant of t that is compatible with the earlier choices, if there is one.
func (c *generatedCluster) addVariant(random *rand.Rand, t trait) {
	for _, i := range random.Perm(len(t)) {
		v := t[i]
		if v.requires != "" && !c.hasVariant(v.requires) || v.excludes != "" && c.hasVariant(v.excludes) {
			continue
		}
		c.name += "; " + v.name
		c.flags += " " + v.flags
		c.edits = append(c.edits, v.edits...)
		c.extraDocuments += v.extraDocuments
		c.replacements = append(c.replacements, v.replacements...)
		return
	}
}

func (c *generatedCluster) hasVariant(words string) bool {
	for alternative := range strings.SplitSeq(words, ",") {
		missing := slices.DeleteFunc(strings.Split(alternative, "&"), func(word string) bool { return strings.Contains(c.name, word) })
		if len(missing) == 0 {
			return true
		}
	}
	return false
}

// manifest creates the existing resources that the cluster may refer to, and returns the cluster's manifest.
func (c *generatedCluster) manifest(t *testing.T, w *kopstest.World) string {
	t.Helper()
	ids := createExistingResources(t, w, strings.Contains(c.name, "given VPC and subnets"))
	var edits []edit
	for _, e := range c.edits {
		edits = append(edits, edit{e.target, ids.Replace(e.text)})
	}
	return strings.NewReplacer(c.replacements...).Replace(applyEdits(t, generateManifest(t, w, ids.Replace(c.flags)), edits) + c.extraDocuments)
}
