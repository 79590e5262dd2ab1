package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// Cached AWS responses expire by age or by number of uses, whichever comes first. A short reconcile interval therefore also
// shortens their lifetime. See docs/adr/0029-cheap-waiting.md.
const (
	instancesMaxAge, instancesMaxUses         = 2 * time.Minute, 12
	configurationMaxAge, configurationMaxUses = 10 * time.Minute, 120
)

// A Memo caches data between consecutive reconciles of the same plan, to save AWS requests. A reconcile without a Memo observes
// everything. Two reconciles must not use the same Memo concurrently.
type Memo struct {
	commit, digest string
	lease          *lease.Lease

	checked *planChecks
	// responses is nil unless the last reconcile only waited for instances. plannedChanges are those of the last uncached plan.
	responses                *awsapi.Cache
	plannedChanges           changeSet
	instances, configuration cacheUsage
	// nextFreshness is the least that the next reconcile must read from AWS instead of the cache. The levels of freshness are:
	// only what it waits for (a poll), also the instances, or everything.
	nextFreshness awsapi.Freshness

	lastReason    condition.Condition
	unchanged     int
	rolloutActive bool
}

// cacheUsage records when responses were read, and how many reconciles have reused them.
type cacheUsage struct {
	at   time.Time
	uses int
}

func (u cacheUsage) isExpired(now time.Time, maxAge time.Duration, maxUses int) bool {
	return u.uses >= maxUses || now.Sub(u.at).Abs() >= maxAge
}

// UnchangedCount returns the number of consecutive reconciles that changed nothing in AWS and waited for the same reason. It returns 0
// for a nil Memo.
func (m *Memo) UnchangedCount() int {
	if m == nil {
		return 0
	}
	return m.unchanged
}

// IsRolling reports whether a rollout is in progress, meaning that a plan for this commit has replaced instances. It returns false
// for a nil Memo.
func (m *Memo) IsRolling() bool { return m != nil && m.rolloutActive }

// memoFor returns the request's memo if the commit, the manifests and the lease (the lock on the cluster) are still the same, and
// otherwise a new one. A different lease means that another process may have changed the cluster in between.
func memoFor(req Request) *Memo {
	m := req.Memo
	if m != nil && m.matches(req) {
		return m
	}
	return &Memo{commit: req.Commit, digest: req.Cluster.Digest, lease: req.Lease, checked: &planChecks{}}
}

func (m *Memo) matches(req Request) bool {
	return m.commit == req.Commit && m.digest == req.Cluster.Digest && m.lease == req.Lease
}

// firstFreshness returns how much this reconcile must read from AWS on its first attempt: everything, unless it only follows up
// on a wait and the cache has not expired.
func (m *Memo) firstFreshness(req Request, now time.Time) awsapi.Freshness {
	switch {
	case m.responses == nil, !req.IsFollowUp, req.Skip != nil, m.configuration.isExpired(now, configurationMaxAge, configurationMaxUses):
		return awsapi.FreshAll
	case m.instances.isExpired(now, instancesMaxAge, instancesMaxUses):
		return max(m.nextFreshness, awsapi.FreshInstances)
	}
	return m.nextFreshness
}

// Run reconciles a cluster once. While a rollout is waiting, it first tries cached AWS responses, and falls back to fresher reads
// if those are not sufficient.
func (r *Reconciler) Run(ctx context.Context, req Request) Result {
	wantsBaseline := req.Inventory != nil && req.Memo == nil
	if wantsBaseline && req.Skip == nil && !req.Cluster.Policy.Deletion {
		return r.runRecording(ctx, req)
	}
	return r.runWithCache(ctx, req)
}

