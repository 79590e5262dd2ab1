package condition

// This file has the codes for work that has reached a limit of apply/backstop.

// The code WriteNotEffective, and its message.
var (
	CodeWriteNotEffective = defineCode("WriteNotEffective",
		"AWS does not keep a value that Quorate writes. Revert the change, or commit the value that AWS reports.")

	WriteNotEffective = CodeWriteNotEffective.define("WriteNotEffective", message{
		actor: Operator,
		text:  "Quorate has stopped writing {resource}: {difference}; {do}",
		remedy: "revert the change, or put the value that AWS reports into the manifest; to write it again, set " +
			"quorate.dev/confirm: {confirm}",
		forwardRemedy: "put the value that AWS reports into the manifest; to write it again, set quorate.dev/confirm: {confirm}",
		explanation: "AWS accepted the change, but keeps reporting something else. It may store the value in another form, or another " +
			"tool may be changing it back. No node is replaced for it. Changes that do not depend on it go on, but deletions wait.",
	})
)

// The code ReplacementLimitReached, and its messages.
var (
	CodeReplacementLimitReached = defineCode("ReplacementLimitReached",
		"A replaced node needs replacing again. Remove the cause that the message names.")

	ReplacementLimitReached = CodeReplacementLimitReached.define("ReplacementLimitReached", message{
		actor: Operator,
		text:  "{group} is not rolled a second time: its new instance {instance} is also {why}; {do}",
		remedy: "stop the tool that changes new instances, or revert the change; to replace the nodes once more, set " +
			"quorate.dev/confirm: {confirm}",
		forwardRemedy: "stop the tool that changes new instances; to replace the nodes once more, set quorate.dev/confirm: {confirm}",
		explanation: "One change replaces each node once. A replacement needs replacing for the same reason, so another one would " +
			"probably not help. If the replacement had worked without that reason, one more round a day is allowed. " +
			"Broken nodes are still repaired.",
	})

	RollbackNotEffective = CodeReplacementLimitReached.define("RollbackNotEffective", message{
		actor: Operator,
		text:  "the rollback of {group} has stopped: its new instance {instance} was not launched from the earlier template; {do}",
		remedy: "see what the group launches with aws autoscaling describe-auto-scaling-groups --auto-scaling-group-names {name}, " +
			"correct that, and terminate {instance}",
		safeRemedy: "correct what {name} launches, and repair the other control-plane nodes",
		explanation: "A rollback replaces each node once. The group launches something other than the launch template version that it " +
			"names.",
	})
)

// The code CanaryLost, and its message.
var (
	CodeCanaryLost = defineCode("CanaryLost",
		"The first new instance disappeared before it was Ready. Revert the change, or let the group launch another.")

	CanaryLost = CodeCanaryLost.define("CanaryLost", message{
		actor:         Operator,
		text:          "the new instances were removed before any became Ready, so no other node is taken out; {do}",
		remedy:        "revert the change, or raise the group's desired capacity by one to try another instance",
		forwardRemedy: "commit a fix, or raise the group's desired capacity by one to try another instance",
		explanation: "Until a new node has worked, a group loses at most one old node. An autoscaler removes an instance that does not " +
			"register, and lowers the desired capacity. With a new launch template, the rollout halts after quorate.dev/ready-within.",
	})
)

// The code ProgressDeadlineExceeded, and its message.
var (
	CodeProgressDeadlineExceeded = defineCode("ProgressDeadlineExceeded",
		"Nothing has moved for too long. Remove the cause of the wait that the message quotes.")

	ProgressDeadlineExceeded = CodeProgressDeadlineExceeded.define("ProgressDeadlineExceeded", message{
		actor:  Operator,
		text:   "no progress for {time}: {wait}",
		remedy: "{remedy}",
		explanation: "No step has finished, no pod has moved and no node has been replaced for five minutes longer than " +
			"quorate.dev/ready-within. Quorate has returned to service what it took out for a step that waits. It keeps trying, and " +
			"continues by itself when the wait ends.",
	})
)
