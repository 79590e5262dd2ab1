// Package metrics answers: how has the service been doing, in numbers?
//
// Start with [New], which has every metric by name. The table of docs/reference/metrics.md is written from it. The
// values of all labels come from fixed lists, except for the names of clusters, repositories, accounts and regions.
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
	sync             *prometheus.GaugeVec
	steps            *prometheus.CounterVec
	waits            *prometheus.CounterVec
	health           *prometheus.GaugeVec
	expected         *prometheus.GaugeVec
	margin           *prometheus.GaugeVec
	unhealthy        *prometheus.GaugeVec
	backup           *prometheus.GaugeVec
	verification     *prometheus.GaugeVec
	certificate      *prometheus.GaugeVec
	calls            *prometheus.CounterVec
	throttles        *prometheus.CounterVec
	rateLimit        *prometheus.GaugeVec
	rateLimitWait    *prometheus.CounterVec
	drift            *prometheus.GaugeVec
	images           *prometheus.GaugeVec
	stopped          *prometheus.GaugeVec
	notices          *prometheus.CounterVec
	unpushed         *prometheus.GaugeVec
	leading          prometheus.Gauge
	etcd             etcdMetrics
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
		reconciles:       counter("reconciles_total", "Number of reconciles, by outcome.", "cluster", "outcome"),
		reconcileSeconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "quorate_reconcile_seconds", Help: "Duration of reconciles. A reconcile does not wait for instances, so a duration of minutes means that AWS is slow.", Buckets: reconcileBuckets}, []string{"cluster"}),
		converged:        gauge("converged_timestamp_seconds", "Last time the cluster was healthy and matched its manifests.", "cluster"),
		due:              gauge("due_timestamp_seconds", "Time by which the next reconcile of the cluster is due.", "cluster"),
		sync:             gauge("sync", "1 for the state of the cluster's sync: Synced, Progressing, Waiting, Blocked, Paused or Failed.", "cluster", "state"),
		steps:            counter("steps_total", "Number of plan steps started, by effect and by outcome: done, waiting, failed or refused.", "effect", "outcome"),
		waits:            counter("waits_total", "Number of times a reconcile had to wait, by condition code.", "reason"),
		health:           gauge("health", "1 for the state of the cluster's health: Healthy, Degraded, Down or Unknown.", "cluster", "state"),
		expected:         gauge("health_expected", "1 if the cluster is not healthy for a planned reason, such as its creation, a stop or a restore.", "cluster"),
		margin:           gauge("quorum_margin", "Number of etcd members that can fail before quorum is lost: 1 in a healthy cluster of three, 0 if none can, negative if quorum is lost.", "cluster", "etcd"),
		unhealthy:        gauge("etcd_unhealthy_members", "Number of voting etcd members that are unhealthy or whose health is unknown.", "cluster", "etcd"),
		backup:           gauge("backup_timestamp_seconds", "Time of the latest etcd backup or snapshot, or 0 if there is none.", "cluster", "etcd"),
		verification:     gauge("backup_verification", "1 for the result of the latest verification of the cluster's backups: off, pending, verified, failed or corrupt.", "cluster", "result"),
		certificate:      gauge("certificate_end_timestamp_seconds", "Earliest certificate expiry time, by type: api-server or authority.", "cluster", "certificate"),
		calls:            counter("aws_calls_total", "Number of completed AWS requests, including retries.", "service", "operation"),
		throttles:        counter("aws_throttles_total", "Number of requests that AWS throttled.", "service", "operation"),
		rateLimit:        gauge("aws_rate_limit", "Requests per second that Quorate allows itself. It falls when AWS throttles, and recovers within a minute.", "account", "region", "family"),
		rateLimitWait:    counter("aws_rate_limit_wait_seconds_total", "Time that requests waited for Quorate's own rate limit.", "account", "region", "family"),
		drift:            gauge("drift_changes", "Number of drifted resources, by the risk of correcting them: metadata, in-place, rolling, quorum-affecting or destructive.", "cluster", "class"),
		images:           gauge("image_groups", "Number of instance groups, by the state of their AMI: outdated if the image name resolves to a newer AMI, deregistered if it can no longer be launched.", "cluster", "state"),
		stopped:          gauge("stopped", "1 if the cluster was stopped on purpose through its manifests.", "cluster"),
		notices:          counter("notifications_total", "Number of notifications, by outcome: sent or given-up.", "service", "outcome"),
		unpushed:         gauge("audit_records_unpushed", "Audit records that the last push to Git failed to deliver. The label is empty if the service watches one repository.", "repository"),
		leading:          prometheus.NewGauge(prometheus.GaugeOpts{Name: "quorate_leading", Help: "1 if this replica is the leader, 0 if it is a standby."}),
	}
	build := gauge("build_info", "Always 1. The label has Quorate's version.", "version")
	build.WithLabelValues(version).Set(1)
	spooled := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_statuses_spooled", Help: "Number of commit statuses queued for the Git host."}, m.spooled)
	m.registry.MustRegister(m.reconciles, m.reconcileSeconds, m.converged, m.due, m.sync, m.steps, m.waits, m.health, m.expected, m.margin, m.unhealthy, m.backup, m.verification, m.certificate,
		m.calls, m.throttles, m.rateLimit, m.rateLimitWait, m.drift, m.images, m.stopped, m.notices, m.unpushed, m.leading, build, spooled,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for command := range kopsbin.Runs() {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "quorate_kops_runs_total", Help: "Number of kops processes started. Each change to a cluster runs one create and one update.",
			ConstLabels: prometheus.Labels{"command": command},
		}, func() float64 { return float64(kopsbin.Runs()[command]) }))
	}
	m.of = []*prometheus.MetricVec{
		m.reconciles.MetricVec, m.reconcileSeconds.MetricVec, m.converged.MetricVec, m.due.MetricVec, m.sync.MetricVec, m.health.MetricVec, m.expected.MetricVec, m.margin.MetricVec,
		m.unhealthy.MetricVec, m.backup.MetricVec, m.verification.MetricVec, m.certificate.MetricVec, m.drift.MetricVec, m.images.MetricVec, m.stopped.MetricVec,
	}
	m.addEtcdMetrics()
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

