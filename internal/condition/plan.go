package condition

// This file has the codes for changes that a plan refuses, and the reasons that it gives for others.

// The code ChangeForbidden, and its messages.
var (
	CodeChangeForbidden = defineCode("ChangeForbidden",
		"AWS, etcd or Kubernetes cannot make this change to a running cluster, or it would break the cluster. Revert it.")

	AnotherVPC = CodeChangeForbidden.define("AnotherVPC", message{
		actor:       Author,
		text:        "AWS cannot move {what} to another VPC; {do}",
		remedy:      "restore networkID in the Cluster",
		goal:        "to use another VPC, create a second cluster there, and move the workloads",
		explanation: "The VPC of this resource is fixed when it is created.",
	})

	APINameUnresolved = CodeChangeForbidden.define("APINameUnresolved", message{
		actor:       Author,
		text:        "without the load balancer, the API's DNS name would not resolve until the instances are replaced; {do}",
		remedy:      "restore api.loadBalancer",
		goal:        "to close the API to the internet, narrow kubernetesApiAccess, or create a second cluster without a load balancer",
		explanation: "The Kubernetes API would be unreachable.",
	})

	BastionSubnets = CodeChangeForbidden.define("BastionSubnets", message{
		actor: Author,
		text:  "the bastion's load balancer would leave one of its subnets, whose address clients may use; {do}",
		remedy: "keep that subnet, its type and the control plane's subnets, and give a new subnet in its zone the same type and a " +
			"name that sorts later",
		goal: "to move the bastion, remove it in one commit, and add it again in the next",
		explanation: "No field lists the subnets of this load balancer. kops chooses one in each zone: by type, then one of the " +
			"control plane, and then by name.",
	})

	ClassicDeprecated = CodeChangeForbidden.define("ClassicDeprecated", message{
		actor: Author,
		text:  "the API uses a network load balancer, and kops has deprecated Classic ones; {do}",
		remedy: "restore api.loadBalancer.class: Network (or, while the API's DNS record still points to the Classic one, delete " +
			"the network load balancer by hand)",
		goal:        "to have a Classic one all the same, create a second cluster",
		explanation: "A cluster cannot migrate back to a Classic load balancer.",
	})

	ClassicImmutable = CodeChangeForbidden.define("ClassicImmutable", message{
		actor:  Author,
		text:   "AWS cannot change it on a Classic load balancer without closing the port; {do}",
		remedy: "restore api.loadBalancer.{field}",
		goal:   "to change it, also set api.loadBalancer.class: Network, which takes a cluster with a hosted zone",
		explanation: "API clients would lose their connections. A cluster with a hosted zone can migrate to a network load balancer " +
			"instead, with api.loadBalancer.class: Network.",
	})

	ClassicWithoutDNS = CodeChangeForbidden.define("ClassicWithoutDNS", message{
		actor: Author,
		text: "without DNS, clients and nodes reach the API at the Classic load balancer's address, which a network load " +
			"balancer cannot take over; {do}",
		remedy: "restore api.loadBalancer.class and topology.dns",
		goal: "to migrate, change the class while the cluster has a hosted zone, or else do it with kops and import the cluster " +
			"again",
		explanation: "Clients and nodes would keep using the old address. A cluster with a hosted zone can migrate first, and give up " +
			"its DNS records afterwards. Migrate a gossip cluster with kops, and import it again.",
	})

	ClusterDomainMoved = CodeChangeForbidden.define("ClusterDomainMoved", message{
		actor:       Author,
		text:        "running pods would keep resolving names under {old}, and fail; {do}",
		remedy:      "set clusterDNSDomain: {old}",
		goal:        "to use another domain, create a second cluster, and move the workloads",
		explanation: "Cluster DNS serves only one domain.",
	})

	ControlPlaneMoves = CodeChangeForbidden.define("ControlPlaneMoves", message{
		actor: Author,
		text: "an etcd volume cannot leave its zone, so a control-plane group moves only if its member can be replaced, which " +
			"takes three members; {do}",
		remedy:      "restore subnets in its InstanceGroup",
		goal:        "to move it, first grow the control plane to three nodes",
		explanation: "An EBS volume is tied to its availability zone. See docs/how-to/replace-an-etcd-member.md.",
	})

	EtcdBackupsMoved = CodeChangeForbidden.define("EtcdBackupsMoved", message{
		actor:  Author,
		text:   "with a different backup store, etcd-manager would initialize etcd {etcd} as a new, empty cluster; {do}",
		remedy: "set backups.backupStore: {old} for {etcd} in etcdClusters",
		goal:   "to have the backups elsewhere too, let S3 replicate that folder",
		explanation: "etcd-manager recognizes an existing etcd cluster by a file in the backup store. Without that file, the cluster's " +
			"data would be lost.",
	})

	EtcdClusterAdded = CodeChangeForbidden.define("EtcdClusterAdded", message{
		actor:       Author,
		text:        "control-plane nodes are replaced one at a time, and the new etcd {etcd} would have no quorum on the first; {do}",
		remedy:      "remove {etcd} from etcdClusters: an etcd cluster cannot be added to a running cluster",
		goal:        "to have it, create a second cluster, and move the workloads",
		explanation: "The first control-plane node would never become healthy.",
	})

	EtcdClusterRemoved = CodeChangeForbidden.define("EtcdClusterRemoved", message{
		actor:       Author,
		text:        "the control-plane nodes keep data in etcd {etcd}, which would be lost; {do}",
		remedy:      "restore {etcd} in etcdClusters",
		goal:        "to do without it, create a second cluster, and move the workloads",
		explanation: "The data is stored nowhere else.",
	})

	EtcdMemberRenamed = CodeChangeForbidden.define("EtcdMemberRenamed", message{
		actor:  Author,
		text:   "etcd member {member} cannot be renamed, because its volume is tagged with that name; {do}",
		remedy: "restore name: {member} in etcdMembers",
		goal:   "to move one of three or more members, change only its instanceGroup",
		explanation: "With a different name, its instance would wait for a volume that does not exist. One of three or more members " +
			"can move to another zone or instance group under its old name.",
	})

	EtcdScaleDown = CodeChangeForbidden.define("EtcdScaleDown", message{
		actor:       Author,
		text:        "etcd-manager removes members at random when their number is reduced, which can lose quorum; {do}",
		remedy:      "restore the InstanceGroup and its entries in etcdMembers",
		goal:        "to run fewer members, follow https://github.com/quorate/quorate/blob/main/docs/how-to/replace-an-etcd-member.md#fewer-control-plane-nodes",
		explanation: "Reducing the number of control-plane nodes is a manual procedure.",
	})

	EtcdVolumeReassigned = CodeChangeForbidden.define("EtcdVolumeReassigned", message{
		actor:       Operator,
		text:        "an etcd volume cannot be reassigned to another member; {do}",
		remedy:      "restore the volume's tags Name and k8s.io/etcd/* in EC2",
		explanation: "These tags name different members, so one was changed outside Git. The volume contains the data of only one.",
	})

	KubernetesDowngrade = CodeChangeForbidden.define("KubernetesDowngrade", message{
		actor:       Author,
		text:        "Kubernetes cannot be downgraded from {from} to {to}; {do}",
		remedy:      "set kubernetesVersion back to {from}",
		goal:        "to run {to}, create a second cluster, and move the workloads",
		explanation: "An older API server may be unable to read what a newer one stored. See the Kubernetes version skew policy.",
	})

	LoadBalancerScheme = CodeChangeForbidden.define("LoadBalancerScheme", message{
		actor:  Author,
		text:   "AWS cannot change the scheme of a load balancer, or create a second one with the same name; {do}",
		remedy: "restore api.loadBalancer.type",
		goal: "to have the other scheme too, create a second load balancer yourself, and list its target group in the groups' " +
			"externalLoadBalancers",
		explanation: "An internal load balancer cannot be made public, nor a public one internal.",
	})

	LoadBalancerSubnets = CodeChangeForbidden.define("LoadBalancerSubnets", message{
		actor: Author,
		text:  "the API's load balancer would leave one of its subnets or change its address there, which clients may use; {do}",
		remedy: "keep the subnets that it has now, and list them in api.loadBalancer.subnets, each with the privateIPv4Address or " +
			"allocationId that it had, if any",
		goal: "to serve the API from other subnets, create a second load balancer yourself, and list its target group in the " +
			"groups' externalLoadBalancers",
		explanation: "Without api.loadBalancer.subnets, kops chooses one subnet in each zone, and may prefer one that was just added.",
	})

	MemberNotReplaceable = CodeChangeForbidden.define("MemberNotReplaceable", message{
		actor:       Author,
		text:        "{volume} cannot be replaced, because etcd has fewer than three members; {do}",
		remedy:      "remove it from quorate.dev/replace-volume; if its data is damaged, restore a backup (https://github.com/quorate/quorate/blob/main/docs/how-to/restore-etcd.md)",
		goal:        "to replace it, first grow the control plane to three nodes",
		explanation: "A member with a new volume copies its data from the other members, which must keep quorum without it.",
	})

	MembersMoveTogether = CodeChangeForbidden.define("MembersMoveTogether", message{
		actor: Author,
		text:  "the node of {group} runs the members {members}, and they can only move together; {do}",
		remedy: "in etcdMembers, give all of them an instanceGroup in one zone: either {group} with other subnets, or a new " +
			"InstanceGroup that replaces it",
		explanation: "In a zone with several control-plane nodes, any of them may have attached a member's volume.",
	})

	OIDCProviderInUse = CodeChangeForbidden.define("OIDCProviderInUse", message{
		actor:  Author,
		text:   "IAM roles of service accounts still trust this OIDC provider; {do}",
		remedy: "set serviceAccountIssuerDiscovery.enableAWSOIDCProvider: true",
		goal: "to do without the provider, also remove serviceAccountExternalPermissions and " +
			"useServiceAccountExternalPermissions from iam",
		explanation: "Pods that use these roles would get no AWS credentials.",
	})

	PodRangeMoved = CodeChangeForbidden.define("PodRangeMoved", message{
		actor:       Author,
		text:        "nodes keep their pod CIDRs, and kube-controller-manager fails if one is outside the new range; {do}",
		remedy:      "set podCIDR: {old}",
		goal:        "to get more addresses, widen it within nonMasqueradeCIDR, and for any other range, create a second cluster",
		explanation: "The pod CIDR can only be expanded, and must stay within nonMasqueradeCIDR.",
	})

	SecretsMoved = CodeChangeForbidden.define("SecretsMoved", message{
		actor:  Author,
		text:   "the cluster's keys or secrets are in {old}, and moving them would generate new ones; {do}",
		remedy: "set {field}: {old}",
		goal:   "to keep them elsewhere, create a second cluster, and move the workloads",
		explanation: "The manifest changes keyStore or secretStore. Instances with the new keys and instances with the old ones would " +
			"not trust each other.",
	})

	ServiceRangeMoved = CodeChangeForbidden.define("ServiceRangeMoved", message{
		actor:       Author,
		text:        "existing Services keep their IPs, so new nodes would use the wrong address for cluster DNS; {do}",
		remedy:      "set serviceClusterIPRange: {old}",
		goal:        "to get more addresses, widen it from the same first address, and for any other range, create a second cluster",
		explanation: "The service CIDR can only be expanded, and must keep its first address.",
	})

	SpotControlPlane = CodeChangeForbidden.define("SpotControlPlane", message{
		actor:       Author,
		text:        "AWS would replace this control-plane node without checking etcd quorum; {do}",
		remedy:      "restore onDemandBase and onDemandAboveBase in its mixedInstancesPolicy, or remove that policy",
		goal:        "to change how the node is paid for, set or remove maxPrice in a group without that policy",
		explanation: "Auto Scaling replaces running instances until the group has the requested share of spot instances.",
	})

	StopOverridden = CodeChangeForbidden.define("StopOverridden", message{
		actor:       Author,
		text:        "a lifecycle override keeps this group running, so the cluster cannot stop; {do}",
		remedy:      "take the group out of quorate.dev/lifecycle-overrides, or have its owner scale it to zero",
		explanation: "To stop a cluster, Quorate must be able to scale every group to zero.",
	})

	SubnetImmutable = CodeChangeForbidden.define("SubnetImmutable", message{
		actor:  Author,
		text:   "AWS cannot change it on a subnet; {do}",
		remedy: "restore its {field} in subnets",
		goal: "to use another, add a subnet with a new name and a free range, move the groups there, and keep the old one if a " +
			"load balancer is in it",
		explanation: "The zone and the ranges of a subnet are fixed when it is created. You can add a subnet with a new name, and " +
			"move workers to it. The old one must stay if a load balancer of the cluster is in it.",
	})

	VolumeImmutable = CodeChangeForbidden.define("VolumeImmutable", message{
		actor: Author,
		text: "AWS cannot change it on a volume, and an etcd volume is never replaced in a cluster of fewer than three members, " +
			"or to remove encryption; {do}",
		remedy:      "restore {field} in etcdMembers",
		goal:        "to change anything but the removal of encryption, first grow the control plane to three nodes",
		explanation: "A member with a new volume copies its data from the other etcd members. See docs/how-to/replace-an-etcd-member.md.",
	})

	VolumeShrinks = CodeChangeForbidden.define("VolumeShrinks", message{
		actor:  Author,
		text:   "AWS cannot shrink a volume; {do}",
		remedy: "set volumeSize in etcdMembers to at least the volume's current size",
		goal: "to get a smaller one, have three or more members, and list a volume that was enlarged outside Git in " +
			"quorate.dev/replace-volume",
		explanation: "EBS volumes can only grow. With three or more etcd members, Quorate replaces the volume instead. If the volume " +
			"was enlarged outside Git, you must also list its ID in quorate.dev/replace-volume.",
	})

	VolumeTooSmall = CodeChangeForbidden.define("VolumeTooSmall", message{
		actor:       Author,
		text:        "the data of etcd {etcd} does not fit on a volume of {size} GiB; {do}",
		remedy:      "set volumeSize in etcdMembers to at least {least}",
		goal:        "to go lower, first delete data from etcd, and let it be defragmented",
		explanation: "An etcd member needs space for two copies of its database, and for its write-ahead log.",
	})

	VPCRangeImmutable = CodeChangeForbidden.define("VPCRangeImmutable", message{
		actor:  Author,
		text:   "AWS cannot change the CIDR of a VPC; {do}",
		remedy: "restore networkCIDR",
		goal:   "to get more addresses, list a range that does not overlap it in additionalNetworkCIDRs",
		explanation: "The primary CIDR of a VPC is fixed when it is created. For more addresses, list a range that does not overlap " +
			"it in additionalNetworkCIDRs.",
	})

	WorkersBehindTLS = CodeChangeForbidden.define("WorkersBehindTLS", message{
		actor:  Author,
		text:   "workers would connect to port 443 of the load balancer, where sslCertificate blocks their client certificates; {do}",
		remedy: "remove sslCertificate and sslPolicy from api.loadBalancer",
		goal: "to serve that certificate, create a second load balancer yourself, and list its target group in the groups' " +
			"externalLoadBalancers",
		explanation: "Workers use the load balancer with useForInternalApi, and in a cluster without a hosted zone. They cannot use " +
			"port 8443.",
	})
)

