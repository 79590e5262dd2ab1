package metrics

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/view/notify"
)

// outcomes of a reconcile, the one that it is counted under being the first that fits.
const (
	locked     = "locked"    // another process had the cluster's lease
	unobserved = "error"     // the reconcile could not observe or plan, and changed nothing
	refused    = "refused"   // the manifest asks for what must not be done
	failed     = "failed"    // AWS refused a step, or answered nothing
	converged  = "converged" // AWS is what the manifest says, and works
	changed    = "changed"   // something was changed; there may be more
	waiting    = "waiting"   // nothing could be done yet
)

// Reconciler counts a reconcile that ended at now. The next begins when it is due, or earlier.
func (m *Metrics) Reconciler(cluster string, r reconcile.Result, took time.Duration, now, due time.Time) {
	m.reconciles.WithLabelValues(cluster, outcomeOf(r)).Inc()
	m.reconcileSeconds.WithLabelValues(cluster).Observe(took.Seconds())
	m.due.WithLabelValues(cluster).Set(float64(due.Unix()))
	if cause, tells := notify.CauseOf(r); tells {
		for _, kind := range []notify.Kind{notify.NeedsAction, notify.Halted, notify.Failed} {
			m.trouble.WithLabelValues(cluster, label(string(kind))).Set(number(kind == cause.Kind))
		}
	}
	m.recordHealth(cluster, r)
	m.etcd.record(cluster, r)
	if r.Planned.State.Topology.Len() > 0 || r.Err == nil {
		m.paused.WithLabelValues(cluster).Set(number(r.Planned.Cluster.Policy.Paused != ""))
		m.stopped.WithLabelValues(cluster).Set(number(r.Planned.Stopped()))
	}
	if r.Err != nil {
		return
	}
	for _, o := range r.Report.Outcomes {
		if o.Behind.IsZero() {
			m.steps.WithLabelValues(o.Effect.String(), stepOutcome(o)).Inc()
		}
	}
	for _, wait := range r.Report.Waits() {
		m.waits.WithLabelValues(string(wait.Code)).Inc()
	}
	if r.Converged() {
		m.converged.WithLabelValues(cluster).Set(float64(now.Unix()))
	}
	m.drifted(cluster, r.Planned)
	m.recordImages(cluster, r.Planned.Images)
	if r.Planned.Gone() {
		m.Forget(cluster)
	}
}

// recordHealth drops the series of etcd that this reconcile could not refresh: an old value would read as healthy.
func (m *Metrics) recordHealth(cluster string, r reconcile.Result) {
	m.healthKnown.WithLabelValues(cluster).Set(number(len(r.Report.Etcd) > 0))
	if health := r.Report.Health; health.Observed {
		m.healthy.WithLabelValues(cluster).Set(number(health.Problem.Code == ""))
	} else {
		m.healthy.DeleteLabelValues(cluster)
	}
	if len(r.Report.Etcd) == 0 {
		m.margin.DeletePartialMatch(prometheus.Labels{"cluster": cluster})
		m.unhealthy.DeletePartialMatch(prometheus.Labels{"cluster": cluster})
	}
	for _, v := range r.Report.Etcd {
		m.margin.WithLabelValues(cluster, v.Cluster).Set(float64(v.Margin.HealthyNow - v.Margin.Majority))
		m.unhealthy.WithLabelValues(cluster, v.Cluster).Set(float64(v.Margin.Voters - v.Margin.HealthyNow))
	}
}

func (m *Metrics) recordImages(cluster string, images []reconcile.GroupImage) {
	var outdated, deregistered float64
	for _, g := range images {
		outdated, deregistered = outdated+number(g.Outdated()), deregistered+number(g.Deregistered)
	}
	m.images.WithLabelValues(cluster, "outdated").Set(outdated)
	m.images.WithLabelValues(cluster, "deregistered").Set(deregistered)
}

// drifted keeps how much is not as it was applied, whether it is corrected or left to an operator. On the way to another
// commit, only the latter counts.
func (m *Metrics) drifted(cluster string, p reconcile.Planned) {
	var found diff.Plan
	if p.Drift != nil && p.Drift.Known {
		found = p.Plan
	}
	if p.Drift != nil {
		found.Changes = slices.Concat(found.Changes, p.Drift.Blocked)
	}
	counts := found.Risks()
	for _, risk := range diff.Risks() {
		if risk != diff.RiskNothing && risk != diff.RiskSecurity {
			m.drift.WithLabelValues(cluster, label(risk.String())).Set(float64(counts[risk]))
		}
	}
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

func outcomeOf(r reconcile.Result) string {
	switch {
	case errors.Is(r.Err, lease.ErrHeld):
		return locked
	case r.Err != nil:
		return unobserved
	case len(r.Planned.Plan.Forbidden()) > 0:
		return refused
	case r.Report.State() == apply.Failed:
		return failed
	case r.Converged():
		return converged
	case r.Report.Acted():
		return changed
	}
	return waiting
}

func stepOutcome(o apply.Outcome) string {
	if o.Refused() {
		return refused
	}
	return string(o.State)
}
