package condition

// Why AWS does not show the cluster that was there before.
var (
	AnotherAccount   = code("AnotherAccount", Operator, "{cluster} lives in AWS account {known}, and these are credentials of account {observed}: nothing is done; {do}", "Quorate would create an empty cluster in the other account. A cluster that is meant to be there needs another name.", "use credentials of {known}")
	AnotherRegion    = code("AnotherRegion", Author, "{cluster} lives in {known}, and its manifest says {observed}: nothing is done; {do}", "A cluster does not move. One that is meant to be in the other region needs another name.", "correct the zones of its subnets")
	EtcdVolumeLost   = code("EtcdVolumeLost", Author, "{volume}, which had the data of this etcd member, is gone; {do}", "Quorate does not create an etcd volume again unasked. See docs/restoring.md first.", `for an empty volume, write quorate.dev/lost: "{volume}"`)
	ResourceUnlisted = code("ResourceUnlisted", Operator, "AWS has {id}, and does not list it as the cluster's: nothing is made in its place; {do}", "AWS's list was incomplete, or the resource has lost its tags.", "if this lasts, put its tags back")
	VPCExchanged     = code("VPCExchanged", Author, "the cluster lives in {known}, and this is {observed}; {do}", "A cluster does not move to another VPC.", `correct spec.networkID or the tags of the two; if {known} is lost, write quorate.dev/lost: "{known}"`)
	VPCLost          = code("VPCLost", Author, "the cluster lived in {vpc}, which is gone; {do}", "Quorate does not create a cluster again unasked.", `to create it again, write quorate.dev/lost: "{vpc}"`)
	VPCNotLost       = code("VPCNotLost", Author, "quorate.dev/lost names {vpc}, and the cluster still lives in it; {do}", "With that annotation, another account's credentials would create the cluster again.", "remove {vpc} from the annotation")
)
