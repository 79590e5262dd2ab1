package condition

// Conditions of etcd maintenance: compaction, defragmentation and the space quota.
var (
	EtcdCompacted         = define("EtcdCompacted", Service, "compacted etcd {etcd} up to revision {revision}", "Old revisions were dropped, so that etcd can reuse their space.", "")
	EtcdDefragmented      = define("EtcdDefragmented", Service, "defragmented member {member} of etcd {etcd}: {free} of its {size} were unused", "The member's database file was rewritten without its free pages.", "")
	EtcdDefragWaits       = define("EtcdDefragWaits", Service, "the defragmentation of etcd {etcd} waits: {why}", "A member serves no requests while it is defragmented, so the other members must keep quorum without it.", "see why with quorate check")
	EtcdDisarmed          = define("EtcdDisarmed", Service, "disarmed the NOSPACE alarm of etcd {etcd}", "Every member is below its quota again, so etcd accepts writes.", "")
	EtcdFull              = define("EtcdFull", Author, "etcd {etcd} is full (NOSPACE), with {used} of {quota} in use: {do}", "etcd rejects writes. Quorate compacts and defragments it, and disarms the alarm if that frees enough space. If this condition persists, the data needs a larger quota.", "commit ETCD_QUOTA_BACKEND_BYTES={bytes} in etcdClusters[{etcd}].manager.env")
	EtcdMaintenanceFailed = define("EtcdMaintenanceFailed", Service, "cannot {operation} {what}: {why}", "The next reconcile tries again. A defragmentation needs free disk space for a copy of the data.", "read the log of the member's etcd-manager")
	EtcdNearQuota         = define("EtcdNearQuota", Author, "etcd {etcd} is over {percent}% of its quota", "At its quota etcd raises the NOSPACE alarm and rejects writes.", "see quorate check")
	EtcdNeedsRoute        = define("EtcdNeedsRoute", Operator, "etcd {etcd} is full (NOSPACE), so new nodes could not be checked through Kubernetes: {do}", "A new node cannot register while the API rejects writes, so Quorate cannot reach its etcd members by port forwarding. To roll out the larger quota, it needs another route to them.", "give Quorate a route to etcd (--proxy), or delete objects")
	EtcdNoSpace           = define("EtcdNoSpace", Service, "etcd {etcd} rejects writes (NOSPACE) until Quorate has compacted and defragmented it, and disarmed the alarm", "The data fits the quota, so quorate run or quorate apply repairs this without a commit. A service with --plan-only does not.", "")
	EtcdQuotaPending      = define("EtcdQuotaPending", Service, "etcd {etcd} rejects writes (NOSPACE) until its quota of {quota} is rolled out; Quorate then disarms the alarm", "A member with the old quota would raise the alarm again with the next write.", "")
	EtcdReadOnly          = define("EtcdReadOnly", Service, "the Kubernetes API rejects writes, because etcd is out of space", "No node can be drained or register, so only a rollout that raises etcd's quota goes on.", "see quorate check")
)