// runWithCache repeats the reconcile, each time with fewer cached AWS responses, until its result is usable.
func (r *Reconciler) runWithCache(ctx context.Context, req Request) Result {
	began := r.cfg.Now()
	req.Memo = memoFor(req)
	for freshness := req.Memo.firstFreshness(req, began); ; {
		if freshness == awsapi.FreshAll {
			req.Memo.responses = &awsapi.Cache{}
		}
		result, attempt, usable := r.reconcileAt(ctx, req, freshness)
		attempt.End()
		if usable {
			r.watchEtcd(ctx, req, &result)
			result = result.WithStatus()
			result.Status.Name = req.Cluster.Name
			result.Cached = freshness != awsapi.FreshAll
			result.Memo = req.Memo.update(result, freshness, attempt.NeededFreshness(), attempt.Changed(), began)
			return result
		}
		freshness = max(freshness+1, attempt.NeededFreshness())
	}
}

// reconcileAt runs one reconcile at the given freshness. If usable is false, the attempt has done nothing that belongs in the
// audit log, and the caller should retry with fresher reads.
func (r *Reconciler) reconcileAt(ctx context.Context, req Request, freshness awsapi.Freshness) (result Result, attempt *awsapi.Attempt, usable bool) {
	ctx, attempt = req.Memo.responses.Begin(ctx, freshness)
	if freshness == awsapi.FreshAll {
		result, facts := r.reconcile(ctx, req)
		r.health.put(req.Cluster, facts)
		return result, attempt, true
	}
	silent := *r
	silent.cfg.OnPlan = func(Planned) {}
	silent.cfg.OnStep = func(string, apply.Outcome) {}
	memo := *req.Memo
	memo.checked = new(*memo.checked) // results of checks on cached responses must not be kept
	req.Memo = &memo
	req.cached = &cachedAttempt{attempt, freshness}

	lastState := r.health.get(req.Cluster).report.State
	result, facts := silent.reconcile(ctx, req)
	if result.Err != nil {
		return result, attempt, false
	}
	isComplete := attempt.NeededFreshness() == freshness && waitsForInstances(result)
	if freshness == awsapi.Poll {
		isComplete = isComplete && facts.report.State == lastState // the list of instances may be old
		for i := range result.Report.Outcomes {
			result.Report.Outcomes[i].Acted = false // worker steps always report that they acted
		}
	}
	usable = isComplete || needsAudit(result, attempt.Changed())
	if usable {
		r.health.put(req.Cluster, facts)
		r.notifyListeners(result)
	}
	return result, attempt, usable
}

// A cachedAttempt is a reconcile that takes some AWS responses from a memo. A nil *cachedAttempt is valid, and stands for a
// reconcile that reads everything from AWS.
type cachedAttempt struct {
	*awsapi.Attempt
	freshness awsapi.Freshness
}

var errNeedsFreshReads = errors.New("the plan needs a fresh observation")

// isSufficient reports whether a plan from cached responses can be used. It must be complete, and have no change that the last
// uncached plan did not have.
func (a *cachedAttempt) isSufficient(m *Memo, p Planned) bool {
	if a == nil {
		return true
	}
	if a.NeededFreshness() != a.freshness || !p.compared || p.incomplete {
		return false
	}
	return m.plannedChanges.containsAll(changesOf(p))
}

// mayWrite reports whether the attempt may write Quorate's records. It is false for a poll, which is read-only, and for a cached
// attempt that does not apply its plan, because that attempt is about to be discarded.
func (a *cachedAttempt) mayWrite(mode Mode) bool {
	return a == nil || a.freshness != awsapi.Poll && mode == Apply
}

// notifyListeners replays the OnPlan and OnStep callbacks for a result that was computed with them turned off.
func (r *Reconciler) notifyListeners(result Result) {
	r.cfg.OnPlan(result.Planned)
	for _, o := range result.Report.Outcomes {
		if o.BlockedBy.IsZero() || o.Acted {
			r.cfg.OnStep(result.Planned.Cluster.Name, o)
		}
	}
}

