// Package metrics answers: how has the service been doing, in numbers?
//
// Start with [New], which has every metric by name. The table of docs/metrics.md is written from it. The
// values of all labels come from fixed lists, except for the names of clusters.
package metrics

import (
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/quorate/quorate/desired/kopsbin"
)

// Metrics are those of one service. The methods may be called from many goroutines at once.
type Metrics struct {
	registry *prometheus.Registry

	reconciles       *prometheus.CounterVec
	reconcileSeconds *prometheus.HistogramVec
	converged        *prometheus.GaugeVec
	due              *prometheus.GaugeVec
	trouble          *prometheus.GaugeVec
	steps            *prometheus.CounterVec
	waits            *prometheus.CounterVec
	healthKnown      *prometheus.GaugeVec
	healthy          *prometheus.GaugeVec
	margin           *prometheus.GaugeVec
	unhealthy        *prometheus.GaugeVec
	backup           *prometheus.GaugeVec
	certificate      *prometheus.GaugeVec
	calls            *prometheus.CounterVec
	throttles        *prometheus.CounterVec
	drift            *prometheus.GaugeVec
	images           *prometheus.GaugeVec
	stopped          *prometheus.GaugeVec
	notices          *prometheus.CounterVec
	leading          prometheus.Gauge
	// of are those with a label for the cluster.
	of []*prometheus.MetricVec

	mu     sync.Mutex
	spools []Spool
}

// Spool is where statuses wait to be posted.
type Spool interface{ Len() int }

// reconcileBuckets are in seconds: a check that finds nothing takes one or two, and a reconcile never waits.
var reconcileBuckets = []float64{0.5, 1, 2, 5, 10, 20, 60, 120, 300, 900}

// New makes the metrics, and those of the process and of Go's runtime.
func New(version string) *Metrics {
	m := &Metrics{
		registry:         prometheus.NewRegistry(),
		reconciles:       counter("reconciles_total", "Reconciles by how they ended.", "cluster", "outcome"),
		reconcileSeconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "quorate_reconcile_seconds", Help: "How long reconciles took. They never wait, so minutes mean that AWS is slow.", Buckets: reconcileBuckets}, []string{"cluster"}),
		converged:        gauge("converged_timestamp_seconds", "When a reconcile last found the cluster to be what its manifest says, and healthy.", "cluster"),
		due:              gauge("due_timestamp_seconds", "When the cluster is reconciled again at the latest.", "cluster"),
		trouble:          gauge("trouble", "1 for the kind of trouble that users are notified of: needs-action, halted or failed.", "cluster", "kind"),
		steps:            counter("steps_total", "Steps that began, by their effect in the plan and their outcome: done, waiting, failed or refused.", "effect", "outcome"),
		waits:            counter("waits_total", "What reconciles had to wait for, by the code of the reason.", "reason"),
		healthKnown:      gauge("health_known", "1 if the last reconcile observed etcd. If it is 0, the cluster has no series for quorum and members.", "cluster"),
		healthy:          gauge("healthy", "1 if no node, system pod or check is worse than before the latest rollout. There is no series while that is unknown.", "cluster"),
		margin:           gauge("quorum_margin", "Healthy voters beyond a majority: 1 in a healthy cluster of three, 0 if no more may be lost, negative without quorum.", "cluster", "etcd"),
		unhealthy:        gauge("etcd_unhealthy_members", "Voters that are not seen healthy.", "cluster", "etcd"),
		backup:           gauge("backup_timestamp_seconds", "When the newest backup or snapshot of an etcd cluster was taken; 0 if there is none.", "cluster", "etcd"),
		certificate:      gauge("certificate_end_timestamp_seconds", "When the first certificate of a kind expires: api-server or authority.", "cluster", "certificate"),
		calls:            counter("aws_calls_total", "Requests to AWS that ended, retries included.", "service", "operation"),
		throttles:        counter("aws_throttles_total", "Requests that AWS refused because there were too many.", "service", "operation"),
		drift:            gauge("drift_changes", "Resources that drifted, by the risk of correcting them: metadata, in-place, rolling, quorum-affecting or destructive.", "cluster", "class"),
		images:           gauge("image_groups", "Instance groups by the state of their pinned image: outdated if its name resolves to a newer one, deregistered if it can no longer be launched.", "cluster", "state"),
		stopped:          gauge("stopped", "1 if the cluster is stopped, as its manifests ask.", "cluster"),
		notices:          counter("notifications_total", "Notifications by their outcome: sent or given-up.", "service", "outcome"),
		leading:          prometheus.NewGauge(prometheus.GaugeOpts{Name: "quorate_leading", Help: "1 if this service is the leader, 0 if it stands by."}),
	}
	build := gauge("build_info", "Always 1, with the version of quorate.", "version")
	build.WithLabelValues(version).Set(1)
	spooled := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_statuses_spooled", Help: "Commit statuses that wait to be posted."}, m.spooled)
	m.registry.MustRegister(m.reconciles, m.reconcileSeconds, m.converged, m.due, m.trouble, m.steps, m.waits, m.healthKnown, m.healthy, m.margin, m.unhealthy, m.backup, m.certificate,
		m.calls, m.throttles, m.drift, m.images, m.stopped, m.notices, m.leading, build, spooled,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for command := range kopsbin.Runs() {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "quorate_kops_runs_total", Help: "kops processes that were started. A changed cluster costs one create and one update.",
			ConstLabels: prometheus.Labels{"command": command},
		}, func() float64 { return float64(kopsbin.Runs()[command]) }))
	}
	m.of = []*prometheus.MetricVec{
		m.reconciles.MetricVec, m.reconcileSeconds.MetricVec, m.converged.MetricVec, m.due.MetricVec, m.trouble.MetricVec, m.healthKnown.MetricVec, m.healthy.MetricVec, m.margin.MetricVec,
		m.unhealthy.MetricVec, m.backup.MetricVec, m.certificate.MetricVec, m.drift.MetricVec, m.images.MetricVec, m.stopped.MetricVec,
	}
	return m
}

