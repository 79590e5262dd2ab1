package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/sync/status"
)

// etcdMetrics report the size of etcd's databases, and the maintenance operations that Quorate ran on them.
type etcdMetrics struct {
	size, inUse, quota, noSpace *prometheus.GaugeVec
	actions                     *prometheus.CounterVec
}

// addEtcdMetrics creates and registers the etcd metrics.
func (m *Metrics) addEtcdMetrics() {
	etcd := etcdMetrics{
		size: newGauge("etcd_database_bytes",
			"Size of the largest database file of an etcd cluster. The quota applies to this size.",
			"cluster", "etcd"),
		inUse: newGauge("etcd_database_in_use_bytes",
			"Size that the largest database would have after a defragmentation.",
			"cluster", "etcd"),
		quota: newGauge("etcd_quota_bytes",
			"Smallest quota among the members of an etcd cluster.",
			"cluster", "etcd"),
		noSpace: newGauge("etcd_nospace",
			"1 while etcd has the NOSPACE alarm and rejects writes.",
			"cluster", "etcd"),
		actions: newCounter("etcd_maintenance_total",
			"Number of maintenance operations, by operation (compact, defragment or disarm) and outcome (done or failed).",
			"cluster", "etcd", "operation", "outcome"),
	}

	m.registry.MustRegister(etcd.size, etcd.inUse, etcd.quota, etcd.noSpace, etcd.actions)
	m.etcd = etcd
	m.perCluster = append(m.perCluster,
		etcd.size.MetricVec, etcd.inUse.MetricVec, etcd.quota.MetricVec, etcd.noSpace.MetricVec, etcd.actions.MetricVec)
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
