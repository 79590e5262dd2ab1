package condition

// This file has the codes for unhealthy instances and groups, and their repairs.

// The code GroupCannotLaunch, and its message.
var (
	CodeGroupCannotLaunch = defineCode("GroupCannotLaunch", "EC2 rejects each launch of a group. Fix the error that AWS reports.")

	GroupCannotLaunch = CodeGroupCannotLaunch.define("GroupCannotLaunch", message{
		actor:       Operator,
		text:        "{group} has failed to launch instances for {since}: {why}",
		remedy:      "fix the error that AWS reports",
		explanation: "Auto Scaling keeps retrying, and EC2 rejects each launch.",
	})
)

// The code GroupMisconfigured, and its messages.
var (
	CodeGroupMisconfigured = defineCode("GroupMisconfigured",
		"A control-plane group was scaled or suspended outside Quorate. Undo that with the command in the message.")

	GroupSuspended = CodeGroupMisconfigured.define("GroupSuspended", message{
		actor:       Operator,
		text:        "{group} has no instance: its Launch process is suspended; {do}",
		remedy:      "run aws autoscaling resume-processes --auto-scaling-group-name {name} --scaling-processes Launch",
		explanation: "The Auto Scaling process was suspended outside Quorate.",
	})

	GroupWantsNone = CodeGroupMisconfigured.define("GroupWantsNone", message{
		actor:       Operator,
		text:        "{group} has no instance: its desired capacity was set to 0; {do}",
		remedy:      "run aws autoscaling update-auto-scaling-group --auto-scaling-group-name {name} --min-size 1 --max-size 1",
		explanation: "The capacity was changed outside Quorate.",
	})

	ControlPlaneScaled = CodeGroupMisconfigured.define("ControlPlaneScaled", message{
		actor: Operator,
		text:  "the group is scaled to {count} instances, and AWS could terminate the one with the etcd volumes; {do}",
		remedy: "set the minimum size of this zone's control-plane group to 1 in Auto Scaling, then terminate each instance that has no " +
			"etcd volume attached: aws autoscaling terminate-instance-in-auto-scaling-group --should-decrement-desired-capacity " +
			"--instance-id INSTANCE_ID",
		explanation: "A user or an autoscaler has scaled a control-plane group up.",
	})
)

// The code FixAwaitsQuorum, and its message.
var (
	CodeFixAwaitsQuorum = defineCode("FixAwaitsQuorum",
		"Without quorum, Quorate replaces no running control-plane node by itself. Confirm that the node is broken.")

	FixAwaitsQuorum = CodeFixAwaitsQuorum.define("FixAwaitsQuorum", message{
		actor:  Author,
		text:   "{outage}, so instance {instance} in {zone} is not replaced{evidence}; {do}",
		remedy: "as a last resort, if {instance} is broken, set quorate.dev/confirm: {confirm}",
		explanation: "etcd has no quorum as far as Quorate can see, and this control-plane instance is still running. It may be healthy and " +
			"only unreachable from Quorate, and replacing it could then cost quorum. So Quorate asks first. A replacement keeps the etcd " +
			"volumes and their data. Quorate replaces an instance without asking only if it has not attached its volumes within " +
			"quorate.dev/ready-within.",
	})
)

// The code ReplacementsFailing, and its message.
var (
	CodeReplacementsFailing = defineCode("ReplacementsFailing",
		"Several replacements in a row have failed, so Quorate has stopped replacing the node. Commit a fix.")

	ReplacementsFailing = CodeReplacementsFailing.define("ReplacementsFailing", message{
		actor:       Operator,
		text:        "{failures}; Quorate has stopped replacing them: {do}",
		remedy:      "commit a fix, or terminate the instance",
		safeRemedy:  "commit a fix, or repair the other control-plane nodes first",
		explanation: "Several replacement instances in a row did not become healthy, and another would probably fail in the same way.",
	})
)

