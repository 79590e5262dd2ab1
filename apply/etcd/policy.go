package etcd

import (
	"cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
)

// A MaintenancePolicy says which routine maintenance a run may do. The zero value allows none. NOSPACE is repaired regardless.
type MaintenancePolicy struct {
	// Threshold is the size of a fragmented database, in percent of its quota, at which it is defragmented. Zero turns off both
	// this and routine compaction.
	Threshold int
	// Scheduled is set while a scheduled defragmentation is due.
	Scheduled bool
	// Blocker is why no routine defragmentation may start, such as a closed maintenance window.
	Blocker condition.Condition
	// Quotas are the quotas from the manifests in bytes, by etcd cluster. A missing entry means [etcdstatus.DefaultQuota].
	Quotas map[string]int64
	// Compacted is how many bytes were in use after the last compaction, by etcd cluster, where that is known.
	Compacted map[string]int64
}

// compactAgainPercent of the quota must have been written since the last compaction. Otherwise every reconcile would compact a
// database that is nearly full of live data, and break its clients' paginated lists.
const compactAgainPercent = 3

// needsCompaction reports whether an etcd cluster needs a routine compaction. kube-apiserver compacts every five minutes, so this
// is only for churn that would fill the quota before it does.
func (p MaintenancePolicy) needsCompaction(etcd string, size etcdstatus.Size) bool {
	isNearlyFull := size.Percent(size.InUse) >= etcdstatus.WarnPercent
	hasGrown := size.Percent(size.InUse-p.Compacted[etcd]) >= compactAgainPercent
	return p.Threshold > 0 && isNearlyFull && hasGrown
}

// minDefragGain is the least free space, in bytes, that is worth a defragmentation. It is more than a defragmentation leaves
// behind, so a member is not due again right after one.
const minDefragGain = 256 << 10

// isDue reports whether a member needs a routine defragmentation. etcd reuses free pages, so a few are not worth an outage.
func (p MaintenancePolicy) isDue(size etcdstatus.Size) bool {
	if size.Free() < minDefragGain {
		return false
	}

	isOverThreshold := p.Threshold > 0 && size.Percent(size.File) >= float64(p.Threshold)
	isQuarterFree := size.Free() >= size.File/4
	if isOverThreshold && isQuarterFree {
		return true
	}

	isTenthFree := size.Free() >= size.File/10
	return p.Scheduled && isTenthFree
}

// withQuotas returns a copy of the report in which members that did not report a quota have the one from the manifests.
func (p MaintenancePolicy) withQuotas(report etcdstatus.Report) etcdstatus.Report {
	sizes := map[string]etcdstatus.Size{}
	for name, size := range report.Sizes {
		size.Quota = cmp.Or(size.Quota, p.wantedQuota(report.Name))
		sizes[name] = size
	}
	report.Sizes = sizes
	return report
}

// wantedQuota returns the quota in bytes that the manifests set for an etcd cluster, or the default.
func (p MaintenancePolicy) wantedQuota(etcd string) int64 {
	return cmp.Or(p.Quotas[etcd], etcdstatus.DefaultQuota)
}
