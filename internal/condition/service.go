package condition

// This file has the codes for a reconcile as a whole, pauses, and the service.

// The code Paused, and its messages.
var (
	CodePaused = defineCode("Paused", "The cluster is paused. Resume it when you are ready.")

	Paused = CodePaused.define("Paused", message{
		actor:       Operator,
		text:        "paused: {why}",
		remedy:      "run quorate resume {cluster}",
		explanation: "No new change starts. A node replacement in progress continues until it is safe to stop.",
	})

	DriftPaused = CodePaused.define("DriftPaused", message{
		actor:       Operator,
		text:        "paused, so drift{by} is not corrected: {fields}; {do}",
		remedy:      "end the pause",
		explanation: "AWS was changed outside Quorate. The change is reverted when the cluster is resumed.",
	})
)

// The code ClusterDeleted, and its messages.
var (
	CodeClusterDeleted = defineCode("ClusterDeleted", "The cluster's deletion has finished. Remove its folder.")

	ClusterDeleted = CodeClusterDeleted.define("ClusterDeleted", message{
		actor:  Author,
		text:   "the cluster has been deleted: {left}",
		remedy: "remove its folder from Git; its keys and etcd backups stay in {store} until you delete them",
		explanation: "The cluster's resources in AWS are deleted, but its files in the state store are kept. kops refuses to create a new " +
			"cluster with the same name until you delete them.",
	})
)

// The code ServiceNotRunning, and its messages.
var (
	CodeServiceNotRunning = defineCode("ServiceNotRunning", "No service applies changes to the cluster. Start one, or run quorate apply.")

	ServiceNotRunning = CodeServiceNotRunning.define("ServiceNotRunning", message{
		actor:       Operator,
		text:        "{what}; no service is running for this cluster",
		remedy:      "start the service, or run quorate apply",
		explanation: "No process changes, repairs or watches the cluster, and no notification is sent.",
	})

	OnlyObserved = CodeServiceNotRunning.define("OnlyObserved", message{
		actor:  Operator,
		text:   "the cluster was not compared with any manifests, and no service has reported on it",
		remedy: "give the path of its valid manifests, or start the service",
		explanation: "The command was given a cluster's name and state store, but no valid manifests. It can report the cluster's health, " +
			"but cannot tell whether AWS matches Git.",
	})

	OnlyPlanned = CodeServiceNotRunning.define("OnlyPlanned", message{
		actor:       Operator,
		text:        "this service only plans, so the changes are not applied ({plan})",
		remedy:      "run quorate apply, or use kops",
		explanation: "The service runs with --plan-only.",
	})
)

// The code ServiceConflict, and its message.
var (
	CodeServiceConflict = defineCode("ServiceConflict", "Two services manage the cluster. Stop one.")

	ServiceConflict = CodeServiceConflict.define("ServiceConflict", message{
		actor:  Operator,
		text:   "{holder} last applied {commit}, which this commit does not contain; the other service follows {source}; {do}",
		remedy: "stop one service, then delete {lease}",
		explanation: "Two services that follow different repositories or branches would undo each other's changes. Stop the service " +
			"that should not manage the cluster. If you stop the other service, also delete the cluster's lease (its lock file) with aws " +
			"s3 rm, because the lease records that service's last commit.",
	})
)