// RecordRateLimit counts how long a request waited for a limiter, and sets its limit in requests per second.
func (m *Metrics) RecordRateLimit(account, region, family string, limit float64, waited time.Duration) {
	m.rateLimit.WithLabelValues(account, region, family).Set(limit)
	m.rateLimitWait.WithLabelValues(account, region, family).Add(waited.Seconds())
}

// Leads says whether this service works now. Who stands by knows nothing of clusters any more.
func (m *Metrics) Leads(now bool) {
	m.leading.Set(number(now))
	if !now {
		m.unpushed.Reset()
	}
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

// SetBackupVerification replaces the result of a cluster. An empty one removes it.
func (m *Metrics) SetBackupVerification(cluster, result string) {
	for _, known := range []string{"off", "pending", "verified", "failed", "corrupt"} {
		if known == result {
			m.verification.WithLabelValues(cluster, known).Set(1)
		} else {
			m.verification.DeleteLabelValues(cluster, known)
		}
	}
}

// Certificate keeps when the first certificate of a sort ends.
func (m *Metrics) Certificate(cluster, sort string, ends time.Time) {
	m.certificate.WithLabelValues(cluster, sort).Set(float64(ends.Unix()))
}

// SetUnpushedAuditRecords is called after each push of a repository's audit log.
func (m *Metrics) SetUnpushedAuditRecords(repository string, records int) {
	m.unpushed.WithLabelValues(repository).Set(float64(records))
}

// Notified counts a notification to a service, such as "slack": sent, or given up.
func (m *Metrics) Notified(service string, sent bool) {
	outcome := "sent"
	if !sent {
		outcome = "given-up"
	}
	m.notices.WithLabelValues(service, outcome).Inc()
}
