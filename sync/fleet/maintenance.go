package fleet

import (
	"log/slog"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
)

// A maintenanceState is what the fleet remembers about the etcd maintenance of one cluster.
type maintenanceState struct {
	// forecast has the growth of each etcd database, and compacted the bytes that it had in use after its last compaction.
	forecast  etcdForecast
	compacted map[string]int64
	// postponed is why the last reconcile put off maintenance.
	postponed condition.Condition
}

// track logs the etcd maintenance, such as compaction and defragmentation, that a reconcile performed or postponed. It returns when
// the next maintenance is due, or the zero time.
func (m *maintenanceState) track(log *slog.Logger, cluster desired.Cluster, report apply.Report) (next time.Time) {
	maintenance := report.Maintenance
	now := time.Now()
	for _, action := range maintenance.Actions {
		logAction := log.Info
		if action.Failed {
			logAction = log.Warn
		}
		logAction("etcd maintenance",
			"cluster", cluster.Name,
			"operation", action.Operation,
			"etcd", action.Etcd,
			"member", action.Member,
			"took", action.Took,
			"text", action.Reason.String(),
			"code", action.Reason.Code,
		)
	}

	if why := maintenance.Postponed; why.IsSet() && !why.IsSame(m.postponed) {
		log.Info("etcd maintenance postponed", "cluster", cluster.Name, "reason", why.String(), "code", why.Code)
	}
	m.postponed = maintenance.Postponed

	if m.forecast == nil {
		m.forecast = etcdForecast{}
		m.compacted = map[string]int64{}
	}
	for _, usage := range report.EtcdUsage() {
		// The database also shrinks when kube-apiserver compacts it.
		if maintenance.Compacted(usage.Name) || usage.InUse < m.compacted[usage.Name] {
			m.compacted[usage.Name] = usage.InUse
		}
	}

	next = m.forecast.addSamples(report.EtcdUsage(), now)
	next = earlierDeadline(next, cluster.Policy.Etcd.NextDefrag(now))
	next = earlierDeadline(next, maintenance.Postponed.Until)
	if maintenance.Unfinished() {
		next = now
	}
	return next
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