// The code StateUnreadable, and its messages.
var (
	CodeStateUnreadable = defineCode("StateUnreadable",
		"Quorate cannot read or write its own state. Restore its access to the state store, or repair what is damaged.")

	StateUnreadable = CodeStateUnreadable.define("StateUnreadable", message{
		actor:       Operator,
		text:        "no disruptive change starts, because Quorate cannot read or write its state: {why}",
		remedy:      "fix the reported error if it lasts; Quorate continues by itself",
		explanation: "Before each disruptive change, Quorate checks the state store for a pause, and saves the record of the rollout.",
	})

	DocumentDamaged = CodeStateUnreadable.define("DocumentDamaged", message{
		actor:  Operator,
		text:   "{what} in the state store is damaged: {why}; {do}",
		remedy: "restore an earlier version of the object, or delete it",
		explanation: "Quorate keeps its own records in the state store, and cannot decode this one. It does not overwrite the record, or " +
			"act as if there were none. Changes that need the record wait. Failed nodes are still repaired.",
	})

	DocumentKeptAside = CodeStateUnreadable.define("DocumentKeptAside", message{
		actor:  Operator,
		text:   "the service's {what} was damaged, so Quorate has started an empty one; the old content is kept in {copy}; {do}",
		remedy: "delete that copy, or first stop the service and restore the document from it",
		explanation: "The service could not decode one of its own records. It continues without the content, so that one damaged file does " +
			"not stop every cluster. Depending on the file, it has lost queued notifications, the times since which clusters have run a " +
			"change, the approvals of open pull requests, or the key that signs the audit log.",
	})

	TagDamaged = CodeStateUnreadable.define("TagDamaged", message{
		actor:  Operator,
		text:   "the tag {key} on {owner} is damaged: {why}; {do}",
		remedy: "correct its value, or delete the tag",
		explanation: "Quorate records the progress of a rollout in this tag, and plans nothing for the cluster until it can read it. Failed " +
			"nodes are still repaired. If the tag records a halt, the version to roll back to, or extra instances for maxSurge, you can " +
			"delete it. Quorate then writes it again from the state store.",
	})

	AnnotationDamaged = CodeStateUnreadable.define("AnnotationDamaged", message{
		actor:  Operator,
		text:   "the annotation {key} on node {node} is damaged, and should be a time; {do}",
		remedy: "run kubectl annotate --overwrite node {node} {key}=$(date -u +%FT%TZ)",
		explanation: "Quorate records the time of a drain in this annotation, and cannot read it. While the node is Ready, Quorate neither " +
			"drains it nor returns it to service.",
	})

	LeaseUnreadable = CodeStateUnreadable.define("LeaseUnreadable", message{
		actor:       Operator,
		text:        "the cluster's lease cannot be read, so nothing is changed: {why}",
		remedy:      "fix the reported error if it lasts",
		explanation: "The lease is a lock in the state store that keeps two processes from changing the cluster at once.",
	})

	DriftUnrecorded = CodeStateUnreadable.define("DriftUnrecorded", message{
		actor:  Operator,
		text:   "the drift record cannot be saved: {why}",
		remedy: "fix the reported error",
		explanation: "Quorate records in the state store which manifests it has applied. It needs that record to tell a change that was " +
			"made in AWS from a new commit.",
	})
)

// The code StateTooNew, and its message.
var (
	CodeStateTooNew = defineCode("StateTooNew", "A newer release has written the state. Upgrade Quorate.")

	StateTooNew = CodeStateTooNew.define("StateTooNew", message{
		actor:  Operator,
		text:   "a newer Quorate wrote {what} in format {format}, and this one reads up to {known}; {do}",
		remedy: "upgrade Quorate",
		explanation: "Quorate does not overwrite or act on state that it may misread. To go back to an older release, see " +
			"docs/how-to/downgrade-quorate.md.",
	})
)

// The code ConfirmationUnused, and its message.
var (
	CodeConfirmationUnused = defineCode("ConfirmationUnused", "A confirmation ID in quorate.dev/confirm has no effect. Remove it.")

	ConfirmationUnused = CodeConfirmationUnused.define("ConfirmationUnused", message{
		actor:  Author,
		text:   "{ids} in quorate.dev/confirm has been used or is out of date, and can be removed",
		remedy: "remove it",
		explanation: "The confirmed action is done, or the situation that the confirmation ID was printed for has changed. It has no effect " +
			"now. The confirmation ID of a restore works only together with quorate.dev/restore.",
	})
)

// The code ReconcileCrashed, and its messages.
var (
	CodeReconcileCrashed = defineCode("ReconcileCrashed", "Quorate has a bug. Report it.")

	ReconcileCrashed = CodeReconcileCrashed.define("ReconcileCrashed", message{
		actor:  Operator,
		text:   "{what} because of a bug in Quorate: {detail}",
		remedy: "report the bug",
		explanation: "A reconcile or the plan of a pull request panicked. Nothing more was changed, and other clusters are not " +
			"affected. The service's log has the details.",
	})

	PermitMissing = CodeReconcileCrashed.define("PermitMissing", message{
		actor:       Operator,
		text:        "{operation} was not sent: it can remove capacity, and no safety check allowed it; {do}",
		remedy:      "report the bug, and revert the commit or make this change with kops",
		explanation: "A bug in Quorate attempted a disruptive AWS call without a safety check. The call was stopped before it reached AWS.",
	})
)