// The code ChangeNeedsSteps, and its messages.
var (
	CodeChangeNeedsSteps = defineCode("ChangeNeedsSteps",
		"The change is possible, but not in one commit. Make it in the steps that the message gives.")

	KubernetesSkips = CodeChangeNeedsSteps.define("KubernetesSkips", message{
		actor:       Author,
		text:        "Kubernetes upgrades one minor version at a time, and {from} to {to} spans {count}; {do}",
		remedy:      "upgrade to a patch release of 1.{next} first, and continue when all instances run it",
		explanation: "See the Kubernetes version skew policy.",
	})

	BastionScheme = CodeChangeNeedsSteps.define("BastionScheme", message{
		actor: Author,
		text:  "AWS cannot change the scheme of the bastion's load balancer, or create a second one with the same name; {do}",
		remedy: "remove topology.bastion and the bastion's InstanceGroup in one commit, and add them again with the new type " +
			"once that is applied",
		shortRemedy: "remove the bastion in one commit, and add it again in the next",
		explanation: "No node depends on the bastion, so only SSH is interrupted. Its load balancer gets a new address.",
	})

	EtcdVersionSkips = CodeChangeNeedsSteps.define("EtcdVersionSkips", message{
		actor: Author,
		text: "etcd-manager can roll only to the next minor version; for any other it stops all members of etcd {etcd} and " +
			"restores a backup; {do}",
		remedy: "set version: {old} for {etcd} in etcdClusters",
		goal:   "to upgrade, raise it by one minor version in each commit, and for an older etcd, create a second cluster",
		explanation: "The Kubernetes API would be down during the restore. Upgrade one minor version at a time, as far as kops " +
			"supports.",
	})

	IssuerChanged = CodeChangeNeedsSteps.define("IssuerChanged", message{
		actor: Author,
		text:  "API servers with the new issuer and those with the old one would refuse each other's tokens; {do}",
		remedy: "add {new} to kubeAPIServer.additionalServiceAccountIssuers first, and swap it with {old} when all API servers " +
			"have it",
		explanation: "Pods could not authenticate to the Kubernetes API.",
	})

	MemberReplacementMixed = CodeChangeNeedsSteps.define("MemberReplacementMixed", message{
		actor:       Author,
		text:        "a member of etcd cannot be replaced by a commit that also {what}; {do}",
		remedy:      "replace the member in a commit of its own, while the cluster runs",
		explanation: "A new member can join only a running etcd cluster whose members all have the same version.",
	})

	EtcdManagerTooOld = CodeChangeNeedsSteps.define("EtcdManagerTooOld", message{
		actor:  Author,
		text:   "{group} runs etcd-manager {version}, and replacing a member takes {least} or newer; {do}",
		remedy: "revert this change, upgrade to kops 1.36.2 or newer in a commit of its own, and let the control plane roll first",
		explanation: "An older etcd-manager cannot add a member that has an empty volume. Quorate reads the version from the tag of the " +
			"etcd-manager image.",
	})

	RangeNotFreeYet = CodeChangeNeedsSteps.define("RangeNotFreeYet", message{
		actor:  Author,
		text:   "it needs addresses of {other}, which is removed only at the end of the plan; {do}",
		remedy: "choose a free range",
		goal: "to reuse this one, remove {other} in one commit, if the cluster can run without it, and use the range in the " +
			"next",
		explanation: "Quorate creates new resources before it deletes old ones, and AWS does not allow overlapping CIDRs. If the " +
			"cluster can run without the old range, you can remove it in one commit and reuse it in the next.",
	})

	StoppedCannotChange = CodeChangeNeedsSteps.define("StoppedCannotChange", message{
		actor:       Author,
		text:        "the versions of Kubernetes and etcd, and the members of etcd, change only while the cluster runs; {do}",
		remedy:      "make this change before the stop or after the start",
		explanation: "These changes are made one control-plane node at a time, and need the other nodes to be healthy.",
	})

	KarpenterStillNeeded = CodeChangeNeedsSteps.define("KarpenterStillNeeded", message{
		actor:  Author,
		text:   "Karpenter is switched off, but its deleted group {group} still has nodes; {do}",
		remedy: "keep Karpenter on until they are gone",
		explanation: "Without Karpenter's addon, nothing would drain or terminate them. Quorate drains a deleted group; a NodePool that " +
			"you wrote yourself is yours to delete.",
	})

	ReplacedWhileInUse = CodeChangeNeedsSteps.define("ReplacedWhileInUse", message{
		actor:  Author,
		text:   "it would be replaced, but {user} uses it and is not in the manifests; {do}",
		remedy: "revert the change, or first have its owner point that elsewhere",
		explanation: "A NAT gateway with another subnet or Elastic IP has a new ID. Quorate updates only the routes of the manifests, " +
			"so any other route would drop its traffic.",
	})

	NodePoolModeChanged = CodeChangeNeedsSteps.define("NodePoolModeChanged", message{
		actor:  Author,
		text:   "Karpenter's group {group} cannot gain or lose its minSize; {do}",
		remedy: "rename the group in the same commit",
		explanation: "A minSize above zero makes a NodePool static, and Kubernetes refuses to switch an existing one between static " +
			"and dynamic. A renamed group gets a new NodePool.",
	})

	AppliedSpecUnknown = CodeChangeNeedsSteps.define("AppliedSpecUnknown", message{
		actor:  Author,
		text:   "the state store has no readable copy of the applied cluster spec, so this change cannot be checked against it; {do}",
		remedy: "first apply the manifests that the cluster runs, which writes the file again",
		explanation: "Quorate compares the network plugin, address ranges and etcd settings with cluster-completed.spec before it " +
			"changes any node.",
	})
)

