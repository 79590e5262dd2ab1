package desired

import (
	"fmt"
	"strings"
	"testing"
)

// edit changes a manifest by replacing the first occurrence of old with new. If old starts with "*", all occurrences of the rest
// are replaced. If old is empty, new is appended.
type edit struct{ old, new string }

// ruleCase is a set of edits that make the manifest violate a rule. want is the start of the expected problem, from its path on.
type ruleCase struct {
	edits []edit
	want  string
}

func replaceCase(before, after, want string) ruleCase { return ruleCase{[]edit{{before, after}}, want} }

// inClusterSpec adds a line to the spec of the Cluster.
func inClusterSpec(line, want string) ruleCase {
	return replaceCase("  cloudProvider: aws\n", "  cloudProvider: aws\n  "+line+"\n", want)
}

// inNodesSpec adds a line to the spec of the instance group "nodes".
func inNodesSpec(line, want string) ruleCase {
	return replaceCase("  minSize: 3\n  maxSize: 6\n", "  minSize: 3\n  maxSize: 6\n  "+line+"\n", want)
}

const controlPlaneGroupA = "  name: master-a\n  labels: {kops.k8s.io/cluster: k.example.com}\nspec:\n  role: ControlPlane\n"

const etcdMemberA = "    - name: a\n      instanceGroup: master-a\n"

