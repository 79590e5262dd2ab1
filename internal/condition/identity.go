package condition

// This file has the codes for a cluster that is not where Quorate has recorded it, or that uses the identifiers of another.

// The code AnotherAccount, and its messages.
var (
	CodeAnotherAccount = defineCode("AnotherAccount", "The credentials are for another AWS account than the cluster's. Use the right ones.")

	AnotherAccount = CodeAnotherAccount.define("AnotherAccount", message{
		actor:  Operator,
		text:   "{cluster} is in AWS account {known}, but the credentials are for account {observed}: nothing is done; {do}",
		remedy: "use credentials of {known}",
		explanation: "Applying would create a second, empty cluster in the other account. To create a cluster there, give it a " +
			"different name.",
	})

	AccountNotChosen = CodeAnotherAccount.define("AccountNotChosen", message{
		actor:       Operator,
		text:        "other clusters have their own roles, and the new {cluster} has none; {do}",
		remedy:      "add --cluster-role-arn {cluster}=ARN, with an empty ARN for the default account {observed}",
		shortRemedy: "add its --cluster-role-arn",
		explanation: "The service uses --cluster-role-arn to manage clusters in several AWS accounts, and no such flag names this new " +
			"cluster. A cluster cannot move to another account later, so Quorate does not guess where to create it.",
	})
)

// The code ClusterMoved, and its messages.
var (
	CodeClusterMoved = defineCode("ClusterMoved", "The manifest places the cluster in another region or VPC. Correct it.")

	AnotherRegion = CodeClusterMoved.define("AnotherRegion", message{
		actor:       Author,
		text:        "{cluster} is in {known}, but its manifest says {observed}: nothing is done; {do}",
		remedy:      "correct the zones of its subnets",
		explanation: "A cluster cannot move between regions. To create a cluster in the other region, give it a different name.",
	})

	VPCMismatch = CodeClusterMoved.define("VPCMismatch", message{
		actor:  Author,
		text:   "the cluster is in {known}, not in {observed}; {do}",
		remedy: "correct spec.networkID or the tags of both VPCs; if {known} is lost, set quorate.dev/confirm: {confirm}",
		explanation: "The manifest or the cluster's tags now point to a different VPC than before, and a cluster cannot move. Either " +
			"spec.networkID was changed, or the tag kubernetes.io/cluster/NAME was moved to the other VPC.",
	})
)

// The code EtcdVolumeLost, and its messages.
var (
	CodeEtcdVolumeLost = defineCode("EtcdVolumeLost",
		"etcd data is gone. Restore a backup, or confirm that the member or the cluster starts empty.")

	EtcdVolumeLost = CodeEtcdVolumeLost.define("EtcdVolumeLost", message{
		actor:       Author,
		text:        "{volume}, which had the data of this etcd member, is gone; {do}",
		remedy:      "{restore}to give the member an empty volume, set quorate.dev/confirm: {confirm}",
		shortRemedy: "{restore}for an empty volume, set quorate.dev/confirm: {confirm}",
		explanation: "Quorate creates a new, empty volume in its place only when you confirm the loss. The member then copies the data " +
			"from the others. If most members have lost their volumes, restore a backup instead: see docs/how-to/restore-etcd.md.",
	})

	VPCLost = CodeEtcdVolumeLost.define("VPCLost", message{
		actor:  Author,
		text:   "the cluster was in {vpc}, which is gone; {do}",
		remedy: "restore etcd, or for an empty cluster, set quorate.dev/confirm: {confirm}",
		explanation: "Quorate recreates a cluster whose VPC was deleted only when you ask for it. With quorate.dev/restore it gets the " +
			"data of a backup: see docs/how-to/restore-etcd.md.",
	})

	VolumeRecreated = CodeEtcdVolumeLost.define("VolumeRecreated", message{
		actor: Operator,
		text: "the cluster's deletion was cancelled after this volume was deleted: an empty one is created; the old data is in a " +
			"snapshot with the tag {tag}",
		remedy: "if most volumes are empty, restore a backup: https://github.com/quorate/quorate/blob/main/docs/how-to/restore-etcd.md",
		explanation: "Quorate deleted this etcd volume while it was deleting the cluster, and then quorate.dev/deletion was removed. It " +
			"does not restore the volume's final snapshot. That snapshot still has what was written after the last etcd backup.",
	})

	RestoreNeeded = CodeEtcdVolumeLost.define("RestoreNeeded", message{
		actor:  Author,
		text:   "most members of etcd {etcd} get empty volumes, so it will have no quorum; {do}",
		remedy: "restore a backup instead",
		explanation: "A member with an empty volume copies its data from the others, which requires quorum. Without quorum, the data " +
			"can only be restored from a backup.",
	})
)

// The code ResourceUnlisted, and its message.
var (
	CodeResourceUnlisted = defineCode("ResourceUnlisted",
		"A resource of the cluster exists, but cannot be found by its tags. Restore them.")

	ResourceUnlisted = CodeResourceUnlisted.define("ResourceUnlisted", message{
		actor:       Operator,
		text:        "{id} exists, but AWS does not list it for this cluster, so it is not recreated; {do}",
		remedy:      "if this persists, restore its tags",
		explanation: "AWS returned an incomplete list, or the resource has lost its cluster tags.",
	})
)

// The code ClaimConflict, and its messages.
var (
	CodeClaimConflict = defineCode("ClaimConflict", "The manifest uses a name or a location of another cluster. Choose another.")

	ClaimConflict = CodeClaimConflict.define("ClaimConflict", message{
		actor:  Author,
		text:   "{what} belongs to {owner}{sharing}; {do}",
		remedy: "use another value",
		explanation: "A state store, DNS name, instance profile or similar identifier belongs to the cluster that used it first. No " +
			"part of the second cluster's change is applied, and the owner is not affected. The owner can share some identifiers with " +
			"the annotation quorate.dev/share.",
	})

	ClusterNotManaged = CodeClaimConflict.define("ClusterNotManaged", message{
		actor:  Author,
		text:   "{cluster} exists and is not managed here; {do}",
		remedy: "list its name under adopt in quorate.yaml, and merge that first",
		explanation: "A pull request adds manifests for a cluster that already exists in AWS. It gets no plan, because the plan would show " +
			"that cluster's settings to anyone who can open a pull request. To manage the cluster from this repository, list its name under " +
			"adopt in quorate.yaml, and merge that first. Otherwise choose another name.",
	})
)
