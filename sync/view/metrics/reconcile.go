package metrics

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/status"
)

// SetStatus shows the two axes of a cluster's status, and the quorum of its etcd clusters.
func (m *Metrics) SetStatus(s status.Status) {
	for _, state := range health.States() {
		m.health.WithLabelValues(s.Name, string(state)).Set(number(state == s.Health.State))
	}
	for _, state := range status.Syncs() {
		m.sync.WithLabelValues(s.Name, string(state)).Set(number(state == s.Sync))
	}
	m.expected.WithLabelValues(s.Name).Set(number(s.Health.Expected))
	if len(s.Health.Etcd) == 0 { // an old value would read as healthy
		m.margin.DeletePartialMatch(prometheus.Labels{"cluster": s.Name})
		m.unhealthy.DeletePartialMatch(prometheus.Labels{"cluster": s.Name})
	}
	for _, q := range s.Health.Etcd {
		m.margin.WithLabelValues(s.Name, q.Name).Set(float64(q.Margin()))
		m.unhealthy.WithLabelValues(s.Name, q.Name).Set(float64(q.Voters - q.Healthy))
	}
}

// Reconciled counts a reconcile that ended at now. The next begins when it is due, or earlier.
func (m *Metrics) Reconciled(s status.Status, took time.Duration, now, due time.Time) {
	cluster := s.Name
	r := s.Reconcile
	m.reconciles.WithLabelValues(cluster, string(r.Outcome)).Inc()
	m.reconcileSeconds.WithLabelValues(cluster).Observe(took.Seconds())
	m.due.WithLabelValues(cluster).Set(float64(due.Unix()))
	m.etcd.record(cluster, r)
	if r.Observed {
		m.stopped.WithLabelValues(cluster).Set(number(r.Stopped))
	}
	if r.Outcome == status.OutcomeLocked || r.Outcome == status.OutcomeError {
		return
	}
	for _, step := range r.Steps {
		m.steps.WithLabelValues(step.Effect, step.State).Inc()
	}
	for _, code := range r.Waits {
		m.waits.WithLabelValues(string(code)).Inc()
	}
	if s.Converged {
		m.converged.WithLabelValues(cluster).Set(float64(now.Unix()))
	}
	for _, risk := range diff.Risks() {
		if risk != diff.RiskNothing && risk != diff.RiskSecurity {
			m.drift.WithLabelValues(cluster, label(risk.String())).Set(float64(r.Drift[risk]))
		}
	}
	m.images.WithLabelValues(cluster, "outdated").Set(float64(r.Images.Outdated))
	m.images.WithLabelValues(cluster, "deregistered").Set(float64(r.Images.Deregistered))
}

func label(words string) string { return strings.ReplaceAll(words, " ", "-") }

func number(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// Forget lets go of a cluster that is no more.
func (m *Metrics) Forget(cluster string) {
	for _, vec := range m.of {
		vec.DeletePartialMatch(prometheus.Labels{"cluster": cluster})
	}
}
