package metrics

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/status"
)

// SetStatus updates the gauges for a cluster's health, its sync state (whether AWS matches the manifests) and its etcd quorum.
func (m *Metrics) SetStatus(s status.Status) {
	for _, state := range health.States() {
		m.health.WithLabelValues(s.Name, string(state)).Set(boolToFloat(state == s.Health.State))
	}
	for _, state := range status.Syncs() {
		m.sync.WithLabelValues(s.Name, string(state)).Set(boolToFloat(state == s.Sync))
	}
	m.healthExpected.WithLabelValues(s.Name).Set(boolToFloat(s.Health.Expected))

	m.lastingFailures.WithLabelValues(s.Name).Set(float64(s.CountLastingFailures()))
	m.workers.WithLabelValues(s.Name).Set(float64(s.Health.Workers))
	m.failedWorkers.WithLabelValues(s.Name).Set(float64(s.Health.CountFailedWorkers()))

	if len(s.Health.Etcd) == 0 { // an old value would read as healthy
		m.quorumMargin.DeletePartialMatch(prometheus.Labels{"cluster": s.Name})
		m.unhealthyMembers.DeletePartialMatch(prometheus.Labels{"cluster": s.Name})
	}
	for _, quorum := range s.Health.Etcd {
		m.quorumMargin.WithLabelValues(s.Name, quorum.Name).Set(float64(quorum.Margin()))
		m.unhealthyMembers.WithLabelValues(s.Name, quorum.Name).Set(float64(quorum.Voters - quorum.Healthy))
	}
}

// Reconciled updates the metrics after a reconcile that ended at now. due is the latest time at which the next one starts.
func (m *Metrics) Reconciled(s status.Status, took time.Duration, now, due time.Time) {
	cluster := s.Name
	reconcile := s.Reconcile

	m.reconciles.WithLabelValues(cluster, string(reconcile.Outcome)).Inc()
	m.reconcileSeconds.WithLabelValues(cluster).Observe(took.Seconds())
	m.due.WithLabelValues(cluster).Set(float64(due.Unix()))
	m.etcd.recordReconcile(cluster, reconcile)
	if reconcile.Observed {
		m.stopped.WithLabelValues(cluster).Set(boolToFloat(reconcile.Stopped))
	}

	m.setExpiries(cluster, s.Upkeep)

	// A reconcile without a plan knows nothing of drift, images and versions, so their last values stay.
	if reconcile.Outcome == status.OutcomeLocked || reconcile.Outcome == status.OutcomeError {
		return
	}

	for _, step := range reconcile.Steps {
		m.steps.WithLabelValues(step.Effect, step.State).Inc()
	}
	for _, code := range reconcile.WaitCodes {
		m.waits.WithLabelValues(string(code)).Inc()
	}
	if s.Converged {
		m.converged.WithLabelValues(cluster).Set(float64(now.Unix()))
	}

	for _, risk := range diff.Risks() {
		if risk != diff.RiskNothing && risk != diff.RiskSecurity {
			m.drift.WithLabelValues(cluster, toLabelValue(risk.String())).Set(float64(reconcile.Drift[risk]))
		}
	}
	m.images.WithLabelValues(cluster, "outdated").Set(float64(reconcile.Images.Outdated))
	m.images.WithLabelValues(cluster, "deregistered").Set(float64(reconcile.Images.Deregistered))
	m.setUpkeep(cluster, s.Upkeep)
}

func toLabelValue(words string) string { return strings.ReplaceAll(words, " ", "-") }

func boolToFloat(value bool) float64 {
	if value {
		return 1
	}
	return 0
}

// Forget removes all series of a cluster that is no longer managed.
func (m *Metrics) Forget(cluster string) {
	for _, vec := range m.perCluster {
		vec.DeletePartialMatch(prometheus.Labels{"cluster": cluster})
	}
}

// etcdMetrics report the size of etcd's databases, and the maintenance operations that Quorate ran on them.
type etcdMetrics struct {
	size, inUse, quota, noSpace *prometheus.GaugeVec
	actions                     *prometheus.CounterVec
}

// addEtcdMetrics creates and registers the etcd metrics.
func (m *Metrics) addEtcdMetrics() {
	m.etcd = etcdMetrics{
		size: m.newGauge("etcd_database_bytes",
			"Size of the largest database file of an etcd cluster. The quota applies to this size.",
			"cluster", "etcd"),
		inUse: m.newGauge("etcd_database_in_use_bytes",
			"Size that the largest database would have after a defragmentation.",
			"cluster", "etcd"),
		quota: m.newGauge("etcd_quota_bytes",
			"Smallest quota among the members of an etcd cluster.",
			"cluster", "etcd"),
		noSpace: m.newGauge("etcd_nospace",
			"1 while etcd has the NOSPACE alarm and rejects writes.",
			"cluster", "etcd"),
		actions: m.newCounter("etcd_maintenance_total",
			"Number of maintenance operations, by operation (compact, defragment or disarm) and outcome (done or failed).",
			"cluster", "etcd", "operation", "outcome"),
	}
}

// recordReconcile updates the etcd metrics from one reconcile. It removes the gauges if the reconcile did not measure etcd.
func (e etcdMetrics) recordReconcile(cluster string, reconcile status.Reconcile) {
	if len(reconcile.EtcdUsage) == 0 {
		for _, vec := range []*prometheus.GaugeVec{e.size, e.inUse, e.quota, e.noSpace} {
			vec.DeletePartialMatch(prometheus.Labels{"cluster": cluster})
		}
	}

	for _, usage := range reconcile.EtcdUsage {
		e.size.WithLabelValues(cluster, usage.Name).Set(float64(usage.File))
		e.inUse.WithLabelValues(cluster, usage.Name).Set(float64(usage.InUse))
		e.quota.WithLabelValues(cluster, usage.Name).Set(float64(usage.Quota))
		e.noSpace.WithLabelValues(cluster, usage.Name).Set(boolToFloat(usage.NoSpace))

		// The counters start at 0, because increase() misses the first value of a series.
		for _, operation := range status.EtcdOperations() {
			e.actions.WithLabelValues(cluster, usage.Name, operation, "done")
			e.actions.WithLabelValues(cluster, usage.Name, operation, "failed")
		}
	}

	for _, action := range reconcile.EtcdMaintenance {
		outcome := "done"
		if action.Failed {
			outcome = "failed"
		}
		e.actions.WithLabelValues(cluster, action.Etcd, action.Operation, outcome).Inc()
	}
}