// The code RiskUnconfirmed, and its messages.
var (
	CodeRiskUnconfirmed = defineCode("RiskUnconfirmed",
		"The change would cut something off. Revert it, or accept that with its confirmation ID.")

	NetworkWouldBeCut = CodeRiskUnconfirmed.define("NetworkWouldBeCut", message{
		actor:       Author,
		text:        "pods on old instances and pods on new ones cannot reach each other until every instance is replaced; {do}",
		remedy:      "go back to {old}, or set quorate.dev/confirm: {confirm}",
		explanation: "Nodes with different network plugins, or with different tunnels, routes or encryption, drop each other's packets.",
	})

	EncryptionKeyWouldBeLost = CodeRiskUnconfirmed.define("EncryptionKeyWouldBeLost", message{
		actor:       Author,
		text:        "the API servers would lose an encryption key, and could not read the Secrets that were written with it; {do}",
		remedy:      "keep the key, or rewrite all Secrets without it and set quorate.dev/confirm: {confirm}",
		explanation: "etcd and its backups keep the data encrypted. See docs/reference/change-effects.md.",
	})

	APIRecordWouldGoStale = CodeRiskUnconfirmed.define("APIRecordWouldGoStale", message{
		actor: Author,
		text: "nothing would update {record} any more, so existing workers would lose the API when the control plane is " +
			"replaced; {do}",
		remedy:      "revert the change, or update the record by hand during the rollout and set quorate.dev/confirm: {confirm}",
		explanation: "Workers find the API servers by this record, which dns-controller updates. See docs/reference/change-effects.md.",
	})

	InternetWouldBeLost = CodeRiskUnconfirmed.define("InternetWouldBeLost", message{
		actor: Author,
		text:  "a new node of {groups} would have no way to the internet, and could not download Kubernetes; {do}",
		remedy: "keep its public address, use a Private subnet, or set egressProxy or mirrors under assets; " +
			"if it needs none of these, set quorate.dev/confirm: {confirm}",
		shortRemedy: "keep its way out, or set quorate.dev/confirm: {confirm}",
		explanation: "An internet gateway serves only instances with a public address. A control-plane node is terminated before " +
			"its successor is launched, so one that cannot boot costs an etcd member.",
	})

	VolumesStranded = CodeRiskUnconfirmed.define("VolumesStranded", message{
		actor:       Author,
		text:        "no worker would remain for {volumes}",
		remedy:      "keep a worker there, or set quorate.dev/confirm: {confirm}",
		explanation: "The change removes the last worker of a zone, and a pod there has a volume that cannot leave that zone.",
	})

	BalancersEmptied = CodeRiskUnconfirmed.define("BalancersEmptied", message{
		actor:  Author,
		text:   "no target would be left in {balancers}",
		remedy: "list it under externalLoadBalancers of a group that has nodes, or set quorate.dev/confirm: {confirm}",
		explanation: "The change deletes, renames, detaches or scales to zero the last group of workers that serves a load balancer. " +
			"A new group has only the load balancers that its manifest lists, and none that another tool has attached to the old one.",
	})

	BalancerLacksZone = CodeRiskUnconfirmed.define("BalancerLacksZone", message{
		actor:  Author,
		text:   "load balancer {balancer} would lose targets, because it is not in {zones}",
		remedy: "add that zone to the load balancer, or set quorate.dev/confirm: {confirm}",
		explanation: "The change moves workers to a zone that a load balancer lacks. Nodes there get no traffic from it, so the old nodes stay " +
			"in service.",
	})

	WorkloadsStranded = CodeRiskUnconfirmed.define("WorkloadsStranded", message{
		actor:       Author,
		text:        "no node would match {workloads}",
		remedy:      "keep the label, or set quorate.dev/confirm: {confirm}",
		explanation: "The change takes a label from the last node that a running workload selects.",
	})

	CommitDropped = CodeRiskUnconfirmed.define("CommitDropped", message{
		actor:       Author,
		text:        "the branch has lost commit {commit}, and the plan deletes {what}; {do}",
		remedy:      "push that commit again, or set quorate.dev/confirm: {confirm}",
		explanation: "A force push from an old clone drops what colleagues have merged since, and would delete what they have added.",
	})

	HistoryUnrelated = CodeRiskUnconfirmed.define("HistoryUnrelated", message{
		actor:       Operator,
		text:        "the branch shares no history with commit {commit}, which was last applied; {do}",
		remedy:      "push that history again, or run quorate apply --confirm {id}",
		shortRemedy: "see quorate status",
		explanation: "Another repository may have taken the name of yours. The ID works only in --confirm, because its owner could " +
			"commit an annotation too.",
	})
)

