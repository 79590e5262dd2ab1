package etcdstatus

import "cmp"

// DefaultQuota is etcd's default for ETCD_QUOTA_BACKEND_BYTES.
const DefaultQuota = 2 << 30

// Shares of the quota, in percent.
const (
	// WarnPercent is where Quorate warns. The alert QuorateEtcdNearQuota has the same number.
	WarnPercent = 80
	// FullPercent is where a database counts as full: etcd would raise NOSPACE again at once.
	FullPercent = 95
)

// Size is how large the database of a member is, in bytes.
type Size struct {
	File int64
	// InUse is what a defragmentation would leave of the file.
	InUse int64
	// Quota is where etcd raises the alarm NOSPACE and takes no more writes; 0 if it is unknown, and
	// [math.MaxInt64] if there is none.
	Quota int64
}

// Limit is the member's quota in bytes, or [DefaultQuota] if that is unknown.
func (s Size) Limit() int64 { return cmp.Or(s.Quota, DefaultQuota) }

// Free is how many bytes a defragmentation would free.
func (s Size) Free() int64 { return max(0, s.File-s.InUse) }

// Percent returns bytes as a percentage of the member's quota.
func (s Size) Percent(bytes int64) float64 { return 100 * float64(bytes) / float64(s.Limit()) }
