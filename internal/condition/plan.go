package condition

// This file has the codes for changes that a plan refuses, and the reasons that it gives for others.

// The code ChangeForbidden, and its messages.
var (
	CodeChangeForbidden = defineCode("ChangeForbidden",
		"AWS, etcd or Kubernetes cannot make this change to a running cluster, or it would break the cluster. Revert it.")

	AnotherVPC = CodeChangeForbidden.define("AnotherVPC", message{
		actor:       Author,
		text:        "AWS cannot move {what} to another VPC; {do}",
		remedy:      "undo your edit of networkID in the Cluster",
		goal:        "to use another VPC, create a second cluster there, and move the workloads",
		explanation: "The VPC of this resource is fixed when it is created.",
	})

	APINameUnresolved = CodeChangeForbidden.define("APINameUnresolved", message{
		actor:  Author,
		text:   "without the load balancer, the API's DNS name would not resolve until the instances are replaced; {do}",
		remedy: "put back api.loadBalancer",
		goal:   "to close the API to the internet, narrow kubernetesApiAccess, or create a second cluster without a load balancer",
		explanation: "The change removes the API's load balancer from a running cluster. It is refused, because the Kubernetes API would be " +
			"unreachable during the rollout.",
	})

	BastionSubnets = CodeChangeForbidden.define("BastionSubnets", message{
		actor: Author,
		text:  "the bastion's load balancer would leave one of its subnets, whose address clients may use; {do}",
		remedy: "keep that subnet, its type and the control plane's subnets, and give a new subnet in its zone the same type and a " +
			"name that sorts later",
		goal: "to move the bastion, remove it in one commit, and add it again in the next",
		explanation: "Your edit of the subnets makes kops choose another subnet for the bastion's load balancer, so it is refused. No field " +
			"sets these subnets. In each zone, kops chooses by the subnet's type, then prefers a subnet of the control plane, and then takes " +
			"the first by name.",
	})

	ClassicDeprecated = CodeChangeForbidden.define("ClassicDeprecated", message{
		actor: Author,
		text:  "the API uses a network load balancer, and kops has deprecated Classic ones; {do}",
		remedy: "keep api.loadBalancer.class: Network (or, while the API's DNS record still points to the Classic one, delete the network " +
			"load balancer by hand)",
		goal: "if you need a Classic load balancer, create a second cluster",
		explanation: "The API has a network load balancer, and the manifest asks for a Classic one. kops can move a cluster from Classic " +
			"to Network, but not back. If you are undoing such a move, and the API's DNS record still points to the Classic load balancer, " +
			"delete the new one in AWS.",
	})

	ClassicImmutable = CodeChangeForbidden.define("ClassicImmutable", message{
		actor:  Author,
		text:   "AWS cannot change this setting of a Classic load balancer without closing the port; {do}",
		remedy: "undo your edit of api.loadBalancer.{field}",
		goal:   "to change it, also set api.loadBalancer.class: Network, which needs a cluster with a hosted zone",
		explanation: "The change edits a setting that a Classic load balancer cannot change while it serves. It is refused, because API " +
			"clients would lose their connections. A cluster with a Route 53 hosted zone can migrate to a network load balancer instead, with " +
			"api.loadBalancer.class: Network.",
	})

	ClassicWithoutDNS = CodeChangeForbidden.define("ClassicWithoutDNS", message{
		actor: Author,
		text: "a cluster without a hosted zone cannot replace its Classic load balancer: clients and nodes reach the API at its address; " +
			"{do}",
		remedy: "undo your edits of api.loadBalancer.class and topology.dns",
		goal: "to migrate, change the class while the cluster has a hosted zone, or else do it with kops and import the cluster " +
			"again",
		explanation: "The change replaces the API's Classic load balancer with a network one, in a cluster that has no DNS record for the " +
			"API. It is refused, because clients and nodes would keep using the old address. If the cluster has a hosted zone now, change the " +
			"class first, and topology.dns in a later commit. If it uses gossip, change the class with kops, and import the cluster again.",
	})

	ClusterDomainMoved = CodeChangeForbidden.define("ClusterDomainMoved", message{
		actor:       Author,
		text:        "running pods would keep resolving names under {old}, and fail; {do}",
		remedy:      "set clusterDNSDomain: {old}",
		goal:        "to use another domain, create a second cluster, and move the workloads",
		explanation: "The change edits clusterDNSDomain of a running cluster. It is refused, because cluster DNS serves only one domain.",
	})

	ControlPlaneMoves = CodeChangeForbidden.define("ControlPlaneMoves", message{
		actor: Author,
		text: "a control-plane group can move to another zone only if etcd has three or more members: an etcd volume cannot leave its zone; " +
			"{do}",
		remedy: "undo your edit of subnets in its InstanceGroup",
		goal:   "to move it, first grow the control plane to three nodes",
		explanation: "The change moves a control-plane group to another zone, where its EBS volumes cannot follow. Its etcd members would " +
			"have to start empty, and copy the data from the others. That needs at least three control-plane nodes. See " +
			"docs/how-to/replace-an-etcd-member.md.",
	})

	EtcdBackupsMoved = CodeChangeForbidden.define("EtcdBackupsMoved", message{
		actor:  Author,
		text:   "with a different backup store, etcd-manager would initialize etcd {etcd} as a new, empty cluster; {do}",
		remedy: "set backups.backupStore: {old} for {etcd} in etcdClusters",
		goal:   "to have the backups elsewhere too, let S3 replicate that folder",
		explanation: "The change edits backups.backupStore of a running etcd cluster. etcd-manager recognizes an existing cluster by a file " +
			"in the backup store. The new store lacks that file, so the cluster's data would be lost.",
	})

	EtcdClusterAdded = CodeChangeForbidden.define("EtcdClusterAdded", message{
		actor:  Author,
		text:   "control-plane nodes are replaced one at a time, and the new etcd {etcd} would have no quorum on the first new node; {do}",
		remedy: "remove {etcd} from etcdClusters: an etcd cluster cannot be added to a running cluster",
		goal:   "to use another etcd cluster, create a second cluster, and move the workloads",
		explanation: "The change adds an entry to etcdClusters of a running cluster. The first replaced node would have the only member of " +
			"the new etcd cluster. It would never become healthy, so the rollout could not continue.",
	})

	EtcdClusterRemoved = CodeChangeForbidden.define("EtcdClusterRemoved", message{
		actor:  Author,
		text:   "the control-plane nodes keep data in etcd {etcd}, which would be lost; {do}",
		remedy: "put {etcd} back in etcdClusters",
		goal:   "to do without it, create a second cluster, and move the workloads",
		explanation: "The change removes an entry from etcdClusters of a running cluster. It is refused, because the data of that etcd " +
			"cluster is stored nowhere else.",
	})

	EtcdMemberRenamed = CodeChangeForbidden.define("EtcdMemberRenamed", message{
		actor:  Author,
		text:   "etcd member {member} cannot be renamed, because its volume is tagged with that name; {do}",
		remedy: "keep name: {member} in etcdMembers",
		goal:   "to move one of three or more members, change only its instanceGroup",
		explanation: "With a different name, its instance would wait for a volume that does not exist. One of three or more members " +
			"can move to another zone or instance group under its old name.",
	})

	EtcdScaleDown = CodeChangeForbidden.define("EtcdScaleDown", message{
		actor:       Author,
		text:        "etcd-manager removes members at random when their number is reduced, which can lose quorum; {do}",
		remedy:      "put back the InstanceGroup and its entries in etcdMembers",
		goal:        "to run fewer members, follow https://github.com/quorate/quorate/blob/main/docs/how-to/replace-an-etcd-member.md#fewer-control-plane-nodes",
		explanation: "The change reduces the number of control-plane nodes, which Quorate cannot do safely.",
	})

	EtcdVolumeReassigned = CodeChangeForbidden.define("EtcdVolumeReassigned", message{
		actor:  Operator,
		text:   "an etcd volume cannot be reassigned to another member; {do}",
		remedy: "restore the volume's tags Name and k8s.io/etcd/* in EC2",
		explanation: "The tags Name and k8s.io/etcd/* of this volume name different etcd members, so someone has edited one of them in AWS. " +
			"The volume has the data of only one member, and Quorate does not guess which.",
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
		remedy: "undo your edit of api.loadBalancer.type",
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
		explanation: "The change would take a subnet or a fixed address from the API's load balancer, so it is refused. Adding a subnet to " +
			"the Cluster can cause this: without api.loadBalancer.subnets, kops chooses one subnet in each zone, and may prefer the new one.",
	})

	MemberNotReplaceable = CodeChangeForbidden.define("MemberNotReplaceable", message{
		actor: Author,
		text:  "{volume} cannot be replaced, because etcd has fewer than three members; {do}",
		remedy: "remove the volume from quorate.dev/replace-volume; if its data is damaged, restore a backup " +
			"(https://github.com/quorate/quorate/blob/main/docs/how-to/restore-etcd.md)",
		goal: "to replace it, first grow the control plane to three nodes",
		explanation: "quorate.dev/replace-volume asks to give an etcd member an empty volume. The member would have to copy its data from " +
			"the others, and they must keep quorum without it. That needs at least three members.",
	})

	MembersMoveTogether = CodeChangeForbidden.define("MembersMoveTogether", message{
		actor: Author,
		text:  "the node of {group} runs the members {members}, and they can only move together; {do}",
		remedy: "in etcdMembers, give all of them an instanceGroup in one zone: either {group} with other subnets, or a new " +
			"InstanceGroup that replaces it",
		explanation: "The change moves only some of the etcd members that one control-plane node may be running. In a zone with several " +
			"control-plane nodes, any of them may have attached a member's volume.",
	})

	OIDCProviderInUse = CodeChangeForbidden.define("OIDCProviderInUse", message{
		actor:  Author,
		text:   "IAM roles of service accounts still trust this OIDC provider; {do}",
		remedy: "set serviceAccountIssuerDiscovery.enableAWSOIDCProvider: true",
		goal: "to do without the provider, also remove serviceAccountExternalPermissions and " +
			"useServiceAccountExternalPermissions from iam",
		explanation: "The change removes the cluster's OIDC provider from IAM. It is refused, because pods that use IAM roles for service " +
			"accounts would get no AWS credentials.",
	})

	PodRangeMoved = CodeChangeForbidden.define("PodRangeMoved", message{
		actor:  Author,
		text:   "nodes keep their pod CIDRs, and kube-controller-manager fails if one is outside the new range; {do}",
		remedy: "set podCIDR: {old}",
		goal:   "to get more addresses, widen it within nonMasqueradeCIDR, and for any other range, create a second cluster",
		explanation: "The change moves or shrinks podCIDR, so it is refused. In a running cluster, the pod CIDR can only be expanded, and " +
			"must stay within nonMasqueradeCIDR.",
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
		actor:  Author,
		text:   "existing Services keep their IPs, so new nodes would use the wrong address for cluster DNS; {do}",
		remedy: "set serviceClusterIPRange: {old}",
		goal:   "to get more addresses, widen it from the same first address, and for any other range, create a second cluster",
		explanation: "The change moves or shrinks serviceClusterIPRange, so it is refused. In a running cluster, the service CIDR can only " +
			"be expanded, and must keep its first address.",
	})

	SpotControlPlane = CodeChangeForbidden.define("SpotControlPlane", message{
		actor:  Author,
		text:   "AWS would replace this control-plane node without checking etcd quorum; {do}",
		remedy: "undo your edit of onDemandBase and onDemandAboveBase in its mixedInstancesPolicy, or remove that policy",
		goal:   "to change how the node is paid for, set or remove maxPrice in a group without that policy",
		explanation: "The change edits the share of spot instances in a control-plane group. Auto Scaling would replace the running " +
			"instance by itself to meet the new share, so the change is refused.",
	})

	StopOverridden = CodeChangeForbidden.define("StopOverridden", message{
		actor:  Author,
		text:   "a lifecycle override keeps this group running, so the cluster cannot stop; {do}",
		remedy: "take the group out of quorate.dev/lifecycle-overrides, or have its owner scale it to zero",
		explanation: "The manifests scale every group to zero, to stop the cluster. But quorate.dev/lifecycle-overrides tells Quorate not " +
			"to change this group.",
	})

	SubnetImmutable = CodeChangeForbidden.define("SubnetImmutable", message{
		actor:  Author,
		text:   "AWS cannot change this setting of a subnet; {do}",
		remedy: "undo your edit of its {field} in subnets",
		goal: "to use another zone or CIDR, add a subnet with a new name and a free CIDR, move the groups there, and keep the old one if a " +
			"load balancer is in it",
		explanation: "The change edits the zone or a CIDR of an existing subnet, which are fixed when it is created. You can add a subnet " +
			"with a new name, and move workers to it. The old subnet must stay if a load balancer of the cluster is in it.",
	})

	VolumeImmutable = CodeChangeForbidden.define("VolumeImmutable", message{
		actor: Author,
		text: "AWS cannot change this setting of a volume, and an etcd volume is never replaced in a cluster of fewer than three members, " +
			"or to remove encryption; {do}",
		remedy: "undo your edit of {field} in etcdMembers",
		goal:   "to change the setting (except to remove encryption), first grow the control plane to three nodes",
		explanation: "The change edits a setting of an etcd volume that AWS fixes at creation. Quorate would have to give the member a new, " +
			"empty volume, and let it copy the data from the other members. That needs at least three members, and Quorate never does it to " +
			"remove encryption. See docs/how-to/replace-an-etcd-member.md.",
	})

	VolumeShrinks = CodeChangeForbidden.define("VolumeShrinks", message{
		actor:  Author,
		text:   "AWS cannot shrink a volume; {do}",
		remedy: "set volumeSize in etcdMembers to at least the volume's current size",
		goal: "to get a smaller volume, etcd needs three or more members; if the volume was enlarged outside Git, also list it in " +
			"quorate.dev/replace-volume",
		explanation: "volumeSize in the manifest is smaller than the etcd volume in AWS, and EBS volumes can only grow. If etcd has three or " +
			"more members, Quorate can replace the volume with a smaller one. If someone enlarged the volume in AWS, you must also " +
			"list its volume ID in quorate.dev/replace-volume.",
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
		remedy: "undo your edit of networkCIDR",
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
		explanation: "With sslCertificate, the load balancer terminates TLS on port 443, so client certificates do not reach the API " +
			"server. This cluster's workers connect through that port, because it has useForInternalApi or no hosted zone. They cannot use " +
			"port 8443, so the change is refused.",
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
		explanation: "The change downgrades etcd, or skips a minor version. It is refused, because the Kubernetes API would be down while " +
			"etcd-manager restores the backup. Upgrade one minor version at a time, as far as kops supports.",
	})

	IssuerChanged = CodeChangeNeedsSteps.define("IssuerChanged", message{
		actor: Author,
		text:  "API servers with the new issuer and those with the old one would refuse each other's tokens; {do}",
		remedy: "add {new} to kubeAPIServer.additionalServiceAccountIssuers first, and swap it with {old} when all API servers " +
			"have it",
		explanation: "The change gives service account tokens another issuer. During the rollout, old and new API servers run side by side, " +
			"so pods could not authenticate reliably. All API servers must accept both issuers before you switch.",
	})

	MemberReplacementMixed = CodeChangeNeedsSteps.define("MemberReplacementMixed", message{
		actor:       Author,
		text:        "a member of etcd cannot be replaced by a commit that also {what}; {do}",
		remedy:      "replace the member in a commit of its own, while the cluster runs",
		explanation: "A new member can join only a running etcd cluster whose members all have the same version.",
	})

	EtcdManagerTooOld = CodeChangeNeedsSteps.define("EtcdManagerTooOld", message{
		actor:  Author,
		text:   "{group} runs etcd-manager {version}, and replacing a member needs {least} or newer; {do}",
		remedy: "revert this change, upgrade to kops 1.36.2 or newer in a commit of its own, and let the control plane roll first",
		explanation: "An older etcd-manager cannot add a member that has an empty volume. Quorate reads the version from the tag of the " +
			"etcd-manager image.",
	})

	RangeNotFreeYet = CodeChangeNeedsSteps.define("RangeNotFreeYet", message{
		actor:  Author,
		text:   "its CIDR overlaps that of {other}, which is removed only at the end of the plan; {do}",
		remedy: "choose a free CIDR",
		goal:   "to reuse the CIDR if the cluster can run without {other}, remove that in a commit of its own first",
		explanation: "The plan adds a CIDR that overlaps the CIDR of a resource that it deletes. Quorate creates new resources before it " +
			"deletes old ones, and AWS does not allow the overlap. If the cluster can run without the old resource, use two commits: remove " +
			"the resource first, and then reuse its CIDR.",
	})

	StoppedCannotChange = CodeChangeNeedsSteps.define("StoppedCannotChange", message{
		actor:       Author,
		text:        "the versions of Kubernetes and etcd, and the members of etcd, change only while the cluster runs; {do}",
		remedy:      "make this change before you stop the cluster, or after you have started it again",
		shortRemedy: "make this change before the stop or after the start",
		explanation: "The manifests scale the cluster to zero, and also change a version or the members of etcd. Quorate makes such a " +
			"change one control-plane node at a time, and needs the other nodes to be healthy.",
	})

	KarpenterStillNeeded = CodeChangeNeedsSteps.define("KarpenterStillNeeded", message{
		actor:  Author,
		text:   "Karpenter is switched off, but its deleted group {group} still has nodes; {do}",
		remedy: "keep Karpenter on until they are gone",
		explanation: "One change removes a Karpenter group and switches Karpenter off. The group's nodes would keep running, because only " +
			"Karpenter terminates them. Use two commits: remove the group first, and switch Karpenter off once its nodes are gone. If you have " +
			"written a NodePool yourself, delete that too.",
	})

	ReplacedWhileInUse = CodeChangeNeedsSteps.define("ReplacedWhileInUse", message{
		actor:  Author,
		text:   "this resource would be replaced, but {user} uses it and is not in the manifests; {do}",
		remedy: "revert the change, or first have the owner of {user} point it to something else",
		explanation: "The change needs a new resource with a new ID, as when a NAT gateway gets another subnet or Elastic IP. Something " +
			"outside the manifests, such as another team's route, still points to the old one. Quorate would not update that route, so it " +
			"would drop its traffic.",
	})

	NodePoolModeChanged = CodeChangeNeedsSteps.define("NodePoolModeChanged", message{
		actor:  Author,
		text:   "Karpenter's group {group} cannot gain or lose its minSize; {do}",
		remedy: "rename the group in the same commit",
		explanation: "A group with a minSize above zero gets a static NodePool, and any other group gets a dynamic one. An existing " +
			"NodePool cannot change between the two. Renaming the group creates a new NodePool.",
	})

	AppliedSpecUnknown = CodeChangeNeedsSteps.define("AppliedSpecUnknown", message{
		actor:  Author,
		text:   "the state store has no readable copy of the applied cluster spec, so this change cannot be checked against it; {do}",
		remedy: "first apply the manifests that the cluster runs, which writes the file again",
		explanation: "Before it changes a node, Quorate compares the network plugin, the CIDRs and the etcd settings with those that the " +
			"cluster runs. It reads those from cluster-completed.spec in the state store, which is missing or unreadable.",
	})
)