// The code LeaseHeld, and its message.
var (
	CodeLeaseHeld = defineCode("LeaseHeld", "Another process is changing the cluster.")

	LeaseHeld = CodeLeaseHeld.define("LeaseHeld", message{
		actor:       Service,
		text:        "another process is changing this cluster: {holder}",
		explanation: "A process must hold the cluster's lease, a lock in the state store, to change the cluster.",
	})
)

// The code LeftToNext, and its messages.
var (
	CodeLeftToNext = defineCode("LeftToNext", "A later reconcile continues the work.")

	LeftToNext = CodeLeftToNext.define("LeftToNext", message{
		actor: Service,
		text:  "{why}; the next reconcile continues",
		explanation: "Quorate works in runs, called reconciles, that each begin by reading AWS. The rest of this work needs a fresh " +
			"reading, so the next run does it.",
	})

	BehindStep = CodeLeftToNext.define("BehindStep", message{
		actor:       Service,
		text:        "this change waits until {step} has been changed",
		explanation: "This change depends on another resource of the plan, which must be changed first. quorate plan shows the order.",
	})

	AnswerLost = CodeLeftToNext.define("AnswerLost", message{
		actor: Service,
		text:  "AWS did not answer {operation}, so the next reconcile checks whether it took effect: {why}",
		explanation: "Quorate sent a request that is not safe to repeat, and got no answer. It reads AWS again to find out what happened, " +
			"before it retries.",
	})

	VerdictExpired = CodeLeftToNext.define("VerdictExpired", message{
		actor: Service,
		text:  "{operation} was not sent: its safety check has expired, and the next reconcile checks again",
		explanation: "Right before an AWS call that can take a node down, Quorate checks etcd's quorum or the workers' capacity. The result " +
			"is valid for five seconds, and more time than that went by. Quorate checks again, and then retries.",
	})

	FirstReconcile = CodeLeftToNext.define("FirstReconcile", message{
		actor: Service,
		text:  "waiting for the first reconcile since the service started",
		explanation: "The service has not compared this cluster with its manifests yet. After it starts, it works through the clusters a " +
			"few at a time.",
	})

	ChangesToVerify = CodeLeftToNext.define("ChangesToVerify", message{
		actor: Service,
		text:  "changes were applied, and the next reconcile verifies them",
		explanation: "Quorate compares AWS with the manifests once more. It reports the cluster as Synced only when that finds nothing left " +
			"to change.",
	})

	ChangesToCome = CodeLeftToNext.define("ChangesToCome", message{
		actor: Service,
		text:  "{changes}; the service has not planned that yet",
		explanation: "The manifests that you gave to the command differ from AWS, but the running service has not planned these changes. " +
			"Either your clone differs from the service's branch, or AWS has changed since the service last looked.",
	})
)

// The code ClusterStopped, and its messages.
var (
	CodeClusterStopped = defineCode("ClusterStopped", "The manifests scale the cluster to zero.")

	ClusterStopped = CodeClusterStopped.define("ClusterStopped", message{
		actor: Service,
		text:  "stopped: no node runs, and the etcd volumes are kept",
		explanation: "The manifests scale the control plane to zero, with quorate.dev/allow-downtime. To start the cluster, restore the " +
			"sizes in a commit.",
	})

	ClusterStops = CodeClusterStopped.define("ClusterStops", message{
		actor:       Service,
		text:        "the cluster is being stopped: workers are drained, etcd gets a snapshot, and then the API goes down",
		explanation: "The manifests scale the control plane to zero, with quorate.dev/allow-downtime. The etcd volumes are kept.",
	})
)

// The code ServiceStopping, and its message.
var (
	CodeServiceStopping = defineCode("ServiceStopping", "The service is shutting down. The next process continues its work.")

	ServiceStopping = CodeServiceStopping.define("ServiceStopping", message{
		actor:       Service,
		text:        "the service is stopping; the work continues when it starts again",
		explanation: "AWS calls in progress were completed first.",
	})
)
