package sync

import (
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile"
)

// trackMaintenance logs the etcd maintenance, such as compaction and defragmentation, that a reconcile performed or postponed. It
// then makes sure that the cluster is reconciled again by the time the next maintenance is due.
func (c *controller) trackMaintenance(managed *managedCluster, cluster desired.Cluster, result reconcile.Result) {
	maintenance := result.Report.Maintenance
	now := time.Now()
	for _, action := range maintenance.Actions {
		log := c.cfg.Log.Info
		if action.Failed {
			log = c.cfg.Log.Warn
		}
		log("etcd maintenance",
			"cluster", cluster.Name,
			"operation", action.Operation,
			"etcd", action.Etcd,
			"member", action.Member,
			"took", action.Took,
			"text", action.Reason.String(),
			"code", action.Reason.Code,
		)
	}

	if why := maintenance.Postponed; why.IsSet() && !why.IsSame(managed.postponed) {
		c.cfg.Log.Info("etcd maintenance postponed", "cluster", cluster.Name, "reason", why.String(), "code", why.Code)
	}
	managed.postponed = maintenance.Postponed

	if managed.forecast == nil {
		managed.forecast = etcdForecast{}
		managed.etcdCompacted = map[string]int64{}
	}
	for _, usage := range result.Report.EtcdUsage() {
		// The database also shrinks when kube-apiserver compacts it.
		if maintenance.Compacted(usage.Name) || usage.InUse < managed.etcdCompacted[usage.Name] {
			managed.etcdCompacted[usage.Name] = usage.InUse
		}
	}

	next := managed.forecast.addSamples(result.Report.EtcdUsage(), now)
	next = earlierDeadline(next, cluster.Policy.Etcd.NextDefrag(now))
	next = earlierDeadline(next, maintenance.Postponed.Until)
	if maintenance.Unfinished() {
		next = now
	}
	if !next.IsZero() && result.Mode != input.ModePlanOnly {
		c.cfg.Schedule.RequeueNoLaterThan(cluster.Name, next)
	}
}

// forecastHorizon is the longest delay with which a growing etcd database schedules an extra reconcile. Slower growth is left to
// the drift checks.
const forecastHorizon = time.Hour

// An etcdForecast estimates when each etcd cluster of one kops cluster reaches its quota. The key is the name of the etcd
// cluster. It is kept only in memory, and may be lost.
type etcdForecast map[string]etcdSample

// An etcdSample is the last observed size of an etcd database, in bytes.
type etcdSample struct {
	at    time.Time
	inUse int64
	// rate is the growth in bytes per second.
	rate float64
}

// addSamples records the database sizes that a reconcile observed. It returns when to check again, or the zero time if no
// database is growing fast.
func (f etcdForecast) addSamples(usage []health.EtcdUsage, now time.Time) (next time.Time) {
	for _, database := range usage {
		sample := etcdSample{at: now, inUse: database.InUse}
		if last, seen := f[database.Name]; seen && now.After(last.at) {
			// A compaction between two samples hides growth, so the rate may fall by at most a quarter per sample.
			measured := float64(database.InUse-last.inUse) / now.Sub(last.at).Seconds()
			sample.rate = max(measured, last.rate*0.75)
		}
		f[database.Name] = sample
		if sample.rate <= 0 {
			continue
		}

		// Check again after a third of the remaining time, which is still early enough if the rate doubles.
		secondsLeft := float64(database.Quota-database.InUse) / sample.rate
		if seconds := max(secondsLeft/3, 0); seconds < forecastHorizon.Seconds() {
			delay := time.Duration(seconds * float64(time.Second))
			next = earlierDeadline(next, now.Add(delay))
		}
	}
	return next
}

// earlierDeadline returns the earlier of two times. The zero time means never.
func earlierDeadline(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}