// ruleCases maps the name of each rule to the mistakes that it must find.
var ruleCases = map[string][]ruleCase{
	"the cluster's name is a DNS name": {
		replaceAllCase("k.example.com", "K.example.com", `metadata.name: "K.example.com" is not a DNS name`),
		replaceAllCase("k.example.com", "k.k8s.local", `warning: metadata.name: a name ending in .k8s.local means gossip DNS`),
		replaceAllCase("k.example.com", strings.Repeat("k", 60)+"."+strings.Repeat("k", 50), `metadata.name: the name has 111 characters, and the tag kubernetes.io/cluster/NAME, which identifies the cluster's resources, has room for 106`),
	},
	"the version of kops is tested": {
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/kops-version: 1.38.0}\n",
			`warning: metadata.annotations["quorate.dev/kops-version"]: this Quorate is tested with kops up to 1.37, not with 1.38.0`),
	},
	"annotations for Quorate are known and well-formed": {
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  labels: {quorate.dev/prune: 'false'}\n", `metadata.labels["quorate.dev/prune"]: it belongs under metadata.annotations`),
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {other.dev/x: v, quorate.dev/zzzzzzzz: v}\n", `metadata.annotations["quorate.dev/zzzzzzzz"]: there is no such annotation; write one of quorate.dev/`),
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/deletion: \"true\"}\n", `metadata.annotations["quorate.dev/deletion"]: "true" is not the name of this cluster; to delete the cluster and all its resources write "k.example.com", to keep it remove the annotation`),
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/roll-at: tomorrow}\n", `metadata.annotations["quorate.dev/roll-at"]: "tomorrow" is not a valid time`),
		onGroup("master-a", `quorate.dev/roll-at: "2026-11-21T22:00:00"`, `metadata.annotations["quorate.dev/roll-at"]: "2026-11-21T22:00:00" is not a valid time; write one with its zone`),
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/max-instance-age: 30d}\n", `metadata.annotations["quorate.dev/max-instance-age"]: "30d" is not a duration of at least 24 hours`),
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/kops-version: latest}\n", `metadata.annotations["quorate.dev/kops-version"]: "latest" is not a kops version`),
		upgradeStepsCase("1.33", `"1.33" is not a Kubernetes version; write a list such as "1.32.9,1.33.5"`),
		upgradeStepsCase("1.33.1, v1.33.2", `1.33.1 and v1.33.2 have the same minor version; remove one of them`),
		upgradeStepsCase("1.32.9,1.34.1", `1.34.1 is not an intermediate version of an upgrade to v1.34.2; list only older minor versions`),
		onGroup("nodes", `quorate.dev/max-instance-age: "23h"`, `metadata.annotations["quorate.dev/max-instance-age"]: "23h" is not a duration of at least 24 hours`),
		onGroup("nodes", `quorate.dev/ready-within: "4m"`, `metadata.annotations["quorate.dev/ready-within"]: "4m" is not a duration of at least 5 minutes`),
		replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/prune: \"no\"}\n", `metadata.annotations["quorate.dev/prune"]: "no" is neither "true" nor "false"`),
		alarmsTopicCase("alarms", `"alarms" is not the ARN of an SNS topic; write arn:aws:sns:REGION:ACCOUNT:NAME`),
		alarmsTopicCase("arn:aws:sqs:eu-west-1:123456789012:alarms", `"arn:aws:sqs:eu-west-1:123456789012:alarms" is not the ARN of an SNS topic`),
		alarmsTopicCase("arn:aws:sns:us-east-1:123456789012:alarms", "the topic is in us-east-1 of aws, and alarms of a cluster in eu-west-1"),
		alarmsTopicCase("arn:aws-cn:sns:eu-west-1:123456789012:alarms", "the topic is in eu-west-1 of aws-cn"),
		onGroup("nodes", `quorate.dev/scaling-cpu-target: "0"`, `metadata.annotations["quorate.dev/scaling-cpu-target"]: "0" is not a percentage of CPU`),
		replaceCase("  name: nodes\n", "  name: nodes\n  annotations: {quorate.dev/drain-force-after: 10s}\n", `metadata.annotations["quorate.dev/drain-force-after"]: "10s" is not a duration of at least 5 minutes`),
		replaceCase("  name: master-a\n", "  name: master-a\n  annotations: {quorate.dev/zzz: v}\n", `metadata.annotations["quorate.dev/zzz"]: there is no such annotation`),
	},
	"the cloud is AWS": {
		replaceCase("cloudProvider: aws", "cloudProvider: gce", `spec.cloudProvider: the cloud is "gce", and only aws is supported`),
		replaceCase("  cloudProvider: aws\n", "", `spec.cloudProvider: the cloud is "", and only aws is supported`),
	},
	"the Kubernetes version is well-formed": {
		replaceCase("kubernetesVersion: v1.34.2", "kubernetesVersion: latest", `spec.kubernetesVersion: "latest" is not a Kubernetes version`),
	},
	"the state store is a bucket": {
		replaceCase("s3://state", "gs://state", `spec.configBase: "gs://state.example.com/k.example.com" is not a state store; write s3://BUCKET/k.example.com`),
		replaceCase("  configBase: s3://state.example.com/k.example.com\n", "", `spec.configBase: the cluster has no state store`),
	},
	"file assets and hooks reach a node": {
		inClusterSpec("fileAssets: [{name: a, roles: [Node, Master]}]", `warning: spec.fileAssets[0].roles[1]: kops ignores the role "Master"`),
		inClusterSpec("hooks: [{name: a, roles: [Master, node]}]", `warning: spec.hooks[0].roles[1]: kops ignores the role "node"`),
		inNodesSpec("fileAssets: [{name: a, roles: [Worker]}]", `warning: spec.fileAssets[0].roles[0]: kops ignores the role "Worker"`),
	},
	"locations are remote": {
		inClusterSpec("serviceAccountIssuerDiscovery: {discoveryStore: gs://issuer/k}", `spec.serviceAccountIssuerDiscovery.discoveryStore: "gs://issuer/k" is not a bucket`),
		inClusterSpec("keyStore: /etc/pki", `spec.keyStore: "/etc/pki" is not a bucket`),
		inClusterSpec("secretStore: gs://secrets/k", `spec.secretStore: "gs://secrets/k" is not a bucket`),
		replaceCase("  - name: main\n", "  - name: main\n    backups: {backupStore: /var/backups}\n", `spec.etcdClusters[0].backups.backupStore: "/var/backups" is not a bucket`),
	},
	"there is a network plugin": {
		replaceCase("  networking:\n    calico: {}\n", "", `warning: spec.networking: no network plugin is chosen`),
		replaceCase("calico: {}", "kubenet: {}", `spec.subnets[0].type: kubenet does not work in private subnets`),
	},
	"the API does not use a Classic Load Balancer": {
		replaceCase("      class: Network\n", "", `warning: spec.api.loadBalancer.class: kops has deprecated Classic load balancers`),
		replaceCase("  api:\n    loadBalancer:\n      class: Network\n      type: Public\n", "", `warning: spec.api.loadBalancer.class: kops has deprecated Classic load balancers`),
		replaceCase("      class: Network\n", "      class: Classic\n", `spec.api.loadBalancer.class: kops has deprecated Classic load balancers`),
		{[]edit{{"*k.example.com", "k.k8s.local"}, {"class: Network", "class: Classic"}}, `warning: spec.api.loadBalancer.class: kops has deprecated Classic load balancers, and Quorate cannot replace`},
	},
	"the hosted zone is valid and DNS names are unique": {
		inClusterSpec("dnsZone: example", `spec.dnsZone: "example" is neither the name of a hosted zone`),
		inClusterSpec("masterPublicName: api.internal.k.example.com", `spec.masterPublicName: the cluster has another record api.internal.k.example.com`),
		inClusterSpec("topology: {bastion: {bastionPublicName: api.k.example.com}}", `spec.topology.bastion.bastionPublicName: the cluster has another record api.k.example.com`),
	},
	"there is one readable SSH key": {
		replaceCase("publicKey: ssh-ed25519 ", "publicKey: ", `spec.publicKey: this is not a public key`),
		replaceCase("publicKey: ssh-ed25519 AAAA", "publicKey: ssh-ed25519 ////", `spec.publicKey: this is not a public key`),
		replaceCase("publicKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDhNm3UtyLiCRB/49NGcO4nU5O036FY/jo2coG3XQW+C",
			"publicKey: ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBGsX0fLhLEJH+Lzm5WOkQPJ3A32BLeszoPShOUXYmMKWT+NC4v4af5uO5+tKfA+eFivOM1drMV7Oy7ZAaDe/UfU=",
			`spec.publicKey: EC2 imports RSA and ED25519 keys, not ecdsa-sha2-nistp256`),
		replaceCase("", "---\napiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata: {name: two, labels: {kops.k8s.io/cluster: k.example.com}}\nspec: {publicKey: ssh-rsa AAAA}\n",
			`metadata.name: AWS instances take one SSH key, and the cluster has 2`),
	},
	"all subnets have valid zones in one region": {
		replaceCase("zone: eu-west-1b, type: Private", "zone: eu-west-2b, type: Private", `spec.subnets[1].zone: zone eu-west-2b is not in region eu-west-1`),
		replaceCase("zone: eu-west-1b, type: Private", "zone: eu-west-1, type: Private", `spec.subnets[1].zone: "eu-west-1" is not an availability zone`),
		{[]edit{{subnetLines, "  subnets: []\n"}}, `spec.subnets: the cluster has no subnet with a zone`},
	},
	"CIDRs have valid sizes and do not overlap": {
		replaceCase("networkCIDR: 172.20.0.0/16", "networkCIDR: 172.0.0.0/8", `spec.networkCIDR: 172.0.0.0/8 is not a valid CIDR for a VPC or subnet; AWS accepts IPv4 ranges from /16 to /28`),
		inClusterSpec("additionalNetworkCIDRs: [172.20.128.0/17]", `spec.additionalNetworkCIDRs[0]: 172.20.128.0/17 overlaps 172.20.0.0/16 of spec.networkCIDR`),
		replaceCase("cidr: 172.20.64.0/19", "cidr: 172.20.64.0/29", `spec.subnets[1].cidr: 172.20.64.0/29 is not a valid CIDR`),
		replaceCase("cidr: 172.20.64.0/19", "cidr: 172.20.48.0/20", `spec.subnets[1].cidr: 172.20.48.0/20 overlaps 172.20.32.0/19 of spec.subnets[0].cidr`),
		replaceCase("cidr: 172.20.64.0/19", "cidr: 172.20.64.0/19, ipv6CIDR: '2001:db8::/66'", `spec.subnets[1].ipv6CIDR: 2001:db8::/66 is not a valid CIDR`),
		replaceCase("cidr: 172.20.64.0/19", "cidr: 172.20.64.0/19, ipv6CIDR: /64#100", `spec.subnets[1].ipv6CIDR: /64#100 is not a valid CIDR`),
		{[]edit{{"cidr: 172.20.32.0/19", "cidr: 172.20.32.0/19, ipv6CIDR: /64#a"}, {"cidr: 172.20.64.0/19", "cidr: 172.20.64.0/19, ipv6CIDR: /64#a"}},
			`spec.subnets[1].ipv6CIDR: /64#a overlaps /64#a of spec.subnets[0].ipv6CIDR`},
	},
	"the service range is not too large for the API server": {
		inClusterSpec("serviceClusterIPRange: 100.64.0.0/10", `spec.serviceClusterIPRange: 100.64.0.0/10 is larger than the API server supports; use /12 or smaller`),
		inClusterSpec("serviceClusterIPRange: fd00:5e4f:ce::/64", `spec.serviceClusterIPRange: fd00:5e4f:ce::/64 is larger than the API server supports; use /108 or smaller`),
	},
	"networkID is set if all subnets already exist": {
		{[]edit{{subnetLines, "  subnets: [{name: a, zone: eu-west-1a, type: Private, id: subnet-1}]\n"}}, `spec.subnets[0].id: subnet a exists already, so its VPC does too`},
	},
	"NAT gateways do not share a public IP": {
		{[]edit{{"{name: a,", "{name: a, publicIP: 203.0.113.1,"}, {"{name: b,", "{name: b, publicIP: 203.0.113.1,"}},
			`spec.subnets[1].publicIP: 203.0.113.1 is already the address of the NAT gateway of zone eu-west-1a`},
	},
	"nodes can download what they boot from": {
		{[]edit{{"*type: Private", "type: Public"}, withoutPublicIP("nodes")}, `warning: spec.associatePublicIp: without a public address, a node of group nodes has no way to the internet`},
	},
	"access lists have no duplicates": {
		replaceCase("  - 10.0.0.0/8\n", "  - 10.0.0.0/8\n  - 10.0.0.0/8\n", `spec.sshAccess[1]: 10.0.0.0/8 is listed twice`),
	},
	"there is an etcd cluster main": {
		replaceCase("  - name: main\n", "  - name: leases\n", `spec.etcdClusters: there is no etcd cluster main`),
	},
	"etcd has at most seven members": {
		replaceCase(etcdMemberA, etcdMemberA+extraEtcdMembers(6), `spec.etcdClusters[0].etcdMembers: etcd cluster main has 9 members, and more than 7 only make it slower`),
	},
	"etcd members run on control-plane nodes": {
		replaceCase(etcdMemberA, "    - name: a/b\n      instanceGroup: master-a\n", `spec.etcdClusters[0].etcdMembers[0].name: "a/b" cannot be part of a host name`),
		replaceCase(etcdMemberA, "    - name: a\n      instanceGroup: master-x\n", `spec.etcdClusters[0].etcdMembers[0].instanceGroup: there is no instance group "master-x"`),
		replaceCase(etcdMemberA, "    - name: a\n      instanceGroup: nodes\n", `spec.etcdClusters[0].etcdMembers[0].instanceGroup: group nodes has the role Node`),
	},
	"no two members share an instance": {
		replaceCase(etcdMemberA, "    - name: a\n      instanceGroup: master-b\n", `spec.etcdClusters[0].etcdMembers[1].instanceGroup: members a and b of etcd cluster main are on one instance, group master-b`),
	},
	"etcd clusters do not share a backup store": {
		{[]edit{{"  - name: main\n", "  - name: main\n    backups: {backupStore: s3://b/x}\n"}, {"  - name: events\n", "  - name: events\n    backups: {backupStore: s3://b/x/}\n"}},
			`spec.etcdClusters[1].backups.backupStore: etcd clusters main and events would overwrite each other's backups`},
	},
	"control-plane nodes are spread over zones": {
		replaceCase("subnets: [b]", "subnets: [a]", `spec.etcdClusters[0].etcdMembers: when zone eu-west-1a fails, 2 of the 3 members of etcd cluster main fail with it, the other 1 are not a majority`),
	},
	"group names are valid and unique": {
		replaceCase("  name: bastions\n", "  name: nodes\n", `metadata.name: group nodes is already described at k.yaml:`),
		replaceCase("  name: bastions\n", "  name: for guests\n", `metadata.name: "for guests" cannot name a launch template and its nodes`),
		replaceCase("  name: bastions\n", "  name: a/b\n", `metadata.name: "a/b" cannot name a launch template and its nodes`),
		{[]edit{{"*k.example.com", strings.Repeat("k", 60) + "." + strings.Repeat("k", 40)}, {"  name: nodes\n", "  name: nodes-of-a-team-with-a-long-name\n"}},
			`metadata.name: the launch template of group nodes-of-a-team-with-a-long-name would be named nodes-of-a-team-with-a-long-name.kkk`},
	},
	"a cluster stops as a whole": {
		{controlPlaneAtZero, `spec.maxSize: set quorate.dev/allow-downtime: "true" on the Cluster to stop it`},
		{controlPlaneAtZero, `spec.minSize: the control plane is at zero, and group nodes cannot run without it`},
	},
	"instance types are known": {
		replaceCase("machineType: t3.medium\n  minSize: 3", "machineType: m5.lrage\n  minSize: 3", `spec.machineType: instance type "m5.lrage" is not in Quorate's list, so a plan asks AWS about it; did you mean "m5.large"?`),
	},
	"a control-plane group is one instance in one zone": {
		replaceCase(controlPlaneGroupA+"  image: ami-0123456789abcdef0\n  machineType: t3.medium\n  minSize: 1\n  maxSize: 1\n", controlPlaneGroupA+"  minSize: 1\n  maxSize: 3\n",
			`spec.maxSize: control-plane group master-a has size 1 to 3 and must be exactly one instance`),
		replaceCase(controlPlaneGroupA+"  image: ami-0123456789abcdef0\n  machineType: t3.medium\n  minSize: 1\n  maxSize: 1\n", controlPlaneGroupA+"  minSize: 0\n  maxSize: 0\n",
			`spec.maxSize: control-plane group master-a is at zero while others run`),
		replaceCase("subnets: [a]", "subnets: [a, b]", `spec.subnets: control-plane group master-a has subnets in 2 zones and must be in exactly one`),
		replaceCase("  subnets: [a]\n", "", `spec.subnets: control-plane group master-a has subnets in 0 zones`),
	},
	"AWS cannot terminate control-plane nodes on its own": {
		replaceCase(controlPlaneGroupA, controlPlaneGroupA+"  maxInstanceLifetime: 48h\n", `spec.maxInstanceLifetime: AWS would terminate control-plane nodes by age`),
		replaceCase(controlPlaneGroupA, controlPlaneGroupA+"  maxPrice: \"0.1\"\n", `spec.maxPrice: AWS may reclaim the control-plane node of group master-a`),
		replaceCase(controlPlaneGroupA, controlPlaneGroupA+"  mixedInstancesPolicy: {onDemandAboveBase: 0}\n", `spec.mixedInstancesPolicy.onDemandAboveBase: AWS may reclaim the control-plane node of group master-a`),
	},
	"a group has an image": {
		replaceCase("  image: ami-0123456789abcdef0\n  machineType: t3.medium\n  minSize: 3\n", "  manager: Karpenter\n", `spec.image: group nodes names no image, so Karpenter would replace its nodes`),
		replaceCase(controlPlaneGroupA+"  image: ami-0123456789abcdef0\n", controlPlaneGroupA, `spec.image: group master-a names no image, so it gets kops's current default`),
	},
	"Karpenter is enabled if a group uses it": {
		inNodesSpec("manager: Karpenter", `warning: spec.manager: Karpenter is off, so group nodes gets no instances`),
	},
	"labels and taints are valid in Kubernetes": {
		replaceCase("{pool: general}", "{-pool: general}", `spec.nodeLabels.-pool: "-pool": "general" is not a valid label`),
		replaceCase("{pool: general}", "{Exa_mple/pool: general}", `spec.nodeLabels["Exa_mple/pool"]: "Exa_mple/pool": "general" is not a valid label`),
		replaceCase("{pool: general}", "{pool: all of them}", `spec.nodeLabels.pool: "pool": "all of them" is not a valid label`),
		replaceCase("dedicated=batch:NoSchedule", "dedicated=b/c:NoSchedule", `spec.taints[0]: "dedicated=b/c:NoSchedule" is not a taint`),
		replaceCase("dedicated=batch:NoSchedule", "dedicated=batch", `spec.taints[0]: "dedicated=batch" is not a taint`),
	},
	"instances can be replaced": {
		inNodesSpec("suspendProcesses: [AzRebalance]", `spec.suspendProcesses[0]: "AzRebalance" is not a scaling process; did you mean AZRebalance?`),
		inNodesSpec("suspendProcesses: [AZRebalance, Launch]", `spec.suspendProcesses[1]: while Launch is suspended no instance of group nodes can be replaced`),
	},
	"only groups without etcd members scale": {
		{append(onGroup("nodes", `quorate.dev/scaling-cpu-target: "60"`, "").edits, inNodesSpec("manager: Karpenter", "").edits...), `metadata.annotations["quorate.dev/scaling-cpu-target"]: Karpenter scales this group`},
		onGroup("master-a", `quorate.dev/scaling-cpu-target: "60"`, `metadata.annotations["quorate.dev/scaling-cpu-target"]: control-plane instances run etcd members`),
		{autoscaledByCPU, `metadata.annotations["quorate.dev/scaling-cpu-target"]: the cluster autoscaler scales this group too`},
	},
	"a group with a CPU target has room to scale": {{[]edit{
		{"  name: nodes\n", "  name: nodes\n  annotations: {quorate.dev/scaling-cpu-target: \"60\"}\n"},
		{"  minSize: 3\n  maxSize: 6\n", "  minSize: 3\n  maxSize: 3\n"},
	}, `metadata.annotations["quorate.dev/scaling-cpu-target"]: minSize and maxSize are both 3`}},
	"cloudLabels do not override kops's tags": {
		replaceCase("    team: platform\n", "    KubernetesCluster: other\n", `spec.cloudLabels.KubernetesCluster: kops writes the tag KubernetesCluster itself`),
	},
	"cloudLabels are tags that AWS allows": {
		replaceCase("    team: platform\n", "    AWS:team: platform\n", `AWS reserves the tags that begin with aws:`),
		inNodesSpec("cloudLabels: {"+strings.Repeat("k", 129)+": a}", `the key has 129 characters, and AWS allows 128`),
		inNodesSpec("cloudLabels: {team: "+strings.Repeat("ä", 257)+"}", `spec.cloudLabels.team: the value has 257 characters`),
		inNodesSpec(`cloudLabels: {"": a}`, `the key is empty`),
		inNodesSpec(`cloudLabels: {team: "a\bc"}`, `spec.cloudLabels.team: Auto Scaling does not allow the control character "\b"`),
	},
	"labels and taints fit into the keys of tags": {
		inNodesSpec("nodeLabels: {"+strings.Repeat("k", 81)+"/a: b}", `the key has 83 characters, and the tag that kops makes of it has room for 82`),
		inNodesSpec("taints: ['"+strings.Repeat("k", 81)+"/a=b:NoSchedule']", `spec.taints[0]: the key has 83 characters`),
	},
	"ARNs are valid in the cluster's partition and region": {
		replaceCase("      type: Public\n", "      type: Public\n      sslCertificate: mine\n", `spec.api.loadBalancer.sslCertificate: "mine" is not a valid ACM certificate ARN; write one such as arn:aws:acm:eu-west-1:ACCOUNT:certificate/…`),
		replaceCase("      type: Public\n", "      type: Public\n      sslCertificate: arn:aws:acm:eu-west-1:1:certificate/\n", `spec.api.loadBalancer.sslCertificate: "arn:aws:acm:eu-west-1:1:certificate/" is not a valid ACM certificate ARN`),
		replaceCase("      type: Public\n", "      type: Public\n      sslCertificate: arn:aws:acm:us-east-1:1:certificate/1\n", `spec.api.loadBalancer.sslCertificate: the ACM certificate is in us-east-1 of aws, and cannot be reached from eu-west-1 of aws, where the cluster is`),
		replaceCase("      type: Public\n", "      type: Public\n      sslCertificate: arn:aws-cn:iam::1:server-certificate/c\n", `spec.api.loadBalancer.sslCertificate: the IAM certificate is in aws-cn, and`),
		inNodesSpec("externalLoadBalancers: [{targetGroupArn: \"arn:aws:elasticloadbalancing:eu-west-2:1:targetgroup/t/1\"}]", `spec.externalLoadBalancers[0].targetGroupArn: the target group is in eu-west-2`),
		inClusterSpec("externalPolicies: {node: [\"arn:aws-us-gov:iam::aws:policy/ReadOnlyAccess\"]}", `spec.externalPolicies.node[0]: the IAM policy is in aws-us-gov`),
		inClusterSpec("iam: {permissionsBoundary: \"arn:aws:iam::1:role/r\"}", `spec.iam.permissionsBoundary: "arn:aws:iam::1:role/r" is not a valid IAM policy ARN`),
		inClusterSpec("iam: {serviceAccountExternalPermissions: [{name: a, namespace: b, aws: {policyARNs: [\"arn:aws:s3:::b\"]}}]}", `spec.iam.serviceAccountExternalPermissions[0].aws.policyARNs[0]: "arn:aws:s3:::b" is not a valid IAM policy ARN`),
		inNodesSpec("iam: {profile: \"arn:aws-cn:iam::1:instance-profile/p\"}", `spec.iam.profile: the instance profile is in aws-cn`),
	},
	"KMS keys are in the cluster's region": {
		replaceCase(etcdMemberA, etcdMemberA+"      kmsKeyId: key\n", `spec.etcdClusters[0].etcdMembers[0].kmsKeyId: "key" is not a valid KMS key ARN`),
		replaceCase(etcdMemberA, etcdMemberA+"      kmsKeyId: alias/key\n", `spec.etcdClusters[0].etcdMembers[0].kmsKeyId: the key is used only on an encrypted volume`),
		inNodesSpec("rootVolumeEncryptionKey: arn:aws:kms:us-east-1:1:key/1", `spec.rootVolumeEncryptionKey: the KMS key is in us-east-1`),
		inNodesSpec("volumes: [{device: /dev/xvdd, size: 1, key: \"arn:aws:iam::1:role/r\"}]", `spec.volumes[0].key: "arn:aws:iam::1:role/r" is not a valid KMS key ARN`),
	},
	"volumes are within the limits of EBS": {
		replaceCase(etcdMemberA, etcdMemberA+"      volumeType: st1\n", `spec.etcdClusters[0].etcdMembers[0].volumeType: "st1" is not a volume type`),
		replaceCase(etcdMemberA, etcdMemberA+"      volumeSize: 70000\n", `spec.etcdClusters[0].etcdMembers[0].volumeSize: 70000 GiB is not a valid size for a gp3 volume; use 1 to 65536`),
		replaceCase(etcdMemberA, etcdMemberA+"      volumeIops: 16000\n", `spec.etcdClusters[0].etcdMembers[0].volumeIops: a gp3 volume of 20 GiB cannot have 16000 IOPS; the limit is 500 per GiB, and 80000 in total`),
		replaceCase(etcdMemberA, etcdMemberA+"      volumeType: io1\n      volumeIops: 2000\n", `spec.etcdClusters[0].etcdMembers[0].volumeIops: a io1 volume of 20 GiB cannot have 2000 IOPS; the limit is 50 per GiB`),
		replaceCase(etcdMemberA, etcdMemberA+"      volumeSize: 1000\n      volumeIops: 16000\n      volumeThroughput: 3000\n", `spec.etcdClusters[0].etcdMembers[0].volumeThroughput: 3000 MiB/s need 12000 IOPS, and no gp3 volume has more than 2000 MiB/s`),
		replaceCase(etcdMemberA, etcdMemberA+"      volumeThroughput: 1000\n", `spec.etcdClusters[0].etcdMembers[0].volumeThroughput: 1000 MiB/s need 4000 IOPS`),
		inNodesSpec("volumes: [{device: /dev/xvdd, size: 100, type: st1}]", `spec.volumes[0].size: 100 GiB is not a valid size for a st1 volume; use 125 to 16384`),
		inNodesSpec("rootVolumeSize: -1", `spec.rootVolumeSize: -1 GiB is not a valid size for a gp3 volume`),
		inNodesSpec("volumes: [{device: /dev/xvdd, size: 1, type: x}]", `spec.volumes[0].type: "x" is not a volume type`),
	},
	"additional volumes have valid, unique device names": {
		inNodesSpec("volumes: [{device: d, size: 1}]", `spec.volumes[0].device: "d" is not a valid device name for an EBS volume`),
		inNodesSpec("volumes: [{device: /dev/xvda, size: 1}]", `spec.volumes[0].device: /dev/xvda is already used by the root volume or another volume`),
		inNodesSpec("volumes: [{device: /dev/xvdd, size: 1}, {device: /dev/xvdd, size: 1}]", `spec.volumes[1].device: /dev/xvdd is already used by the root volume or another volume`),
	},
	"maxPrice is a positive number": {
		inNodesSpec("maxPrice: cheap", `spec.maxPrice: "cheap" is not a price`),
		inNodesSpec("maxPrice: \"-1\"", `spec.maxPrice: "-1" is not a price`),
	},
	"sizes are not negative": {
		replaceCase("minSize: 3", "minSize: -1", `spec.minSize: group nodes has minSize -1; use 0 or more`),
	},
}

