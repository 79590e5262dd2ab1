package condition

// What a reconcile as a whole waits for.
var (
	BehindStep        = code("BehindStep", Service, "it comes after {step}", "Steps have an order: quorate plan tells it.", "")
	ChangesAtWork     = code("ChangesAtWork", Service, "{changes}; {holder}", "One process at a time changes a cluster.", "")
	ChangesToCome     = code("ChangesToCome", Service, "{changes}; no service works on it", "The plan has changes.", "the service makes them in its next reconcile; without a service: quorate apply")
	CommitOvertaken   = code("CommitOvertaken", Service, "{holder} was at work for commit {newer}, which is newer than {commit}; the next poll of the repository brings it", "A cluster never goes back to an older commit.", "")
	DriftBlocked      = code("DriftBlocked", Author, "{count} drifted since {since}: {fields}; {do}", "AWS was changed after the manifests were applied, and quorate.dev/drift says to ask or report. To keep the change, write it into the manifest. To undo it, set the annotation quorate.dev/correct-drift.", "commit it, or set correct-drift: {answer}")
	DriftCorrecting   = code("DriftCorrecting", Service, "correcting {count}, drifted since {since}: {fields}", "AWS was changed after the manifests were applied, and Quorate undoes that.", "")
	DriftForbidden    = code("DriftForbidden", Author, "cannot be corrected, drifted since {since}: {fields}; {do}", "The correction is a forbidden change, and blocks the whole plan.", "run quorate plan")
	DriftReturns      = code("DriftReturns", Author, "returned after {corrections} corrections: {fields}, since {since}; {do}", "Another program or user repeats the change. Stop that before you set the annotation quorate.dev/correct-drift.", "commit it, or set correct-drift: {answer}")
	DriftUnrecorded   = code("DriftUnrecorded", Operator, "the record of drift cannot be kept: {why}", "It is a file in the state folder and a tag in AWS. Without it, drift cannot be told from a new commit.", "correct what the error names")
	InstancesStrange  = code("InstancesStrange", Operator, "instance {instances} carries the cluster's tags, but none of its groups launched it: {do}", "Quorate ends only what a group of the cluster launched.", "end it, or take the tag {tag} from it")
	LeaseHeld         = code("LeaseHeld", Service, "another process is changing this cluster: {holder}", "One process at a time has the lease of a cluster.", "")
	LeaseUnseen       = code("LeaseUnseen", Operator, "who may change the cluster cannot be seen, and without that nothing is changed: {why}", "The lease of the cluster is in its state store.", "make its lease in the state store readable: docs/permissions.md")
	LeftToNext        = code("LeftToNext", Service, "{why}; the next reconcile goes on from there", "AWS has to be observed again first.", "")
	LeftoversInTheWay = code("LeftoversInTheWay", Operator, "in the way: {leftovers}; then {then}", "Something that Quorate did not make hangs on what is to be deleted.", "remove it; quorate plan lists what is left over")
	OnlyPlanned       = code("OnlyPlanned", Operator, "{plan} to be carried out, and this service only plans", "It runs with --plan-only.", "run quorate apply, or use kops")
	Paused            = code("Paused", Author, "paused: {why}", "Nothing new is begun. What was begun comes to its next safe point.", "remove quorate.dev/paused or comment /quorate resume")
	ReconcileCrashed  = code("ReconcileCrashed", Operator, "the reconcile ended in a bug of quorate, and changed nothing more: {bug}", "The service's log has the details.", "report the bug")
	ServiceStopping   = code("ServiceStopping", Service, "the service is stopping; the next reconcile continues here", "Calls in progress were finished.", "")
	UpgradeSteps      = code("UpgradeSteps", Service, "Kubernetes goes one minor version at a time: {step}", "API servers skip no minor version.", "")
)
