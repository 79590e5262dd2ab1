package condition

// This file has the codes for the backups of etcd, and restoring one.

// The code BackupStale, and its messages.
var (
	CodeBackupStale = defineCode("BackupStale", "etcd-manager is not writing backups. Read its log.")

	BackupStale = CodeBackupStale.define("BackupStale", message{
		actor:       Operator,
		text:        "the newest backup of etcd {etcd} is from {time}; {do}",
		remedy:      "check etcd-manager's log for backup errors: /var/log/etcd*.log on the control-plane nodes",
		shortRemedy: "check etcd-manager's log",
		explanation: "The newest backup is more than two hours old. It is also older than twice the manifest's backupInterval, so backups " +
			"have been missed. By default, etcd-manager writes one every 15 minutes while etcd has a leader.",
	})

	BackupMissing = CodeBackupStale.define("BackupMissing", message{
		actor:       Operator,
		text:        "etcd {etcd} has no backup in {store}; {do}",
		remedy:      "check etcd-manager's log for backup errors: /var/log/etcd*.log on the control-plane nodes",
		shortRemedy: "check etcd-manager's log",
		explanation: "By default, etcd-manager writes a backup every 15 minutes. The usual cause is that the control-plane nodes lack " +
			"permission to write to the bucket.",
	})
)

// The code BackupCorrupt, and its message.
var (
	CodeBackupCorrupt = defineCode("BackupCorrupt", "The newest backup cannot be restored. Check the others.")

	BackupCorrupt = CodeBackupCorrupt.define("BackupCorrupt", message{
		actor:       Operator,
		text:        "backup {backup} of etcd {etcd} is corrupt: {why}; {do}",
		remedy:      "run quorate backups to see which other backups exist",
		shortRemedy: "run quorate backups",
		explanation: "The backup cannot be restored. Quorate verifies each newer backup until one is good. If those are corrupt too, " +
			"the database of etcd's leader may be damaged.",
	})
)

// The code BackupUnverified, and its messages.
var (
	CodeBackupUnverified = defineCode("BackupUnverified",
		"Quorate cannot list or verify the backups. Check its permissions and its disk space.")

	BackupUnverified = CodeBackupUnverified.define("BackupUnverified", message{
		actor:  Operator,
		text:   "cannot verify the backup of etcd {etcd}: {why}; {do}",
		remedy: "fix that error if it lasts",
		explanation: "Quorate could not download or restore the backup. The backup itself may be intact. Verification needs the " +
			"permissions that quorate iam-policy --apply prints for the cluster, and disk space for twice the database. It is retried " +
			"every 15 minutes.",
	})

	BackupsUnknown = CodeBackupUnverified.define("BackupsUnknown", message{
		actor:       Operator,
		text:        "cannot list the backups of etcd: {why}; {do}",
		remedy:      "fix that error if it lasts",
		explanation: "Quorate could not list a backup store, or read the results of its verifications.",
	})
)

// The code RestoreUnconfirmed, and its messages.
var (
	CodeRestoreUnconfirmed = defineCode("RestoreUnconfirmed", "A restore needs your confirmation.")

	RestoreUnconfirmed = CodeRestoreUnconfirmed.define("RestoreUnconfirmed", message{
		actor:  Author,
		text:   "{why}; {do}",
		remedy: "{otherwise}set quorate.dev/confirm: {confirm}",
		explanation: "The Cluster has quorate.dev/restore, but no valid confirmation ID for that restore. A confirmation ID is valid for one " +
			"backup and the current etcd volumes. It expires after four hours, or when etcd loses or regains quorum. Until you " +
			"confirm or remove the annotation, no other change is applied, but failed nodes are still replaced.",
	})

	RestoreKeepsZones = CodeRestoreUnconfirmed.define("RestoreKeepsZones", message{
		actor:  Author,
		text:   "the restore in progress has its etcd volumes in other zones than the manifests now name; {do}",
		remedy: "to start over in the new zones, run quorate backups, and commit the new confirmation ID that it prints",
		explanation: "A commit has moved control-plane nodes to other zones during a restore of etcd. The restore has already created its " +
			"volumes in the old zones, and cannot move them.",
	})
)