// The code PlanUnconfirmed, and its message.
var (
	CodePlanUnconfirmed = defineCode("PlanUnconfirmed", "The first plan for an existing cluster is disruptive. Read it, and confirm it.")

	PlanUnconfirmed = CodePlanUnconfirmed.define("PlanUnconfirmed", message{
		actor:  Author,
		text:   "the first plan has {count}; {do}",
		remedy: "see quorate plan, then set quorate.dev/confirm: {confirm}",
		explanation: "Quorate has never applied this cluster, and would remove, replace or overwrite something. It changes nothing, and " +
			"replaces no failed node, until the Cluster has this annotation (docs/how-to/adopt-a-cluster.md).",
	})
)

// The code ResourceConflict, and its messages.
var (
	CodeResourceConflict = defineCode("ResourceConflict",
		"A resource in AWS is in the way, and Quorate will not change it. Remove it, or free it.")

	NotAdoptable = CodeResourceConflict.define("NotAdoptable", message{
		actor:  Operator,
		text:   "AWS cannot {change}; {do}",
		remedy: "remove the cluster's tags from it, and Quorate creates a correct one",
		explanation: "A resource has the cluster's tags, but was created by hand or by another tool. It differs from what kops would " +
			"create, in a setting that is fixed at creation.",
	})

	GatewayElsewhere = CodeResourceConflict.define("GatewayElsewhere", message{
		actor:       Operator,
		text:        "it is attached to another VPC; {do}",
		remedy:      "detach it there, or remove the cluster's tags from it",
		explanation: "Detaching the gateway would cut the other VPC off from the internet.",
	})

	TargetGroupImmutable = CodeResourceConflict.define("TargetGroupImmutable", message{
		actor:       Operator,
		text:        "AWS cannot change it on a target group, or create a second one with the same name; {do}",
		remedy:      "delete the listener and the target group by hand, and Quorate recreates them",
		explanation: "The plan would change the VPC, port or protocol of a target group. These are fixed when it is created.",
	})

	LoadBalancerGroups = CodeResourceConflict.define("LoadBalancerGroups", message{
		actor: Author,
		text: "AWS cannot add security groups to a network load balancer created without any (kops before 1.29), or remove the " +
			"last one: {do}",
		remedy:      "run kops update cluster (1.29 or newer) once to create a new load balancer, which Quorate then adopts",
		explanation: "This is a restriction of AWS network load balancers.",
	})

	RecordTaken = CodeResourceConflict.define("RecordTaken", message{
		actor:       Operator,
		text:        "the hosted zone {zone} already has this record, with {content}, and the cluster does not own it; {do}",
		remedy:      "remove the record, or choose another name",
		explanation: "Quorate changes only DNS records that belong to the cluster.",
	})

	ElasticIPInUse = CodeResourceConflict.define("ElasticIPInUse", message{
		actor:       Author,
		text:        "elastic IP {id} is associated with {user}; {do}",
		remedy:      "use another, or free it: aws ec2 disassociate-address --association-id {association}",
		explanation: "An Elastic IP can be associated with only one network interface at a time.",
	})

	ElasticIPTaken = CodeResourceConflict.define("ElasticIPTaken", message{
		actor:       Author,
		text:        "{address} is also the address of {gateway}; {do}",
		remedy:      "give each zone's egress an Elastic IP of its own, or name the other gateway by its ID",
		explanation: "Two NAT gateways cannot share an address. The second would fail, and its zone would have no way out.",
	})

	DeletionBlocked = CodeResourceConflict.define("DeletionBlocked", message{
		actor:       Operator,
		text:        "the deletion is blocked by {leftovers}",
		remedy:      "remove it; quorate plan lists what is left over",
		explanation: "A resource that Quorate did not create depends on one that must be deleted.",
	})

	ForeignInstances = CodeResourceConflict.define("ForeignInstances", message{
		actor:       Operator,
		text:        "instance {instances} has the cluster's tags, but none of its groups launched it: {do}",
		remedy:      "terminate it, or remove its tag {tag}",
		explanation: "Quorate terminates only instances that the cluster's Auto Scaling groups launched.",
	})
)

