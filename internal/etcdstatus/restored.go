package etcdstatus

// Restored is the state of etcd main after a restore.
type Restored struct {
	Revision int64
	// Mismatches counts the keys of the sample that are missing, or have another value.
	Mismatches int
}
