package condition

// This file has the codes for changes that were made outside Git.

// The code DriftBlocked, and its messages.
var (
	CodeDriftBlocked = defineCode("DriftBlocked", "Drift is reported, and not corrected. Commit it, or confirm its correction.")

	DriftBlocked = CodeDriftBlocked.define("DriftBlocked", message{
		actor:       Author,
		text:        "changed in AWS{by}: {fields}; {do}",
		remedy:      "{keep}; to undo {scope}, set quorate.dev/confirm: {confirm}",
		shortRemedy: "commit it, or set quorate.dev/confirm: {confirm}",
		explanation: "Someone changed a resource in AWS, so it no longer matches the manifests. Quorate asks before it undoes that, because " +
			"quorate.dev/drift is set to report, or because the correction would terminate workers. To keep the change, add it to " +
			"the manifest. To undo it, commit the confirmation ID from the message.",
	})

	DriftConflict = CodeDriftBlocked.define("DriftConflict", message{
		actor:       Author,
		text:        "the commit would overwrite drift: {fields}; {do}",
		remedy:      "{keep}; to overwrite {scope}, set quorate.dev/confirm: {confirm}",
		shortRemedy: "commit the drift, or set quorate.dev/confirm: {confirm}",
		explanation: "Someone changed a resource in AWS, and applying the commit would undo their change. That happens if Quorate can write " +
			"the resource only as a whole, as with a launch template or a policy. It also happens if the commit changes something that " +
			"depends on the resource. No part of the commit is applied. To keep their change, make it in the manifest too.",
	})

	DriftForbidden = CodeDriftBlocked.define("DriftForbidden", message{
		actor:       Author,
		text:        "cannot correct drift made in AWS{by}: {fields}; {do}",
		remedy:      "run quorate plan, which says why the correction is refused, and what to do",
		shortRemedy: "run quorate plan",
		explanation: "Someone changed a resource in AWS, and Quorate cannot safely change it back. No part of the plan is applied. quorate " +
			"plan says why the correction is refused, and what to do.",
	})
)

// The code DriftReturns, and its messages.
var (
	CodeDriftReturns = defineCode("DriftReturns", "Another program or user keeps undoing what Quorate does. Find and stop it.")

	DriftReturns = CodeDriftReturns.define("DriftReturns", message{
		actor:       Author,
		text:        "drift has returned {corrections} times: {fields}, changed in AWS{by}; {do}",
		remedy:      "{keep}; to undo {scope}, stop what makes the change, and set quorate.dev/confirm: {confirm}",
		shortRemedy: "commit it, or set quorate.dev/confirm: {confirm}",
		explanation: "Another program or user keeps making the same change in AWS. Stop that before you confirm another correction.",
	})

	RepeatedlyDeleted = CodeDriftReturns.define("RepeatedlyDeleted", message{
		actor:       Operator,
		text:        "Quorate has created this resource several times within minutes, and something deleted it each time: {ids}",
		remedy:      "find out in CloudTrail who deletes it",
		explanation: "Another program or user keeps deleting a resource that Quorate creates.",
	})
)

// The code DriftCorrecting, and its messages.
var (
	CodeDriftCorrecting = defineCode("DriftCorrecting", "Quorate is correcting drift, or has corrected it.")

	DriftCorrecting = CodeDriftCorrecting.define("DriftCorrecting", message{
		actor:       Service,
		text:        "correcting drift made in AWS{by}: {fields}",
		explanation: "AWS was changed outside Quorate, and Quorate is reverting the change.",
	})

	DriftCorrected = CodeDriftCorrecting.define("DriftCorrected", message{
		actor:       Service,
		text:        "corrected drift made in AWS{by}: {fields}",
		remedy:      "{keep}",
		explanation: "Quorate has restored what the manifests say. If the change was wanted, commit it.",
	})

	KopsEditToUndo = CodeDriftCorrecting.define("KopsEditToUndo", message{
		actor:       Author,
		text:        "an edit made with kops will be undone: {fields}; {do}",
		remedy:      "{keep}",
		shortRemedy: "to keep it, commit it",
		explanation: "The manifests in the state store have an edit that Git lacks. Quorate undoes it as soon as no pause, window or freeze " +
			"holds the cluster. To keep it, copy it with quorate import, and merge that first.",
	})
)