// The code KopsUnavailable, and its message.
var (
	CodeKopsUnavailable = defineCode("KopsUnavailable", "The kops version that the cluster needs is not available. Install it.")

	KopsUnavailable = CodeKopsUnavailable.define("KopsUnavailable", message{
		actor:  Operator,
		text:   "{why}; {do}",
		remedy: "{remedy}",
		explanation: "The kops version that the cluster needs is in none of the allowed sources (--kops-sources), or this Quorate " +
			"release does not support it. Nothing is planned or applied. Failed nodes are still replaced.",
	})
)

// The code KopsVersionDiffers, and its message.
var (
	CodeKopsVersionDiffers = defineCode("KopsVersionDiffers",
		"Another version of kops has written the cluster. Name the version to use in a commit.")

	KopsVersionDiffers = CodeKopsVersionDiffers.define("KopsVersionDiffers", message{
		actor:  Author,
		text:   "kops {version} {why}; {do}",
		remedy: `{action} quorate.dev/kops-version: "{build}"`,
		explanation: "A different kops version may replace every instance, and kops cannot be downgraded, so a commit must request the " +
			"change. If the previous version is just not installed, an operator can install it instead. Failed nodes are still replaced.",
	})
)

// The code APIAccessChanges, and its messages.
var (
	CodeAPIAccessChanges = defineCode("APIAccessChanges", "The change is applied, but some clients lose the Kubernetes API. Move them.")

	APICertificateAdded = CodeAPIAccessChanges.define("APICertificateAdded", message{
		actor: Operator,
		text: "port 443 terminates TLS, so API clients that use a client certificate or trust only the cluster's CA lose access; " +
			"{do}",
		remedy: "open port 8443 in your firewalls, and move these clients to it (kops export kubeconfig --admin), including a " +
			"kubeconfig given to Quorate",
		explanation: "With sslCertificate, only port 8443 forwards TLS to the API servers.",
	})

	APICertificateRemoved = CodeAPIAccessChanges.define("APICertificateRemoved", message{
		actor:       Operator,
		text:        "port 8443 closes, so API clients that use it, or that do not trust the cluster's CA, lose access; {do}",
		remedy:      "move them to port 443 and the cluster's CA (kops export kubeconfig), including a kubeconfig given to Quorate",
		explanation: "Without sslCertificate, port 443 forwards TLS to the API servers.",
	})

	APIRecordGoesStale = CodeAPIAccessChanges.define("APIRecordGoesStale", message{
		actor:  Operator,
		text:   "nothing updates {record} any more, so existing workers lose the API when the control plane is replaced; {do}",
		remedy: "point the record at the API load balancer or the new nodes before the last control-plane node is replaced",
		explanation: "dns-controller no longer updates the record. The author has confirmed this change. See " +
			"docs/reference/change-effects.md.",
	})

	APIZoneChanged = CodeAPIAccessChanges.define("APIZoneChanged", message{
		actor: Operator,
		text: "the API's records in the old hosted zone are no longer updated, so nodes and clients that resolve them there lose " +
			"access; {do}",
		remedy:      "check that they can resolve the new zone, and remove an old private zone from the VPC",
		explanation: "topology.dns.type changes between Public and Private. Inside the VPC, a private zone hides a public one.",
	})
)

