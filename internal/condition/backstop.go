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
		explanation: "Quorate wrote a value and AWS accepted it, but AWS keeps reporting another value. AWS may store the value in another " +
			"form, or another tool may be changing it back. No node is replaced because of this difference. Changes that do not depend on the " +
			"resource are still applied, but deletions wait.",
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
		explanation: "Quorate replaced a node, and the new node needs replacing for the same reason. Replacing it again would probably start " +
			"a loop, so Quorate replaces each node only once for one change. If the new node worked at first, and the reason " +
			"appeared only later, Quorate replaces the nodes again, at most once a day. Broken nodes are still repaired.",
	})

	RollbackNotEffective = CodeReplacementLimitReached.define("RollbackNotEffective", message{
		actor: Operator,
		text:  "the rollback of {group} has stopped: its new instance {instance} was not launched from the earlier template; {do}",
		remedy: "see what the group launches with aws autoscaling describe-auto-scaling-groups --auto-scaling-group-names {name}, " +
			"correct that, and terminate {instance}",
		safeRemedy: "correct what {name} launches, and repair the other control-plane nodes",
		explanation: "After a failed change, Quorate set the group back to its earlier launch template version, and replaced the changed " +
			"nodes. But the group launched an instance from something else. Another replacement would not help, so the rollback stops.",
	})
)

// The code CanaryLost, and its message.
var (
	CodeCanaryLost = defineCode("CanaryLost",
		"The first new instance disappeared before it was Ready. Revert the change, or let the group launch another.")

	CanaryLost = CodeCanaryLost.define("CanaryLost", message{
		actor:         Operator,
		text:          "the new instances were terminated before any became Ready, so Quorate drains no more nodes; {do}",
		remedy:        "revert the change, or raise the group's desired capacity by one to try another instance",
		forwardRemedy: "commit a fix, or raise the group's desired capacity by one to try another instance",
		explanation: "The rollout launched new instances, and they disappeared before any became Ready. Probably an autoscaler terminated " +
			"them because they did not register, and lowered the desired capacity. Quorate terminates at most one old node before a " +
			"new node has become Ready, so the rollout waits. If the rollout is for a new launch template, that template may be at " +
			"fault. Quorate then stops waiting after quorate.dev/ready-within, and halts the rollout until you act.",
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
		explanation: "A change is stuck: no step has finished, no pod has moved and no node has been replaced. Quorate reports this five " +
			"minutes after the time in quorate.dev/ready-within has passed. If it had taken a node out of service for the step that waits, it " +
			"has put the node back. It keeps trying, and continues by itself when the wait ends.",
	})
)
