package condition

// Conditions for a cluster whose account, region, VPC or etcd volumes differ from those that Quorate has recorded.
var (
	AnotherAccount   = define("AnotherAccount", Operator, "{cluster} is in AWS account {known}, but the credentials are for account {observed}: nothing is done; {do}", "Applying would create a second, empty cluster in the other account. To create a cluster there, give it a different name.", "use credentials of {known}")
	AnotherRegion    = define("AnotherRegion", Author, "{cluster} is in {known}, but its manifest says {observed}: nothing is done; {do}", "A cluster cannot move between regions. To create a cluster in the other region, give it a different name.", "correct the zones of its subnets")
	EtcdVolumeLost   = define("EtcdVolumeLost", Author, "{volume}, which had the data of this etcd member, is gone; {do}", "Quorate creates a new, empty volume in its place only when you confirm the loss. The member then copies the data from the others. If most members have lost their volumes, restore a backup instead: see docs/how-to/restore-etcd.md.", "{restore}for an empty volume, set quorate.dev/confirm: {confirm}")
	ResourceUnlisted = define("ResourceUnlisted", Operator, "{id} exists, but AWS does not list it for this cluster, so it is not recreated; {do}", "AWS returned an incomplete list, or the resource has lost its cluster tags.", "if this persists, restore its tags")
	VPCMismatch      = define("VPCMismatch", Author, "the cluster is in {known}, not in {observed}; {do}", "The manifest or the cluster's tags now point to a different VPC than before, and a cluster cannot move. Either spec.networkID was changed, or the tag kubernetes.io/cluster/NAME was moved to the other VPC.", "correct spec.networkID or the tags of both VPCs; if {known} is lost, set quorate.dev/confirm: {confirm}")
	VPCLost          = define("VPCLost", Author, "the cluster was in {vpc}, which is gone; {do}", "Quorate recreates a cluster whose VPC was deleted only when you ask for it. With quorate.dev/restore it gets the data of a backup: see docs/how-to/restore-etcd.md.", "restore etcd, or for an empty cluster, set quorate.dev/confirm: {confirm}")
)