// The code RestoreNoBackup, and its messages.
var (
	CodeRestoreNoBackup = defineCode("RestoreNoBackup", "The backup to restore is missing or corrupt. Choose another.")

	RestoreNoBackup = CodeRestoreNoBackup.define("RestoreNoBackup", message{
		actor:  Author,
		text:   "etcd {etcd} has no backup {which}; {do}",
		remedy: "choose one that quorate backups lists, or remove quorate.dev/restore",
		explanation: "quorate.dev/restore names a backup or a time that the backup store does not have. etcd-manager keeps only some of " +
			"the backups that are older than an hour.",
	})

	RestoreBackupCorrupt = CodeRestoreNoBackup.define("RestoreBackupCorrupt", message{
		actor:  Author,
		text:   "the backup of etcd {etcd} is corrupt ({why}); {do}",
		remedy: "choose another backup",
		explanation: "Quorate verifies every backup before it stops the control plane. Nothing was changed. To verify the same backup again, " +
			"run quorate backups, and commit the new confirmation ID that it prints.",
	})

	RestoreBackupGone = CodeRestoreNoBackup.define("RestoreBackupGone", message{
		actor:  Author,
		text:   "backup {backup} of etcd {etcd} no longer exists; {do}",
		remedy: "restore another backup",
		explanation: "The backup was removed after the restore had verified it. If the control plane is still running, Quorate does not " +
			"stop it.",
	})
)

// The code RestoreImpossible, and its messages.
var (
	CodeRestoreImpossible = defineCode("RestoreImpossible",
		"The restore could not finish, so it does not begin. Remove the obstacle that the message names.")

	RestoreImpossible = CodeRestoreImpossible.define("RestoreImpossible", message{
		actor:  Author,
		text:   "etcd {version} cannot be restored on these nodes: {why}; {do}",
		remedy: "in the same commit, set {fix}",
		explanation: "To restore a backup of etcd 3.6, the control-plane nodes need the program etcdutl. That takes Kubernetes 1.33, " +
			"containerd 2.1, and kops 1.34.3 or 1.35.1, or later versions. A newer etcd-manager image alone is not enough, because it needs " +
			"an etcd release that older versions of kops do not install. Without etcdutl the restore could never finish, so it does not " +
			"begin.",
	})

	RestoreConflict = CodeRestoreImpossible.define("RestoreConflict", message{
		actor:       Author,
		text:        "a restore cannot be combined with {what}; {do}",
		remedy:      "revert that change until the restore has finished",
		explanation: "etcd-manager restores a backup to the members that the cluster already has, and all of them must be running.",
	})

	RestoreCommandQueued = CodeRestoreImpossible.define("RestoreCommandQueued", message{
		actor:  Operator,
		text:   "another restore is queued in the backup store: {url}; {do}",
		remedy: "delete that object",
		explanation: "Someone has requested a restore with etcd-manager-ctl, and etcd-manager has not run it yet. It would overwrite or be " +
			"overwritten by this restore, so Quorate does not begin.",
	})

	RestoreCannotLaunch = CodeRestoreImpossible.define("RestoreCannotLaunch", message{
		actor:       Author,
		text:        "the control plane could not start again: {why}",
		remedy:      "run quorate plan, and fix what keeps the control-plane nodes from launching",
		shortRemedy: "run quorate plan",
		explanation: "A restore terminates all control-plane nodes. It begins only if most of them can be launched again, on new volumes.",
	})

	RestoreLacksVolumes = CodeRestoreImpossible.define("RestoreLacksVolumes", message{
		actor: Operator,
		text:  "the restore has not begun, because AWS has not provided the new volume {volumes}; {do}",
		remedy: "check the EBS quotas, and that Quorate's role may use the volume's KMS key; then run quorate backups, and commit the " +
			"new confirmation ID that it prints",
		explanation: "The restore has not begun, and the control plane is as it was. A restore first creates new etcd volumes, and AWS did " +
			"not deliver them. If the role may not use a volume's KMS key, EC2 accepts the request, and then fails or discards the volume. An " +
			"encrypted volume that names no key uses the account's default key.",
	})

	RestoreCustomImage = CodeRestoreImpossible.define("RestoreCustomImage", message{
		actor:  Author,
		text:   "kops cannot restore etcd with the custom image {image}; {do}",
		remedy: "in the same commit, remove etcdClusters[].image",
		explanation: "etcd-manager reads a backup with a fixed patch release of etcd. With a custom image, kops does not install that " +
			"release, so the restore could never finish.",
	})
)

// The code RestoreOverdue, and its message.
var (
	CodeRestoreOverdue = defineCode("RestoreOverdue", "A restore has stalled. Terminate the node that hangs, or start over.")

	RestoreOverdue = CodeRestoreOverdue.define("RestoreOverdue", message{
		actor: Operator,
		text:  "the restore has made no progress for {for} ({why}); {do}",
		remedy: "read /var/log/etcd.log on the control-plane nodes, and terminate any that hangs; to start over, run quorate backups, " +
			"and commit the new confirmation ID that it prints",
		explanation: "Quorate keeps waiting. The volumes from before the restore are kept. A new confirmation restarts the restore, " +
			"with the launch templates of the commit that contains it.",
	})
)

