// Package metrics exports the service's Prometheus metrics.
//
// Start with [New], which defines the metrics. The table in docs/reference/metrics.md is generated from them. All label values
// come from fixed lists, except for the names of clusters, accounts and regions.
package metrics

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/quorate/quorate/internal/kopsbin"
)

// Metrics holds the Prometheus metrics of one service. It is safe for concurrent use.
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
	healthExpected   *prometheus.GaugeVec
	lastingFailures  *prometheus.GaugeVec
	workers          *prometheus.GaugeVec
	failedWorkers    *prometheus.GaugeVec
	quorumMargin     *prometheus.GaugeVec
	unhealthyMembers *prometheus.GaugeVec

	backup       *prometheus.GaugeVec
	backupMaxAge *prometheus.GaugeVec
	verification *prometheus.GaugeVec
	certificate  *prometheus.GaugeVec

	awsCalls      *prometheus.CounterVec
	awsThrottles  *prometheus.CounterVec
	rateLimit     *prometheus.GaugeVec
	rateLimitWait *prometheus.CounterVec

	drift   *prometheus.GaugeVec
	images  *prometheus.GaugeVec
	upkeep  *prometheus.GaugeVec
	stopped *prometheus.GaugeVec

	notifications   *prometheus.CounterVec
	unpushedRecords prometheus.Gauge
	reviewsFailing  prometheus.Gauge
	leading         prometheus.Gauge
	etcd            etcdMetrics

	// perCluster lists the metrics that have a "cluster" label.
	perCluster []*prometheus.MetricVec

	mu    sync.Mutex
	spool Spool // nil until this replica leads
}

// A Spool is a queue of commit statuses that have not been posted to the Git host yet.
type Spool interface{ Len() int }

// reconcileBuckets are in seconds. A reconcile without changes takes one or two seconds, and no reconcile waits for instances
// to boot.
var reconcileBuckets = []float64{0.5, 1, 2, 5, 10, 20, 60, 120, 300, 900}

