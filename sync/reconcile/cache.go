package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// How long cached responses are used; see docs/adr/0029-cheap-waiting.md. Whichever limit is reached first counts,
// so that a short interval shortens the ages, too.
const (
	instancesMaxAge, instancesMaxUses         = 2 * time.Minute, 12
	configurationMaxAge, configurationMaxUses = 10 * time.Minute, 120
)

// A Memo is what a reconcile hands to the next one of the same plan, to save requests. It is only a cache: a reconcile
// without it observes everything. It must not be used by two reconciles at once.
type Memo struct {
	commit, digest string
	lease          *lease.Lease

	checked *planChecks
	// responses is nil unless the last reconcile only waited for instances. planned has the changes of the last full plan.
	responses                *awsapi.Cache
	planned                  changeSet
	instances, configuration usage
	// next is the least freshness of the next reconcile.
	next awsapi.Freshness

	why       condition.Condition
	unchanged int
	rolls     bool
}

// usage is when responses were read, and how many reconciles have reused them.
type usage struct {
	at   time.Time
	uses int
}

func (u usage) expired(now time.Time, maxAge time.Duration, maxUses int) bool {
	return u.uses >= maxUses || now.Sub(u.at).Abs() >= maxAge
}

// Unchanged counts the reconciles in a row that changed nothing in AWS and waited for the same thing; 0 for a nil memo.
func (m *Memo) Unchanged() int {
	if m == nil {
		return 0
	}
	return m.unchanged
}

// Rolls reports that a rollout is in progress: a plan of this commit has replaced instances. It is false for a nil memo.
func (m *Memo) Rolls() bool { return m != nil && m.rolls }

// memoFor drops a memo of another commit. With another lease, some other process may have changed the cluster in between.
func memoFor(req Request) *Memo {
	if m := req.Memo; m != nil && m.commit == req.Commit && m.digest == req.Cluster.Digest && m.lease == req.Lease {
		return m
	}
	return &Memo{commit: req.Commit, digest: req.Cluster.Digest, lease: req.Lease, checked: &planChecks{}}
}

// firstFreshness is the cheapest level at which a reconcile is worth trying.
func (m *Memo) firstFreshness(req Request, now time.Time) awsapi.Freshness {
	switch {
	case m.responses == nil, !req.Waited, req.Skip != nil, m.configuration.expired(now, configurationMaxAge, configurationMaxUses):
		return awsapi.FreshAll
	case m.instances.expired(now, instancesMaxAge, instancesMaxUses):
		return max(m.next, awsapi.FreshInstances)
	}
	return m.next
}

// Run takes the cluster one step further. While a rollout waits, it first tries to do so with cached responses, and
// observes more whenever those do not suffice.
func (r *Reconciler) Run(ctx context.Context, req Request) Result {
	if req.Inventory != nil && req.Memo == nil && req.Skip == nil && !req.Cluster.Policy.Deletion {
		return r.runRecording(ctx, req)
	}
	return r.run(ctx, req)
}

func (r *Reconciler) run(ctx context.Context, req Request) Result {
	began := r.cfg.Now()
	req.Memo = memoFor(req)
	for freshness := req.Memo.firstFreshness(req, began); ; {
		if freshness == awsapi.FreshAll {
			req.Memo.responses = &awsapi.Cache{}
		}
		result, attempt, usable := r.reconcileAt(ctx, req, freshness)
		if attempt.End(); usable {
			r.watchEtcd(ctx, req, &result)
			result = result.WithStatus()
			result.Status.Name = req.Cluster.Name
			result.Cached = freshness != awsapi.FreshAll
			result.Memo = req.Memo.update(result, freshness, attempt.Needs(), attempt.Changed(), began)
			return result
		}
		freshness = max(freshness+1, attempt.Needs())
	}
}

// reconcileAt runs one reconcile. If its result is not usable, it has done nothing that the audit log would record.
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
	memo.checked = new(*memo.checked) // a check of a plan from cached responses must not count
	req.Memo = &memo
	req.cached = &cachedAttempt{attempt, freshness}

	lastState := r.health.get(req.Cluster).report.State
	result, facts := silent.reconcile(ctx, req)
	if result.Err != nil {
		return result, attempt, false
	}
	isComplete := attempt.Needs() == freshness && waitsForInstances(result)
	if freshness == awsapi.Poll {
		isComplete = isComplete && facts.report.State == lastState // the list of instances may be old
		for i := range result.Report.Outcomes {
			result.Report.Outcomes[i].Acted = false // a step of workers always says that it acted
		}
	}
	if usable = isComplete || needsAudit(result, attempt.Changed()); usable {
		r.health.put(req.Cluster, facts)
		r.notifyListeners(result)
	}
	return result, attempt, usable
}