// update records a reconcile in the memo and returns the memo. It returns nil if no plan is being applied any more.
func (m *Memo) update(r Result, freshness, needs awsapi.Freshness, changed awsapi.Changed, began time.Time) *Memo {
	if r.Mode != Apply || isGated(r.Decision) || !r.Status.Operation.InFlight {
		return nil
	}
	m.rolloutActive = m.rolloutActive || slices.ContainsFunc(r.Planned.Plan.Changes, func(c diff.Change) bool { return c.Effect == diff.Roll && len(c.Old) > 0 })
	m.instances.uses++
	m.configuration.uses++
	if freshness >= awsapi.FreshInstances {
		m.instances = cacheUsage{at: began}
	}
	if freshness == awsapi.FreshAll {
		m.configuration, m.plannedChanges = cacheUsage{at: began}, changesOf(r.Planned)
	}
	switch {
	case needs > freshness:
		m.nextFreshness = needs
	case changed != awsapi.Changed{}:
		m.nextFreshness = awsapi.FreshInstances
	default:
		m.nextFreshness = awsapi.Poll
	}
	why := r.Status.SyncReason()
	m.unchanged++
	// Only AWS and state changes count as progress. An eviction that a disruption budget keeps refusing does not.
	if changed.AWS || changed.State || !why.HasSameCodeAndSubject(m.lastReason) {
		m.lastReason = why
		m.unchanged = 0
	}
	if !waitsForInstances(r) {
		m.responses = nil
		m.unchanged = 0
	}
	return m
}

// configurationWaits are the wait reasons that only a fresh read of AWS configuration can resolve.
var configurationWaits = []condition.Code{condition.ContentUnknown, condition.NotShownYet, condition.LeftToNext}

// waitsForInstances reports whether the reconcile ran only rolling updates, and is waiting for them or for the cluster's health.
// It is false for success and for drift, so those are never reported from cached responses.
func waitsForInstances(r Result) bool {
	if r.Report.State() != apply.Waiting || !r.Status.Operation.InFlight || r.Planned.incomplete {
		return false
	}
	if report := r.Planned.Drift; report != nil && report.PreviouslyApplied {
		hasDrift := report.CountCorrections()+r.Planned.countReportedDrift() > 0
		if hasDrift || r.Planned.Plan.Empty() {
			return false // the manifests are already applied, so this is not the rollout of a commit
		}
	}
	return !slices.ContainsFunc(r.Report.Outcomes, func(o apply.Outcome) bool {
		stepRan := o.BlockedBy.IsZero() || o.Acted
		return o.Effect != diff.Roll && stepRan || slices.Contains(configurationWaits, o.Reason.Code)
	})
}

// needsAudit reports whether a step of the plan, a repair or etcd maintenance changed something, and so belongs in the audit log.
// Acted alone does not prove that, because a repair also sets it when its request was refused.
func needsAudit(r Result, changed awsapi.Changed) bool {
	if !changed.AWS && !changed.Cluster {
		return false
	}
	return slices.ContainsFunc(r.Report.Outcomes, func(o apply.Outcome) bool { return o.RequestCount > 0 }) || len(r.Report.Maintenance.Actions) > 0 ||
		slices.ContainsFunc(r.Report.Repairs, func(m controlplane.Repair) bool { return m.Acted })
}

// A changeSet identifies the changes of a plan and their fields. It only shrinks while the plan is being applied.
type changeSet map[string]bool

func changesOf(p Planned) changeSet {
	set := changeSet{"to " + p.Cluster.KubernetesVersion: true}
	for _, c := range p.Plan.Changes {
		set[fmt.Sprint(c.Ref, c.Want == nil, c.Have == nil)] = true
		for _, f := range c.Fields {
			set[fmt.Sprint(c.Ref, " ", f.Path)] = true
		}
	}
	return set
}

func (s changeSet) containsAll(other changeSet) bool {
	for change := range other {
		if !s[change] {
			return false
		}
	}
	return true
}

// planChecks caches the results of checking whether AWS would accept a plan and whether pods could be evicted, with the changes
// that they were run for.
type planChecks struct {
	changes            changeSet
	warnings, blockers []string
	overridden         []preflight.Finding
}