// New creates and registers all metrics, including those of the process and the Go runtime.
func New(version string) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	m.reconciles = m.newCounter("reconciles_total", "Number of reconciles, by outcome.", "cluster", "outcome")
	m.reconcileSeconds = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "quorate_reconcile_seconds",
		Help:    "Duration of reconciles. A reconcile does not wait for instances, so a duration of minutes means that AWS is slow.",
		Buckets: reconcileBuckets,
	}, []string{"cluster"})
	m.addVec(m.reconcileSeconds.MetricVec, "cluster")

	m.converged = m.newGauge("converged_timestamp_seconds",
		"Last time the cluster was healthy and matched its manifests.",
		"cluster")
	m.due = m.newGauge("due_timestamp_seconds",
		"Time by which the next reconcile of the cluster is due.",
		"cluster")
	m.sync = m.newGauge("sync",
		"1 for the state of the cluster's sync: Synced, Progressing, Waiting, Blocked, Paused or Failed.",
		"cluster", "state")
	m.steps = m.newCounter("steps_total",
		"Number of plan steps started, by effect and by outcome: done, waiting, failed or refused.",
		"effect", "outcome")
	m.waits = m.newCounter("waits_total",
		"Number of times a reconcile had to wait, by condition code.",
		"reason")

	m.health = m.newGauge("health",
		"1 for the state of the cluster's health: Healthy, Degraded, Down or Unknown.",
		"cluster", "state")
	m.healthExpected = m.newGauge("health_expected",
		"1 if the cluster is not healthy for a planned reason, such as its creation, a stop or a restore.",
		"cluster")
	m.lastingFailures = m.newGauge("health_lasting_failures",
		"Number of nodes, pods and other parts that have each been failing for long enough to be notified.",
		"cluster")
	m.workers = m.newGauge("workers",
		"Number of nodes that the cluster should have outside its control plane.",
		"cluster")
	m.failedWorkers = m.newGauge("workers_failed",
		"Number of workers that are known to be down or missing, without those that are starting or being replaced on schedule.",
		"cluster")
	m.quorumMargin = m.newGauge("quorum_margin",
		"Number of etcd members that can fail before quorum is lost: "+
			"1 in a healthy cluster of three, 0 if none can, negative if quorum is lost.",
		"cluster", "etcd")
	m.unhealthyMembers = m.newGauge("etcd_unhealthy_members",
		"Number of voting etcd members that are unhealthy or whose health is unknown.",
		"cluster", "etcd")

	m.backup = m.newGauge("backup_timestamp_seconds",
		"Time of the latest etcd backup or snapshot, or 0 if there is none.",
		"cluster", "etcd")
	m.backupMaxAge = m.newGauge("backup_max_age_seconds",
		"Age at which an etcd backup is stale: twice its backupInterval, and at least two hours.",
		"cluster", "etcd")
	m.verification = m.newGauge("backup_verification",
		"1 for the result of the latest verification of the cluster's backups: off, pending, verified, failed or corrupt.",
		"cluster", "result")
	m.certificate = m.newGauge("certificate_end_timestamp_seconds",
		"Earliest certificate expiry time, by type: api-server, kubelet or authority.",
		"cluster", "certificate")

	m.awsCalls = m.newCounter("aws_calls_total",
		"Number of completed AWS requests, including retries.",
		"service", "operation")
	m.awsThrottles = m.newCounter("aws_throttles_total",
		"Number of requests that AWS throttled.",
		"service", "operation")
	m.rateLimit = m.newGauge("aws_rate_limit",
		"Requests per second that Quorate allows itself. It falls when AWS throttles, and recovers within a minute.",
		"account", "region", "family")
	m.rateLimitWait = m.newCounter("aws_rate_limit_wait_seconds_total",
		"Time that requests waited for Quorate's own rate limit.",
		"account", "region", "family")

	m.drift = m.newGauge("drift_changes",
		"Number of drifted resources, by the risk of correcting them: metadata, in-place, rolling, quorum-affecting or destructive.",
		"cluster", "class")
	m.images = m.newGauge("image_groups",
		"Number of instance groups, by the state of their AMI: "+
			"outdated if the image name resolves to a newer AMI, deregistered if it can no longer be launched.",
		"cluster", "state")
	m.upkeep = m.newGauge("upkeep_items",
		"Number of versions, groups or keysets of a kind (kubernetes, kops, image, authority or node-certificates), by state: "+
			"required, deprecated, due, unknown, current or unchecked.",
		"cluster", "kind", "state")
	m.stopped = m.newGauge("stopped",
		"1 if the cluster was stopped on purpose through its manifests.",
		"cluster")

	m.notifications = m.newCounter("notifications_total",
		"Number of notifications, by outcome: sent or given-up.",
		"service", "outcome")
	m.unpushedRecords = promauto.With(m.registry).NewGauge(prometheus.GaugeOpts{
		Name: "quorate_audit_records_unpushed",
		Help: "Audit records that the last push to Git failed to deliver.",
	})
	m.reviewsFailing = promauto.With(m.registry).NewGauge(prometheus.GaugeOpts{
		Name: "quorate_reviews_failing",
		Help: "1 if the pull requests cannot be listed, or if the review of one fails or cannot be posted.",
	})
	m.leading = promauto.With(m.registry).NewGauge(prometheus.GaugeOpts{
		Name: "quorate_leading",
		Help: "1 if this replica is the leader, 0 if it is a standby.",
	})

	m.addProcessMetrics(version)
	m.addEtcdMetrics()
	return m
}

// addProcessMetrics registers the metrics that need no field, because they are constant or computed at each scrape.
func (m *Metrics) addProcessMetrics(version string) {
	build := m.newGauge("build_info", "Always 1. The label has Quorate's version.", "version")
	build.WithLabelValues(version).Set(1)
	spooled := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "quorate_statuses_spooled",
		Help: "Number of commit statuses queued for the Git host.",
	}, m.countSpooledStatuses)

	m.registry.MustRegister(spooled, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	for command := range kopsbin.RunCounts() {
		opts := prometheus.CounterOpts{
			Name:        "quorate_kops_runs_total",
			Help:        "Number of kops processes started. Each change to a cluster runs one create and one update.",
			ConstLabels: prometheus.Labels{"command": command},
		}
		countRuns := func() float64 { return float64(kopsbin.RunCounts()[command]) }
		m.registry.MustRegister(prometheus.NewCounterFunc(opts, countRuns))
	}
}