const subnetLines = `  subnets:
  - {name: a, zone: eu-west-1a, type: Private, cidr: 172.20.32.0/19}
  - {name: b, zone: eu-west-1b, type: Private, cidr: 172.20.64.0/19}
  - {name: c, zone: eu-west-1c, type: Private, cidr: 172.20.96.0/19}
  - {name: utility-a, zone: eu-west-1a, type: Utility, cidr: 172.20.0.0/22}
  - {name: utility-b, zone: eu-west-1b, type: Utility, cidr: 172.20.4.0/22}
  - {name: utility-c, zone: eu-west-1c, type: Utility, cidr: 172.20.8.0/22}
`

// upgradeStepsCase sets the upgrade-steps annotation on the Cluster.
func upgradeStepsCase(versions, want string) ruleCase {
	return replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/upgrade-steps: \""+versions+"\"}\n", `metadata.annotations["quorate.dev/upgrade-steps"]: `+want)
}

// onGroup adds an annotation to a group.
func onGroup(name, annotation, want string) ruleCase {
	return replaceCase("  name: "+name+"\n", "  name: "+name+"\n  annotations: {"+annotation+"}\n", want)
}

func alarmsTopicCase(topic, want string) ruleCase {
	return replaceCase("  name: k.example.com\n", "  name: k.example.com\n  annotations: {quorate.dev/alarms-topic: \""+topic+"\"}\n", `metadata.annotations["quorate.dev/alarms-topic"]: `+want)
}