// A cachedAttempt is a reconcile that reads some of AWS from a memo. Its methods accept nil, which reads everything.
type cachedAttempt struct {
	*awsapi.Attempt
	freshness awsapi.Freshness
}

var errNeedsFreshReads = errors.New("the plan needs a fresh observation")

// suffices reports that a plan from cached responses has nothing that the last full plan did not have.
func (a *cachedAttempt) suffices(m *Memo, p Planned) bool {
	if a == nil {
		return true
	}
	if a.Needs() != a.freshness || !p.compared || p.incomplete {
		return false
	}
	return m.planned.covers(changesOf(p))
}

// mayWrite is false for a poll, which can change nothing, and for an attempt that is about to be discarded.
func (a *cachedAttempt) mayWrite(mode Mode) bool {
	return a == nil || a.freshness != awsapi.Poll && mode == Apply
}

// notifyListeners reports a result that was computed with the listeners turned off.
func (r *Reconciler) notifyListeners(result Result) {
	r.cfg.OnPlan(result.Planned)
	for _, o := range result.Report.Outcomes {
		if o.Behind.IsZero() || o.Acted {
			r.cfg.OnStep(result.Planned.Cluster.Name, o)
		}
	}
}

// update records a reconcile. It returns nil if nothing may be carried over.
func (m *Memo) update(r Result, freshness, needs awsapi.Freshness, changed awsapi.Changed, began time.Time) *Memo {
	if r.Mode != Apply || isGated(r.Decision) || !r.Status.Operation.InFlight {
		return nil
	}
	m.rolls = m.rolls || slices.ContainsFunc(r.Planned.Plan.Changes, func(c diff.Change) bool { return c.Effect == diff.Roll && len(c.Old) > 0 })
	m.instances.uses++
	m.configuration.uses++
	if freshness >= awsapi.FreshInstances {
		m.instances = usage{at: began}
	}
	if freshness == awsapi.FreshAll {
		m.configuration, m.planned = usage{at: began}, changesOf(r.Planned)
	}
	switch {
	case needs > freshness:
		m.next = needs
	case changed != awsapi.Changed{}:
		m.next = awsapi.FreshInstances
	default:
		m.next = awsapi.Poll
	}
	why := r.Status.SyncReason()
	m.unchanged++
	if changed.AWS || changed.State || !why.Same(m.why) { // an eviction that a budget refuses again and again is no progress
		m.why = why
		m.unchanged = 0
	}
	if !waitsForInstances(r) {
		m.responses = nil
		m.unchanged = 0
	}
	return m
}

// configurationWaits end when a read of configuration shows something new.
var configurationWaits = []condition.Code{condition.ContentUnknown, condition.NotShownYet, condition.NotKnownEverywhere, condition.LeftToNext}

// waitsForInstances reports that only rolls had their turn, and that they, or the cluster's health, are waited for.
// It is false for success and for drift, which are therefore never reported from cached responses.
func waitsForInstances(r Result) bool {
	drift := r.Planned.Drift
	noRollout := drift != nil && drift.Known && (drift.Fixing()+r.Planned.countReportedDrift() > 0 || r.Planned.Plan.Empty())
	if r.Report.State() != apply.Waiting || !r.Status.Operation.InFlight || r.Planned.incomplete || noRollout {
		return false
	}
	return !slices.ContainsFunc(r.Report.Outcomes, func(o apply.Outcome) bool {
		return o.Effect != diff.Roll && (o.Behind.IsZero() || o.Acted) || slices.Contains(configurationWaits, o.Reason.Code)
	})
}

// needsAudit reports that a step or a repair changed something. A repair also says that it acted if its change was refused.
func needsAudit(r Result, changed awsapi.Changed) bool {
	if !changed.AWS && !changed.Cluster {
		return false
	}
	return slices.ContainsFunc(r.Report.Outcomes, func(o apply.Outcome) bool { return o.RequestCount > 0 }) || len(r.Report.Maintenance.Actions) > 0 ||
		slices.ContainsFunc(r.Report.Repairs, func(m controlplane.Repair) bool { return m.Acted })
}

// A changeSet names the changes of a plan and their fields. It only shrinks while the plan is carried out.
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

func (s changeSet) covers(other changeSet) bool {
	for change := range other {
		if !s[change] {
			return false
		}
	}
	return true
}

// planChecks are the warnings of the preflight and the rehearsal, and the changes that they were run for.
type planChecks struct {
	changes            changeSet
	warnings, blockers []string
	overridden         []preflight.Finding
}