// The code EtcdDataChanged, and its messages.
var (
	CodeEtcdDataChanged = defineCode("EtcdDataChanged",
		"The data of etcd is not what Quorate expects. Check it, then accept it or restore a backup.")

	EtcdClusterReplaced = CodeEtcdDataChanged.define("EtcdClusterReplaced", message{
		actor:  Operator,
		text:   "the cluster ID of etcd has changed{ids}, so data may be lost; {do}",
		remedy: "check the data, then set quorate.dev/confirm: {confirm}",
		explanation: "Something other than Quorate has restored or recreated etcd main. Quorate applies no change until you accept the " +
			"data or restore a backup: see docs/how-to/restore-etcd.md.",
	})

	RestoreMismatch = CodeEtcdDataChanged.define("RestoreMismatch", message{
		actor:  Operator,
		text:   "the restored data differs from the backup in {keys}; {do}",
		remedy: "restore again, or set quorate.dev/confirm: {confirm}",
		explanation: "Quorate compares the result of a restore with the backup, on keys that Kubernetes does not rewrite. It never " +
			"repeats a restore by itself. It applies no change until you accept the data or restore again: see " +
			"docs/how-to/restore-etcd.md.",
	})
)

// The code RestoreProgress, and its messages.
var (
	CodeRestoreProgress = defineCode("RestoreProgress", "A confirmed restore of etcd is queued, running or finished.")

	RestoreInProgress = CodeRestoreProgress.define("RestoreInProgress", message{
		actor:       Service,
		text:        "etcd is being restored from backup {backup}, and the API is down until that is done",
		explanation: "Do not replace nodes or change etcd meanwhile. The commit status, or quorate restore, shows the progress.",
	})

	RestorePreparing = CodeRestoreProgress.define("RestorePreparing", message{
		actor:       AWS,
		text:        "restore, before anything is stopped: waiting for {what}",
		explanation: "Quorate creates what the new control plane needs while the old one is still there.",
	})

	RestoreStopping = CodeRestoreProgress.define("RestoreStopping", message{
		actor: AWS,
		text:  "restore 1/3, stopping the control plane: waiting for {what}",
		explanation: "Quorate terminates the control-plane instances, and then snapshots and retires the etcd volumes. Workers and " +
			"their pods keep running.",
	})

	RestoreStarting = CodeRestoreProgress.define("RestoreStarting", message{
		actor: AWS,
		text:  "restore 2/3, starting the control plane: waiting for {what}",
		explanation: "The control plane starts on new, empty volumes, and the first member gets its volume before the others. Most " +
			"control-plane zones must be up for that. If they are not, make one commit that moves the nodes to other zones and has a " +
			"new confirmation ID from quorate backups.",
	})

	RestoreRunning = CodeRestoreProgress.define("RestoreRunning", message{
		actor:       Service,
		text:        "restore 3/3: waiting for etcd-manager to restore {etcd}",
		explanation: "etcd-manager starts when a majority of the control-plane nodes is up. It copies the keys one by one.",
	})

	RestoreNoQuorum = CodeRestoreProgress.define("RestoreNoQuorum", message{
		actor:       Service,
		text:        "restore 3/3: the data is restored; waiting for etcd {etcd} to serve",
		explanation: "etcd-manager restarts the members after a restore, and the API servers start after that.",
	})

	RestoreFencing = CodeRestoreProgress.define("RestoreFencing", message{
		actor: AWS,
		text:  "restore 3/3: the data is restored; waiting for {what}",
		explanation: "Quorate is replacing the control-plane nodes whose etcd-manager may have been leader during the restore. Such an " +
			"etcd-manager can keep the restore command in memory, and would restore the backup again when it next becomes leader.",
	})

	RestoreWaits = CodeRestoreProgress.define("RestoreWaits", message{
		actor: Service,
		text:  "a restore of etcd from backup {backup} is confirmed, and begins as soon as nothing holds it back",
		explanation: "The restore is queued, and has stopped nothing yet. A pause, for example, keeps it from starting. Its confirmation " +
			"expires after four hours. To cancel the restore, remove quorate.dev/restore.",
	})

	RestoreExpired = CodeRestoreProgress.define("RestoreExpired", message{
		actor: Service,
		text:  "the restore was cancelled before it began: {why}",
		explanation: "The restore was queued, but then the cluster was paused, etcd recovered, or too much time passed. No instance was " +
			"terminated. If the confirmation ID is still valid, Quorate queues the restore again.",
	})

	Restored = CodeRestoreProgress.define("Restored", message{
		actor: Service,
		text:  "restored backup {backup} ({keys} keys at revision {from}) in {took}; etcd is now at revision {revision}",
		explanation: "The restore has finished. Quorate now replaces the workers, because they have seen newer data than the backup, and " +
			"may miss later changes.",
	})
)