func counter(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "quorate_" + name, Help: help}, labels)
}

func gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "quorate_" + name, Help: help}, labels)
}

// Handler answers Prometheus.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
}

// Watch names the spools whose waiting statuses are counted at each scrape.
func (m *Metrics) Watch(all ...Spool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spools = all
}

func (m *Metrics) spooled() float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	sum := 0
	for _, s := range m.spools {
		sum += s.Len()
	}
	return float64(sum)
}

// Called counts a request to AWS, by the SDK's names of service and operation: those that this program uses.
func (m *Metrics) Called(service, operation string, throttled bool) {
	m.calls.WithLabelValues(service, operation).Inc()
	throttles := m.throttles.WithLabelValues(service, operation)
	if throttled {
		throttles.Inc()
	}
}

// Leads says whether this service works now. Who stands by knows nothing of clusters any more.
func (m *Metrics) Leads(now bool) {
	m.leading.Set(number(now))
	for _, vec := range m.of {
		if !now {
			vec.Reset()
		}
	}
}

// Backup keeps when an etcd cluster was last copied; never, if taken is zero.
func (m *Metrics) Backup(cluster, etcd string, taken time.Time) {
	m.backup.WithLabelValues(cluster, etcd).Set(float64(max(taken.Unix(), 0)))
}

// Certificate keeps when the first certificate of a sort ends.
func (m *Metrics) Certificate(cluster, sort string, ends time.Time) {
	m.certificate.WithLabelValues(cluster, sort).Set(float64(ends.Unix()))
}

// Notified counts a notification to a service, such as "slack": sent, or given up.
func (m *Metrics) Notified(service string, sent bool) {
	outcome := "sent"
	if !sent {
		outcome = "given-up"
	}
	m.notices.WithLabelValues(service, outcome).Inc()
}