func (m *Metrics) newCounter(name, help string, labels ...string) *prometheus.CounterVec {
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "quorate_" + name, Help: help}, labels)
	m.addVec(vec.MetricVec, labels...)
	return vec
}

func (m *Metrics) newGauge(name, help string, labels ...string) *prometheus.GaugeVec {
	vec := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "quorate_" + name, Help: help}, labels)
	m.addVec(vec.MetricVec, labels...)
	return vec
}

// addVec registers a metric that has these labels.
func (m *Metrics) addVec(vec *prometheus.MetricVec, labels ...string) {
	m.registry.MustRegister(vec)
	if slices.Contains(labels, "cluster") {
		m.perCluster = append(m.perCluster, vec)
	}
}

// Handler returns the handler that Prometheus scrapes.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
}

// SetSpool sets the spool whose queued statuses are counted at each scrape.
func (m *Metrics) SetSpool(spool Spool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spool = spool
}

func (m *Metrics) countSpooledStatuses() float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.spool == nil {
		return 0
	}
	return float64(m.spool.Len())
}

// SetReviewsFailing records whether there are pull requests that the service cannot review.
func (m *Metrics) SetReviewsFailing(isFailing bool) {
	m.reviewsFailing.Set(boolToFloat(isFailing))
}

// RecordAWSCall counts one request to AWS. service and operation are the SDK's names.
func (m *Metrics) RecordAWSCall(service, operation string, throttled bool) {
	m.awsCalls.WithLabelValues(service, operation).Inc()

	// The lookup creates the series at 0, before the first request is throttled.
	throttles := m.awsThrottles.WithLabelValues(service, operation)
	if throttled {
		throttles.Inc()
	}
}

// RecordRateLimit adds the time that a request waited for a rate limiter, and sets the limit in requests per second.
func (m *Metrics) RecordRateLimit(account, region, family string, limit float64, waited time.Duration) {
	m.rateLimit.WithLabelValues(account, region, family).Set(limit)
	m.rateLimitWait.WithLabelValues(account, region, family).Add(waited.Seconds())
}

// SetLeader records whether this replica is the leader. A standby drops its cluster, review and audit metrics, which would go stale.
func (m *Metrics) SetLeader(isLeader bool) {
	m.leading.Set(boolToFloat(isLeader))
	if isLeader {
		return
	}

	m.reviewsFailing.Set(0)
	m.unpushedRecords.Set(0)
	for _, vec := range m.perCluster {
		vec.Reset()
	}
}

// SetBackupTime sets the time of an etcd cluster's latest backup, and the age at which it is stale. A zero time means that there
// is none, and is exported as 0.
func (m *Metrics) SetBackupTime(cluster, etcd string, taken time.Time, maxAge time.Duration) {
	m.backupMaxAge.WithLabelValues(cluster, etcd).Set(maxAge.Seconds())
	m.backup.WithLabelValues(cluster, etcd).Set(float64(max(taken.Unix(), 0)))
}

// SetBackupVerification sets the result of the cluster's latest backup verification. An empty result removes the series.
func (m *Metrics) SetBackupVerification(cluster, result string) {
	for _, known := range []string{"off", "pending", "verified", "failed", "corrupt"} {
		if known == result {
			m.verification.WithLabelValues(cluster, known).Set(1)
		} else {
			m.verification.DeleteLabelValues(cluster, known)
		}
	}
}

// SetCertificateExpiry sets the earliest expiry time among the cluster's certificates of one type.
func (m *Metrics) SetCertificateExpiry(cluster, certificateType string, expires time.Time) {
	m.certificate.WithLabelValues(cluster, certificateType).Set(float64(expires.Unix()))
}

// SetUnpushedAuditRecords sets the number of audit records that the last push to the repository failed to deliver.
func (m *Metrics) SetUnpushedAuditRecords(records int) {
	m.unpushedRecords.Set(float64(records))
}

// RecordNotification counts a notification to a service such as "slack". sent is false if Quorate dropped it after a permanent
// rejection or too many retries.
func (m *Metrics) RecordNotification(service string, sent bool) {
	outcome := "sent"
	if !sent {
		outcome = "given-up"
	}
	m.notifications.WithLabelValues(service, outcome).Inc()
}
