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
	e := etcdMetrics{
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

	m.registry.MustRegister(e.size, e.inUse, e.quota, e.noSpace, e.actions)
	m.etcd = e
	m.perCluster = append(m.perCluster, e.size.MetricVec, e.inUse.MetricVec, e.quota.MetricVec, e.noSpace.MetricVec, e.actions.MetricVec)
}

// recordReconcile updates the etcd metrics from one reconcile. It removes the gauges if the reconcile did not measure etcd.
func (e etcdMetrics) recordReconcile(cluster string, r status.Reconcile) {
	usage := r.EtcdUsage
	if len(usage) == 0 {
		for _, vec := range []*prometheus.GaugeVec{e.size, e.inUse, e.quota, e.noSpace} {
			vec.DeletePartialMatch(prometheus.Labels{"cluster": cluster})
		}
	}

	for _, u := range usage {
		e.size.WithLabelValues(cluster, u.Name).Set(float64(u.File))
		e.inUse.WithLabelValues(cluster, u.Name).Set(float64(u.InUse))
		e.quota.WithLabelValues(cluster, u.Name).Set(float64(u.Quota))
		e.noSpace.WithLabelValues(cluster, u.Name).Set(boolToFloat(u.NoSpace))
		for _, operation := range status.EtcdOperations() { // start at 0, because increase() misses the first value of a series
			e.actions.WithLabelValues(cluster, u.Name, operation, "done")
			e.actions.WithLabelValues(cluster, u.Name, operation, "failed")
		}
	}

	for _, a := range r.EtcdMaintenance {
		outcome := "done"
		if a.Failed {
			outcome = "failed"
		}
		e.actions.WithLabelValues(cluster, a.Etcd, a.Operation, outcome).Inc()
	}
}