// replaceAllCase replaces a text in all documents.
func replaceAllCase(before, after, want string) ruleCase {
	return ruleCase{[]edit{{"*" + before, after}}, want}
}

func extraEtcdMembers(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "    - name: x%d\n      instanceGroup: x%d\n", i, i)
	}
	return b.String()
}

// applyEdits returns the edited manifest. It fails the test if an edit matches nothing, because that case would test nothing.
func applyEdits(t *testing.T, manifest string, edits []edit) string {
	t.Helper()
	for _, e := range edits {
		old, all := strings.CutPrefix(e.old, "*")
		switch {
		case old == "":
			manifest += e.new
		case !strings.Contains(manifest, old):
			t.Fatalf("the manifest has no %q to edit", old)
		case all:
			manifest = strings.ReplaceAll(manifest, old, e.new)
		default:
			manifest = strings.Replace(manifest, old, e.new, 1)
		}
	}
	return manifest
}

var controlPlaneAtZero = []edit{{"*minSize: 1\n  maxSize: 1\n", "minSize: 0\n  maxSize: 0\n"}}

// Each rule runs alone on manifests that violate it. The golden files verify that the unedited manifest is valid.
func TestEveryRuleReportsItsViolations(t *testing.T) {
	good := string(readFile(t, "testdata/clusters/private.yaml"))
	known := map[string]bool{}
	for _, rule := range rules {
		known[rule.name] = true
		if len(ruleCases[rule.name]) == 0 {
			t.Errorf("no test case for the rule: %s", rule.name)
		}
		for _, c := range ruleCases[rule.name] {
			t.Run(rule.name+"/"+c.want, func(t *testing.T) {
				var found report
				for _, m := range assembleManifests("", []File{{"k.yaml", []byte(applyEdits(t, good, c.edits))}}, nil, &report{}) {
					rule.check(m, &found)
				}
				if !strings.Contains(listProblems(found.problems), ": "+c.want) {
					t.Errorf("want %q, got:\n%s", c.want, listProblems(found.problems))
				}
			})
		}
	}
	for name := range ruleCases {
		if !known[name] {
			t.Errorf("there are test cases for %q, but no rule has that name", name)
		}
	}
}

func TestRuleNamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, rule := range rules {
		if seen[rule.name] {
			t.Errorf("duplicate rule name: %s", rule.name)
		}
		seen[rule.name] = true
	}
}

func TestSummaryShowsSyntaxErrorBeforeItsConsequences(t *testing.T) {
	const cluster = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: a.example.com}\n"
	_, problems := Build([]File{{Name: "cluster.yaml", Data: []byte(cluster)}, {Name: "groups.yaml", Data: []byte("kind: [")}})
	if got := SummarizeProblems(problems).Whole; len(problems) < 2 || !strings.Contains(got, "not valid YAML") {
		t.Errorf("summary = %q, want the YAML error out of several problems: %v", got, problems)
	}
}
