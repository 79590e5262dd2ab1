package condition

// Conditions of etcd backups and their verification.
var (
	BackupMissing    = define("BackupMissing", Operator, "etcd {etcd} has no backup in {store}; {do}", "By default, etcd-manager writes a backup every 15 minutes. The usual cause is that the control-plane nodes lack permission to write to the bucket.", "check etcd-manager's log")
	BackupStale      = define("BackupStale", Operator, "the newest backup of etcd {etcd} is from {time}; {do}", "The backup is older than two hours, and than twice the manifest's backupInterval. By default, etcd-manager writes one every 15 minutes while etcd has a leader.", "check etcd-manager's log")
	BackupCorrupt    = define("BackupCorrupt", Operator, "backup {backup} of etcd {etcd} is corrupt: {why}; {do}", "The backup cannot be restored. Quorate verifies each newer backup until one is good. If those are corrupt too, the database of etcd's leader may be damaged.", "run quorate backups")
	BackupUnverified = define("BackupUnverified", Operator, "cannot verify the backup of etcd {etcd}: {why}; {do}", "Quorate could not download or restore the backup. The backup itself may be intact. Verification needs the permissions that quorate iam-policy --apply prints for the cluster, and disk space for twice the database. It is retried every 15 minutes.", "check IAM and disk space")
	BackupsUnknown   = define("BackupsUnknown", Operator, "cannot list the backups of etcd: {why}; {do}", "Quorate could not list a backup store, or read the results of its verifications.", "update the role with quorate iam-policy")
)