// The code RiskUnconfirmed, and its messages.
var (
	CodeRiskUnconfirmed = defineCode("RiskUnconfirmed",
		"The change would cut something off. Revert it, or accept that with its confirmation ID.")

	NetworkWouldBeCut = CodeRiskUnconfirmed.define("NetworkWouldBeCut", message{
		actor:  Author,
		text:   "pods on old instances and pods on new ones cannot reach each other until every instance is replaced; {do}",
		remedy: "go back to {old}, or set quorate.dev/confirm: {confirm}",
		explanation: "The change switches the network plugin, or its tunnel, routes or encryption. Old and new nodes would drop each " +
			"other's packets during the rollout, so it waits until you accept that outage.",
	})

	EncryptionKeyWouldBeLost = CodeRiskUnconfirmed.define("EncryptionKeyWouldBeLost", message{
		actor:  Author,
		text:   "the API servers would lose an encryption key, and could not read the Secrets that were written with it; {do}",
		remedy: "keep the key, or rewrite all Secrets without it and set quorate.dev/confirm: {confirm}",
		explanation: "The change removes a key from the API servers' encryption configuration. Secrets in etcd and in its backups may still " +
			"be encrypted with that key. See docs/reference/change-effects.md.",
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
		shortRemedy: "keep its internet access, or set quorate.dev/confirm: {confirm}",
		explanation: "After the change, new control-plane nodes would have no public address, in a subnet whose internet gateway serves " +
			"only instances with one. Quorate terminates a control-plane node before it launches the replacement. If that cannot boot, etcd " +
			"is left with one member fewer.",
	})

	VolumesStranded = CodeRiskUnconfirmed.define("VolumesStranded", message{
		actor:       Author,
		text:        "no worker would remain for {volumes}",
		remedy:      "keep a worker there, or set quorate.dev/confirm: {confirm}",
		explanation: "The change removes the last worker of a zone, and a pod there has a volume that cannot leave that zone.",
	})

	BalancersEmptied = CodeRiskUnconfirmed.define("BalancersEmptied", message{
		actor:       Author,
		text:        "no target would be left in {balancers}",
		remedy:      "list the load balancer under externalLoadBalancers of a group that has nodes, or set quorate.dev/confirm: {confirm}",
		shortRemedy: "list it under externalLoadBalancers of a group that has nodes, or set quorate.dev/confirm: {confirm}",
		explanation: "The change leaves a load balancer without workers to send traffic to. It deletes, renames, detaches or scales to zero " +
			"the last group behind that load balancer. A new or renamed group is attached only to the load balancers in its own manifest, " +
			"even if another tool attached more to the old group.",
	})

	BalancerLacksZone = CodeRiskUnconfirmed.define("BalancerLacksZone", message{
		actor:  Author,
		text:   "load balancer {balancer} would lose targets, because it is not in {zones}",
		remedy: "add that zone to the load balancer, or set quorate.dev/confirm: {confirm}",
		explanation: "The change moves workers to a zone that a load balancer lacks. Nodes there get no traffic from it, so the old nodes stay " +
			"in service.",
	})

	WorkloadsStranded = CodeRiskUnconfirmed.define("WorkloadsStranded", message{
		actor:  Author,
		text:   "no node would match {workloads}",
		remedy: "keep the label, or set quorate.dev/confirm: {confirm}",
		explanation: "The change removes a node label that a running workload selects, and no other node has that label. New pods of the " +
			"workload could not be scheduled.",
	})

	CommitDropped = CodeRiskUnconfirmed.define("CommitDropped", message{
		actor:  Author,
		text:   "the branch has lost commit {commit}, and the plan deletes {what}; {do}",
		remedy: "push that commit again, or set quorate.dev/confirm: {confirm}",
		explanation: "A force push has removed a commit that Quorate had applied. If the push came from an old clone, the plan would delete " +
			"what colleagues have added since. So it waits for your confirmation.",
	})

	HistoryUnrelated = CodeRiskUnconfirmed.define("HistoryUnrelated", message{
		actor:       Operator,
		text:        "the branch shares no history with commit {commit}, which was last applied; {do}",
		remedy:      "push that history again, or run quorate apply --confirm {id}",
		shortRemedy: "see quorate status",
		explanation: "Either the branch's whole history was replaced, or another repository has taken the name of yours. Quorate applies " +
			"nothing from it until you confirm. The confirmation ID works only on the command line, because the owner of another " +
			"repository could commit an annotation too.",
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
		remedy: "remove the cluster's tags from this resource, and Quorate creates a correct one",
		explanation: "A resource has the cluster's tags, but was created by hand or by another tool. It differs from what kops would " +
			"create, in a setting that AWS cannot change later. Once it has lost the tags, Quorate leaves it alone.",
	})

	GatewayElsewhere = CodeResourceConflict.define("GatewayElsewhere", message{
		actor:  Operator,
		text:   "the internet gateway is attached to another VPC; {do}",
		remedy: "detach it there, or remove the cluster's tags from it",
		explanation: "This internet gateway has the cluster's tags, but is attached to another VPC. Quorate does not detach it, because " +
			"that would cut the other VPC off from the internet.",
	})

	TargetGroupImmutable = CodeResourceConflict.define("TargetGroupImmutable", message{
		actor:       Operator,
		text:        "AWS cannot change this setting of a target group, or create a second one with the same name; {do}",
		remedy:      "delete the listener and the target group by hand, and Quorate recreates them",
		explanation: "The plan would change the VPC, port or protocol of a target group. These are fixed when it is created.",
	})

	LoadBalancerGroups = CodeResourceConflict.define("LoadBalancerGroups", message{
		actor: Author,
		text: "AWS cannot add security groups to a network load balancer created without any (kops before 1.29), or remove the " +
			"last one: {do}",
		remedy: "run kops update cluster (1.29 or newer) once to create a new load balancer, which Quorate then adopts",
		explanation: "The manifests need security groups on this load balancer that AWS cannot set on it as it is. The load balancer has to " +
			"be replaced, and Quorate leaves that to kops.",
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
		remedy:      "give each zone's egress an Elastic IP of its own, or name the other gateway by its NAT gateway ID",
		explanation: "Two NAT gateways cannot share an address. The second would fail, and its zone would have no route to the internet.",
	})

	DeletionBlocked = CodeResourceConflict.define("DeletionBlocked", message{
		actor:  Operator,
		text:   "the deletion is blocked by {leftovers}",
		remedy: "remove it; quorate plan lists what is left over",
		explanation: "The cluster is being deleted, but a resource that Quorate did not create still uses one of the cluster's resources. " +
			"An example is the load balancer of a Service, which uses the subnets. The deletion continues once you remove it.",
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
	CodeAPIAccessChanges = defineCode("APIAccessChanges",
		"The change is applied, but some clients lose the Kubernetes API. Reconfigure them as the message says.")

	APICertificateAdded = CodeAPIAccessChanges.define("APICertificateAdded", message{
		actor: Operator,
		text: "port 443 terminates TLS, so API clients that use a client certificate or trust only the cluster's CA lose access; " +
			"{do}",
		remedy: "open port 8443 in your firewalls, and move these clients to it (kops export kubeconfig --admin), including a " +
			"kubeconfig given to Quorate",
		explanation: "The change sets sslCertificate on the API's load balancer, which then terminates TLS on port 443. Only port 8443 " +
			"passes TLS through to the API servers.",
	})

	APICertificateRemoved = CodeAPIAccessChanges.define("APICertificateRemoved", message{
		actor:  Operator,
		text:   "port 8443 closes, so API clients that use it, or that do not trust the cluster's CA, lose access; {do}",
		remedy: "move them to port 443 and the cluster's CA (kops export kubeconfig), including a kubeconfig given to Quorate",
		explanation: "The change removes sslCertificate from the API's load balancer. Port 443 then passes TLS through to the API servers, " +
			"so clients see the cluster's own certificate.",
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
			"upgrades nor deletes it. To have it deleted, list it in quorate.dev/remove-unmanaged. To ignore it, add " +
			"AutoscalingGroup/NAME=Ignore to quorate.dev/lifecycle-overrides.",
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
		actor: Service,
		text:  "the cluster's deletion was cancelled: the existing volume is reused",
		explanation: "A commit has asked for the deletion of the cluster, and a later one has taken that back. This etcd volume had not " +
			"been deleted yet, so the cluster gets it again, with its data.",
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
		actor: Service,
		text:  "it belongs to the cluster, and is no longer in the manifest",
		explanation: "The plan deletes this resource. It has the tag that marks it as owned by the cluster, and the manifests no longer " +
			"need it.",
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
		explanation: "The change edits the share of spot instances in a worker group. As with kops, AWS launches each replacement first, " +
			"and only the node termination handler drains the old node. To have Quorate drain the nodes at the pace of rollingUpdate, rename " +
			"the instance group in the same commit.",
	})

	TemplateRestored = CodeChangeExplained.define("TemplateRestored", message{
		actor: Service,
		text:  "the group returns to the launch template that its nodes already run",
		explanation: "The group's launch template goes back to what its running nodes were launched from, as after a revert. No node is " +
			"replaced. For approvals it still counts as a rollout, because it decides what the next node runs.",
	})

	SurplusDrained = CodeChangeExplained.define("SurplusDrained", message{
		actor:       Service,
		text:        "instances above the new size are drained gradually before the group is resized",
		explanation: "Otherwise AWS would terminate them all at once, without draining.",
	})

	UnmanagedDeletedWithParent = CodeChangeExplained.define("UnmanagedDeletedWithParent", message{
		actor: Service,
		text:  "someone else added it, but it cannot exist without {resource}, which is deleted",
		explanation: "The plan deletes a security group or a load balancer to which someone else has added this rule or listener. AWS " +
			"deletes the two together.",
	})

	UnmanagedRemovalRequested = CodeChangeExplained.define("UnmanagedRemovalRequested", message{
		actor: Service,
		text:  "someone else added it, and quorate.dev/remove-unmanaged lists it",
		explanation: "The plan deletes this resource, which the manifests never described. Quorate keeps such a resource unless that " +
			"annotation lists it.",
	})

	RulesOverridden = CodeChangeExplained.define("RulesOverridden", message{
		actor: Service,
		text:  "windows, freezes and the order of environments are overridden for each plan that quorate.dev/confirm names",
		explanation: "quorate.dev/confirm has the confirmation ID that marks this cluster's plan as urgent, which begins with now-. So this " +
			"plan does not wait for a maintenance window, the end of a freeze, or an earlier environment such as staging.",
	})
)