// The code NodeInDoubt, and its messages.
var (
	CodeNodeInDoubt = defineCode("NodeInDoubt",
		"A node seems broken, but Quorate has too little evidence to replace it. Check it, and terminate it if it is broken.")

	NodeInDoubt = CodeNodeInDoubt.define("NodeInDoubt", message{
		actor: Operator,
		text:  "{what}; {doubt}. One failed check is not enough to replace it: {do}",
		remedy: "look into the failed check; if the node does not answer, check how Quorate reaches it (--kubeconfig, --proxy), or " +
			"terminate the instance if you know that it is broken",
		safeRemedy: "check how Quorate reaches it (--kubeconfig, --proxy), or log in to it and repair what /var/log/etcd*.log reports",
		explanation: "One health check of this control-plane node fails, and no other confirms it. The node may be healthy, and only " +
			"unreachable from Quorate or from its load balancer. A word such as unused or unhealthy is the node's state in the named " +
			"target group. Quorate replaces it when two independent health checks fail. If the disk of a member is full, commit a " +
			"larger volumeSize. If its data is damaged, use quorate.dev/replace-volume.",
	})

	WorkerNotReady = CodeNodeInDoubt.define("WorkerNotReady", message{
		actor: Operator,
		text:  "instance {instance} of {group} {why}; {doubt}; {do}",
		remedy: "restart its kubelet, or run aws ec2 terminate-instances --instance-ids {instance}; " +
			"if its successor fails too, revert the last change to the group's image or instance types",
		explanation: "This worker seems broken, but Quorate does not replace it by itself. Quorate replaces a worker only if the instance is " +
			"new, two independent health checks fail, and no check reports it healthy. A rollout that needs this worker's capacity " +
			"waits.",
	})
)

// The code VolumeInUse, and its message.
var (
	CodeVolumeInUse = defineCode("VolumeInUse",
		"Another instance has an etcd volume that a new node needs. Terminate that instance, or detach the volume.")

	VolumeInUse = CodeVolumeInUse.define("VolumeInUse", message{
		actor:      Operator,
		text:       "{attachment} and may write to it: {do}",
		remedy:     "terminate that instance, or detach the volume by hand",
		safeRemedy: "repair the other control-plane nodes first",
		explanation: "A new control-plane node needs this etcd volume, but it is still attached to another instance. Quorate detaches a " +
			"volume only if it knows that the instance is not running.",
	})
)

// The code NodeUnhealthy, and its messages.
var (
	CodeNodeUnhealthy = defineCode("NodeUnhealthy", "Quorate is watching or repairing a broken node.")

	NodeUnhealthy = CodeNodeUnhealthy.define("NodeUnhealthy", message{
		actor:       AWS,
		text:        "the control-plane node {instance} in {zone} {is}: {why}",
		explanation: "If the node does not recover in time, Quorate terminates it so that its group launches a new one.",
	})

	NodeEnded = CodeNodeUnhealthy.define("NodeEnded", message{
		actor:       Service,
		text:        "{failure}; it is terminated, and {group} launches a replacement",
		explanation: "Two independent health checks failed for the instance, and none reported it healthy.",
	})

	NoLongerBroken = CodeNodeUnhealthy.define("NoLongerBroken", message{
		actor:       Service,
		text:        "the instance has recovered, so it is not replaced",
		explanation: "It recovered before Quorate terminated it, so the repair is cancelled.",
	})

	BootFilesRestored = CodeNodeUnhealthy.define("BootFilesRestored", message{
		actor: Service,
		text:  "restoring the boot files of {group}, which did not match its launch template version",
		explanation: "At boot, a node reads its nodeup configuration from the state store, and that must match its launch template. An " +
			"interrupted rollout left the wrong configuration there, so the group's next instance could not have booted.",
	})
)

// The code ZoneDown, and its message.
var (
	CodeZoneDown = defineCode("ZoneDown", "AWS reports an outage of an availability zone.")

	ZoneDown = CodeZoneDown.define("ZoneDown", message{
		actor:       AWS,
		text:        "AWS reports that zone {zone} is down; no other zone is changed until its control-plane node recovers",
		explanation: "The node cannot be repaired until AWS restores the zone.",
	})
)
