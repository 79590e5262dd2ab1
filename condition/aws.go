package condition

// What AWS has to settle first, and what its answers to requests stand for.
var (
	AnswerLost          = code("AnswerLost", Service, "{why}", "A request that may be sent only once got no answer, or was too old to be sent. The next reconcile checks what became of it.", "")
	ConnectionsDraining = code("ConnectionsDraining", AWS, "connections to {what} are being drained", "The load balancer sends no new clients there, and lets those that are connected finish.", "")
	ContentUnknown      = code("ContentUnknown", AWS, "its content is not known yet: {why}", "What instances boot from holds an address that AWS has yet to give, or keys that are still to be made.", "")
	InstancesEnding     = code("InstancesEnding", AWS, "AWS is ending {instances}", "An instance takes minutes to end, with its hooks and its connections.", "")
	MadeAndDeleted      = code("MadeAndDeleted", Operator, "it was made and deleted many times within minutes: {ids}", "Another program or user deletes what Quorate makes.", "find who deletes it: CloudTrail names the caller")
	NameRemembered      = code("NameRemembered", AWS, "until {time}, clients may remember that the name led to the Classic load balancer", "DNS answers are kept for two minutes; the old load balancer stays for as long.", "")
	NoTargetHealthy     = code("NoTargetHealthy", AWS, "no instance is healthy at {balancer} yet", "A name moves to a load balancer when that can serve clients.", "")
	NotKnownEverywhere  = code("NotKnownEverywhere", AWS, "AWS does not know {what} everywhere yet", "One part of AWS has not heard yet of what another has just made.", "")
	NotShownYet         = code("NotShownYet", AWS, "AWS does not show {what} yet", "AWS's answers lag some seconds behind what was made.", "")
	RequestFailed       = code("RequestFailed", Operator, "{why}", "AWS, Kubernetes or a Git host refused a request, or cannot be reached.", "correct what the error names; Quorate tries again by itself")
	SnapshotImpossible  = code("SnapshotImpossible", Operator, "there is no fresh snapshot of etcd {etcd}, and none can be taken: {why}", "No control-plane instance goes without a copy of its data.", "see how the members are with quorate check")
	SnapshotTooSoon     = code("SnapshotTooSoon", AWS, "AWS took a snapshot of {volume} a moment ago, and wants some seconds before the next one", "AWS bounds the snapshots of one volume.", "")
	StillBusy           = code("StillBusy", AWS, "AWS is still busy with {what}", "AWS takes no other change before the last one has settled.", "")
	StillInUse          = code("StillInUse", AWS, "{user} still uses it", "AWS removes nothing that is in use. What uses it goes first.", "")
	TargetNotHealthy    = code("TargetNotHealthy", AWS, "instance {instance} is not healthy at {balancer} yet", "A name moves to a load balancer when all instances are healthy there that served behind the old one.", "")
	Throttled           = code("Throttled", AWS, "{why}", "AWS refused a request because there were too many in this account and region.", "")
	VolumeAttached      = code("VolumeAttached", AWS, "it is still attached to {instance}", "An etcd volume goes when its instance has ended.", "")
	VolumeJustChanged   = code("VolumeJustChanged", AWS, "AWS changes a volume once in {hours} hours, and has not finished, or only just finished, the last change", "EBS lets a volume rest between two modifications.", "")
	WaitingForSnapshot  = code("WaitingForSnapshot", AWS, "AWS takes a snapshot of {what}: {progress}", "No etcd volume, and no control-plane instance, goes without a copy of its data.", "")
)