// The code UnmanagedGroup, and its message.
var (
	CodeUnmanagedGroup = defineCode("UnmanagedGroup", "A group has the cluster's tags, but no manifest. Add it to Git, or have it removed.")

	UnmanagedGroup = CodeUnmanagedGroup.define("UnmanagedGroup", message{
		actor:  Author,
		text:   "{fields}; {do}",
		remedy: "add it to Git, or to quorate.dev/remove-unmanaged",
		explanation: "An Auto Scaling group has the cluster's tags, but was never in a manifest that Quorate applied. Quorate neither " +
			"upgrades nor deletes it. To ignore it, add AutoscalingGroup/NAME=Ignore to quorate.dev/lifecycle-overrides.",
	})
)

// The code UnmanagedRuleExposes, and its message.
var (
	CodeUnmanagedRuleExposes = defineCode("UnmanagedRuleExposes",
		"A security group rule that is not in the manifests exposes the cluster. Have it revoked, or accept it.")

	UnmanagedRuleExposes = CodeUnmanagedRuleExposes.define("UnmanagedRuleExposes", message{
		actor: Author,
		text:  "an unmanaged rule exposes {services}: {rules}; {do}",
		remedy: "revoke it in AWS, or set quorate.dev/remove-unmanaged: {entries}; to keep it, add {overrides} to " +
			"quorate.dev/lifecycle-overrides",
		shortRemedy: "revoke it in AWS",
		explanation: "Someone added a security group rule that the manifests do not have. Like kops update cluster, Quorate keeps it. " +
			"You can also add the source to sshAccess or kubernetesApiAccess.",
	})
)

