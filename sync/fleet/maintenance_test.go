package fleet

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/etcdstatus"
)

func TestAGrowingEtcdIsCheckedBeforeItReachesItsQuota(t *testing.T) {
	const quota, perSecond, driftInterval = 2 << 30, 2 << 20, 10 * time.Minute // full after 17 minutes
	start, forecast := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), etcdForecast{}
	for now, checks := start, 1; ; checks++ {
		size := etcdstatus.Size{InUse: int64(now.Sub(start).Seconds() * perSecond), Quota: quota}
		if percent := size.Percent(size.InUse); percent >= 100 || checks > 5 {
			t.Fatalf("check %d finds %.0f%% of the quota in use", checks, percent)
		} else if percent >= etcdstatus.WarnPercent {
			return
		}
		now = earlierDeadline(now.Add(driftInterval), forecast.addSamples([]health.EtcdUsage{{Name: "main", Size: size}}, now))
	}
}

func TestStableEtcdSizeSchedulesNoExtraReconcile(t *testing.T) {
	now, forecast := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), etcdForecast{}
	for i := range int64(10) {
		size := etcdstatus.Size{InUse: 1500<<20 + i%2*20<<20, Quota: 2 << 30}
		if next := forecast.addSamples([]health.EtcdUsage{{Name: "main", Size: size}}, now); !next.IsZero() {
			t.Fatalf("an extra reconcile is scheduled in %s, want none", next.Sub(now))
		}
		now = now.Add(10 * time.Minute)
	}
}
