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
		explanation: "AWS was changed outside Quorate, and quorate.dev/drift is set to report, or the correction would end " +
			"workers. To keep the change, add it to the manifest. To undo it, confirm the ID in the message.",
	})

	DriftConflict = CodeDriftBlocked.define("DriftConflict", message{
		actor:       Author,
		text:        "the commit would overwrite drift: {fields}; {do}",
		remedy:      "{keep}; to overwrite {scope}, set quorate.dev/confirm: {confirm}",
		shortRemedy: "commit the drift, or set quorate.dev/confirm: {confirm}",
		explanation: "The commit changes a resource that has drifted and is always written as a whole, such as a launch template or a " +
			"policy. Or it changes something that depends on a drifted resource. No part of the commit is applied. To keep the drift, " +
			"make the same change in the manifest.",
	})

	DriftForbidden = CodeDriftBlocked.define("DriftForbidden", message{
		actor:       Author,
		text:        "cannot correct drift made in AWS{by}: {fields}; {do}",
		remedy:      "run quorate plan",
		explanation: "AWS was changed outside Quorate. Reverting it would be a forbidden change, which blocks the whole plan.",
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
		text:        "Quorate has created it several times within minutes, and something deleted it each time: {ids}",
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
)