// The code ChangeExplained, and its messages.
var (
	CodeChangeExplained = defineCode("ChangeExplained", "The plan says why it makes a change, or what else the change does.")

	ClusterEnds = CodeChangeExplained.define("ClusterEnds", message{
		actor:       Service,
		text:        "the cluster is being deleted",
		explanation: "Its manifest has the annotation quorate.dev/deletion.",
	})

	DeletionTakenBack = CodeChangeExplained.define("DeletionTakenBack", message{
		actor:       Service,
		text:        "the cluster's deletion was cancelled: the existing volume is reused",
		explanation: "No etcd data is lost.",
	})

	LoadBalancerDetached = CodeChangeExplained.define("LoadBalancerDetached", message{
		actor: Service,
		text:  "the instances no longer get traffic from {balancers}",
		explanation: "The plan detaches this group from these load balancers. Clients may lose their connections, so the change is " +
			"classified as destructive.",
	})

	EncryptionKeyIsLost = CodeChangeExplained.define("EncryptionKeyIsLost", message{
		actor:       Service,
		text:        "the API servers lose an encryption key, and cannot read the Secrets that are still encrypted with it",
		explanation: "The encryption configuration is removed or replaced. The author has confirmed this change.",
	})

	NetworkIsCut = CodeChangeExplained.define("NetworkIsCut", message{
		actor:       Service,
		text:        "pods on old instances and pods on new ones cannot reach each other until every instance is replaced",
		explanation: "The pod network is changing. The author has confirmed this change.",
	})

	NoLongerWanted = CodeChangeExplained.define("NoLongerWanted", message{
		actor:       Service,
		text:        "it belongs to the cluster, and is no longer in the manifest",
		explanation: "A resource with the cluster's ownership tag is deleted when the manifest no longer needs it.",
	})

	PermissionRemoved = CodeChangeExplained.define("PermissionRemoved", message{
		actor:       Service,
		text:        "this removes permissions: {permissions}",
		explanation: "Nodes or pods may rely on these permissions, so the change is classified as destructive.",
	})

	RestoreLosesWrites = CodeChangeExplained.define("RestoreLosesWrites", message{
		actor:       Service,
		text:        "everything written to Kubernetes after {taken} is lost",
		explanation: "quorate.dev/restore replaces the data of all etcd clusters with their backups.",
	})

	SpotShareChanged = CodeChangeExplained.define("SpotShareChanged", message{
		actor: AWS,
		text:  "AWS replaces running instances by itself to meet the new share of spot instances",
		explanation: "As with kops, it launches each replacement first, and only the node termination handler drains the old node. To " +
			"have Quorate drain the nodes at the pace of rollingUpdate, rename the instance group in the same commit.",
	})

	TemplateRestored = CodeChangeExplained.define("TemplateRestored", message{
		actor:       Service,
		text:        "the group gets the launch template back that its nodes already run",
		explanation: "No node is replaced. The change has the risk of a rollout, because it decides what the next node runs.",
	})

	SurplusDrained = CodeChangeExplained.define("SurplusDrained", message{
		actor:       Service,
		text:        "instances above the new size are drained gradually before the group is resized",
		explanation: "Otherwise AWS would terminate them all at once, without draining.",
	})

	UnmanagedDeletedWithParent = CodeChangeExplained.define("UnmanagedDeletedWithParent", message{
		actor:       Service,
		text:        "someone else added it, but it cannot exist without {resource}, which is deleted",
		explanation: "AWS deletes a rule or a listener together with its security group or load balancer.",
	})

	UnmanagedRemovalRequested = CodeChangeExplained.define("UnmanagedRemovalRequested", message{
		actor:       Service,
		text:        "someone else added it, and quorate.dev/remove-unmanaged lists it",
		explanation: "Without that annotation it would be kept.",
	})

	RulesOverridden = CodeChangeExplained.define("RulesOverridden", message{
		actor: Service,
		text:  "windows, freezes and the order of environments are overridden for each plan that quorate.dev/confirm names",
		explanation: "The ID in quorate.dev/confirm lets one plan of one cluster be applied without waiting for a maintenance window, " +
			"the end of a freeze, or an earlier environment such as staging.",
	})
)
