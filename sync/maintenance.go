package sync

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/view/audit"
)

// CheckWindow is [promotion.Promotion.CheckWindow].
func (r *repository) CheckWindow(c desired.Cluster) condition.Condition {
	return r.promotion.CheckWindow(c.Name, c.File, time.Now())
}

// forecastHorizon is the longest delay that a forecast asks for. Slower growth is left to the drift checks.
const forecastHorizon = time.Hour

// An etcdForecast estimates when the etcd clusters of one cluster reach their quotas, by name. It is only a cache.
type etcdForecast map[string]etcdSample

type etcdSample struct {
	at    time.Time
	inUse int64
	// rate is the growth in bytes per second.
	rate float64
}

// update adds what a reconcile saw. It returns when to check again, or zero if no database grows fast.
func (f etcdForecast) update(usage []reconcile.EtcdUsage, now time.Time) (next time.Time) {
	for _, u := range usage {
		sample := etcdSample{at: now, inUse: u.InUse}
		if last, seen := f[u.Name]; seen && now.After(last.at) {
			// A compaction in between hides the growth, so the rate falls slowly.
			sample.rate = max(float64(u.InUse-last.inUse)/now.Sub(last.at).Seconds(), last.rate*0.75)
		}
		f[u.Name] = sample
		// After a third of the time that is left, so that a rate which doubles is still caught.
		if seconds := float64(u.Quota-u.InUse) / sample.rate / 3; sample.rate > 0 && seconds < forecastHorizon.Seconds() {
			next = earlier(next, now.Add(time.Duration(max(seconds, 0)*float64(time.Second))))
		}
	}
	return next
}

// earlier takes the zero time for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// followMaintenance logs the maintenance of etcd, and asks for a reconcile by the time the next is due.
func (s *controller) followMaintenance(m *member, c desired.Cluster, r reconcile.Result) {
	done := r.Report.Maintenance
	now := time.Now()
	for _, a := range done.Actions {
		log := s.cfg.Log.Info
		if a.Failed {
			log = s.cfg.Log.Warn
		}
		log("etcd maintenance", "cluster", c.Name, "operation", a.Operation, "etcd", a.Etcd, "member", a.Member, "took", a.Took, "text", a.Reason.String(), "code", a.Reason.Code)
	}
	if why := done.Postponed; why.Code != "" && !why.Same(m.postponed) {
		s.cfg.Log.Info("etcd maintenance postponed", "cluster", c.Name, "reason", why.String(), "code", why.Code)
	}
	if m.postponed = done.Postponed; m.forecast == nil {
		m.forecast = etcdForecast{}
		m.etcdCompacted = map[string]int64{}
	}
	for _, u := range r.Report.EtcdUsage() {
		if done.Compacted(u.Name) || u.InUse < m.etcdCompacted[u.Name] { // the latter after a compaction by kube-apiserver
			m.etcdCompacted[u.Name] = u.InUse
		}
	}
	next := earlier(m.forecast.update(r.Report.EtcdUsage(), now), earlier(c.Policy.Etcd.NextDefrag(now), done.Postponed.Until))
	if done.Unfinished() {
		next = now
	}
	if !next.IsZero() && r.Mode != reconcile.PlanOnly {
		s.cfg.Schedule.NoLaterThan(c.Name, next)
	}
}

// maintenanceSteps are for the audit log. As repairs, they do not count among the changes of a commit.
func maintenanceSteps(r reconcile.Result) (steps []audit.Step) {
	for _, a := range r.Report.Maintenance.Actions {
		step := audit.Step{Ref: "etcd/" + a.Etcd, Effect: "repair", State: "done", Reason: a.Reason.String(), Code: string(a.Reason.Code), Began: a.Began, Milliseconds: a.Took.Milliseconds()}
		if a.Failed {
			step.State = "failed"
		}
		steps = append(steps, step)
	}
	return steps
}
