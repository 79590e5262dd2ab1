package condition

// Conditions of work that has reached a limit of apply/backstop.
var (
	WriteNotEffective = define("WriteNotEffective", Operator,
		"{resource}: {difference}. Quorate has stopped writing it; {do}",
		"AWS accepted the change, but keeps reporting something else. It may store the value in another form, or another tool may be changing it back. No node is replaced for it. Changes that do not depend on it go on, but deletions wait.",
		"revert the change, or put the value that AWS reports into the manifest; to write it again, set quorate.dev/confirm: {confirm}")

	ReplacementLimitReached = define("ReplacementLimitReached", Operator,
		"{group} is not rolled a second time: its new instance {instance} is also {why}; {do}",
		"One change replaces each node once. A replacement needs replacing for the same reason, so another one would probably not help. Broken nodes are still repaired.",
		"remove that cause, or revert the change; to replace the nodes once more, set quorate.dev/confirm: {confirm}")

	RollbackNotEffective = define("RollbackNotEffective", Operator,
		"the rollback of {group} has stopped: its new instance {instance} was not launched from the earlier template; {do}",
		"A rollback replaces each node once. The group launches something other than the launch template version that it names.",
		"see what the group launches with aws autoscaling describe-auto-scaling-groups --auto-scaling-group-names {name}, correct that, and terminate {instance}")

	CanaryLost = define("CanaryLost", Operator,
		"the new instances were removed before any became Ready, so no other node is taken out; {do}",
		"Until a new node has worked, a group loses at most one old node. An autoscaler removes an instance that does not register, and lowers the desired capacity. With a new launch template, the rollout halts after quorate.dev/ready-within.",
		"revert the change, or raise the group's desired capacity by one to try another instance")

	ProgressDeadlineExceeded = define("ProgressDeadlineExceeded", Operator,
		"no progress for {time}: {wait}",
		"No step has finished, no pod has moved and no node has been replaced for five minutes longer than quorate.dev/ready-within. Quorate has returned to service what it took out for a step that waits. It keeps trying, and continues by itself when the wait ends.",
		"{remedy}")

	PredecessorHasVolumes = define("PredecessorHasVolumes", AWS,
		"the old instance {old} in {zone} is still terminating, and has the etcd volumes that the new instance {instance} needs",
		"A lifecycle hook can delay a termination for up to two days. That time does not count against the new instance or its launch template.",
		"complete the lifecycle hook that delays {old}; to find it, run aws autoscaling describe-lifecycle-hooks --auto-scaling-group-name {name}")
)
