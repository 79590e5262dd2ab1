// Package watch checks the outcome of Quorate's writes: no load balancer, evicted workload or check of the user may have less than its best.
//
// A rollout cannot judge itself. It excuses what failed when it began, asks whether it can be the cause, starts over with each commit, and
// forgets when it ends. So the watch knows nothing of rollouts. It is told when Quorate writes and which nodes it drains, and does not ask
// why a subject has less. Every reconcile and every probe calls [Advance].
//
// The package does no I/O. See docs/concepts/after-a-change.md.
package watch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/lists"
)

const (
	// Duration is how long after a write a subject that has less than its best becomes a finding.
	Duration = time.Hour
	// TrialTime is how long a workload must run on a new launch template.
	TrialTime = 5 * time.Minute
)

// Input is one observation, with what the manifests say about it.
type Input struct {
	actual.Observation
	// HasAllBalancers is set if the observation has searched for the cluster's load balancers.
	HasAllBalancers bool
	// Checks are the results of the user's checks. HasChecks is false if they were not evaluated.
	Checks    []actual.CheckResult
	HasChecks bool

	// Limit is quorate.dev/ready-within, and Ignored is quorate.dev/ignore-health.
	Limit   time.Duration
	Ignored []string

	// IsAboutToWrite is set if a write may follow this observation. Outdated has the IDs of the instances that are to be drained.
	IsAboutToWrite bool
	Outdated       map[string]bool
	// AcceptedBalancers names the load balancers that a user has agreed to leave with fewer targets. AcceptsPending is set if a user has
	// agreed that pods find no node.
	AcceptedBalancers []string
	AcceptsPending    bool
	// Stranded are the workloads that a user has agreed to leave without a node.
	Stranded []string
}

// A Result is what the watch has to say about one observation. The zero value has no objection.
type Result struct {
	// Damage has the subjects that fell short within an hour of a write, and have had their time to recover. Each fails the commit.
	Damage []condition.Condition
	// DamagedBy is the commit that it has followed, or empty.
	DamagedBy string
	// Mending is set for some minutes after a later commit, which may be the revert or the fix. It has not failed before then.
	Mending condition.Condition
	// Regressions has the checks that began to fail later. They degrade the cluster, and fail no commit.
	Regressions []condition.Condition
	// Pending has the subjects that are short, and still have time.
	Pending []condition.Condition
	// Wait is why the latest change is no success yet, although it has done no damage so far.
	Wait condition.Condition
	// Unknown is a check that cannot be evaluated.
	Unknown condition.Condition
	// Due is when the result changes although the cluster does not. It is zero if there is no such time.
	Due time.Time
	// Best has, by ID, the most ready pods that each evicted workload has had.
	Best map[string]int
	// Revisions has those of each evicted workload that had a ready pod when it was evicted. Its owner answers for any other.
	Revisions map[string][]string
}

// Objects reports whether the latest change is no success, for now or for good.
func (r Result) Objects() bool { return len(r.Damage) > 0 || r.Wait.IsSet() }

// Advance compares each load balancer, evicted workload and check with the best that it has been. It does not modify previous.
func Advance(previous Record, in Input) (Record, Result) {
	p := &pass{Input: in, record: previous.clone(), pods: indexPods(in.Observation)}
	p.isAfterWrite = previous.isAfterWrite(in.At)
	p.isOpen = in.IsAboutToWrite || previous.IsOpen(in.At)

	// An addon takes effect when the control plane applies it, which can be minutes after the write.
	if updated := in.Kubernetes.AddonsUpdatedAt; p.record.IsUnproven && updated.After(p.record.Disturbed) && updated.Before(in.At) {
		p.record.Disturbed, p.record.Settled = updated, time.Time{}
	}

	p.addBalancers()
	p.addWorkloads()
	p.judgeWorkloads()
	p.judgeBalancers()
	p.judgeChecks()
	p.dropUnneeded()

	// A load balancer needs several checks to trust a target again. Until then, a revert would be told to revert the change.
	isLater := p.record.IsUnproven && p.record.Commit != p.result.DamagedBy
	isOlder := func(damage condition.Condition) bool { return damage.Since.Before(p.record.Disturbed) }
	if end := p.record.Disturbed.Add(min(p.Limit, relapseLimit)); isLater && in.At.Before(end) && len(p.result.Damage) > 0 {
		if first := p.result.Damage[0]; lists.Every(p.result.Damage, isOlder) {
			p.result.Mending = condition.Of(condition.RecoveryAwaited, "why", first.Args["why"]).WithPeriod(p.record.Disturbed, end)
			p.dueAt(end)
		}
	}

	p.record.HasBaseline = p.isOpen && (p.record.HasBaseline || p.HasAllBalancers)

	isUnread := slices.ContainsFunc(p.waits, func(wait condition.Condition) bool { return wait.Is(condition.CheckUnknown) })
	if p.record.IsUnproven && !in.At.Before(p.settlesAt) && !isUnread {
		p.record.Settled = cmp.Or(p.record.Settled, in.At)
	}
	if p.record.IsUnproven && in.At.Before(p.settlesAt) {
		p.record.Settled = time.Time{}
		wait := condition.Of(condition.Watching, "time", p.settlesAt.UTC().Format("15:04:05 UTC"), "what", p.settling)
		p.waits = append(p.waits, wait.WithPeriod(p.record.Disturbed, p.settlesAt))
		p.dueAt(p.settlesAt)
	}
	p.result.Wait = condition.First(p.waits...)
	return p.record, p.result
}

// A pass is the working state of one call to [Advance].
type pass struct {
	Input
	record Record
	result Result
	pods   podIndex

	// isAfterWrite is set while a shortfall that begins counts. isOpen is set while subjects that lack nothing are kept.
	isAfterWrite, isOpen bool
	waits                []condition.Condition
	// settlesAt is when the last effect of the change can have shown. settling says what needs that long.
	settlesAt time.Time
	settling  string
}

func (p *pass) isIgnored(id string) bool { return slices.Contains(p.Ignored, id) }

// settleAt keeps the change from being a success before this time.
func (p *pass) settleAt(end time.Time, what string) {
	if end.After(p.settlesAt) {
		p.settlesAt, p.settling = end, what
	}
}

func (p *pass) dueAt(at time.Time) {
	if at.After(p.At) && (p.result.Due.IsZero() || at.Before(p.result.Due)) {
		p.result.Due = at
	}
}

// report adds a subject to the result. id is its name in quorate.dev/ignore-health, and finding is what it is once its time is up.
func (p *pass) report(id string, s Subject, judged verdict, finding condition.Condition) {
	if s.ShortSince.IsZero() && !s.IsDamaged {
		return
	}

	finding = finding.WithSubject(subjectID(id)).WithSince(s.ShortSince)
	if s.IsDamaged {
		p.addDamage(finding, s.Commit)
		return
	}

	// In a large cluster, some pod is always starting.
	p.dueAt(judged.due)
	isBrief := finding.Is(condition.WorkloadNotRecovered) && p.At.Sub(s.ShortSince) < kube.StartupTime && !s.isFlapping()
	if !isBrief {
		p.result.Pending = append(p.result.Pending, finding)
	}

	// So a success cannot wait for a moment in which nothing moves, and a Spot interruption must not turn the commit's status back.
	followsChange := p.record.IsUnproven && (p.record.Settled.IsZero() || !s.ShortSince.After(p.record.Settled))
	isDown := s.Problem.Missing == s.Problem.Needed
	if (followsChange && !judged.isIsolated) || (judged.hasRelapsed && (isDown || !isBrief)) {
		wait := condition.Of(condition.RecoveryAwaited, "why", s.Problem.long())
		p.waits = append(p.waits, wait.WithSubject(subjectID(id)).WithPeriod(s.ShortSince, judged.due))
	}
}

func (p *pass) addDamage(finding condition.Condition, commit string) {
	p.result.Damage = append(p.result.Damage, finding)
	p.result.DamagedBy = cmp.Or(p.result.DamagedBy, commit)
}

// findCause returns the commit that a shortfall which begins now follows. It is empty if no recent write could break anything.
func (p *pass) findCause() string {
	if p.At.Sub(p.record.Disturbed) < 2*Duration {
		return p.record.Commit
	}
	return ""
}

// awaitReading keeps the change from being a success while a subject cannot be read. evenAfterSuccess is for a failure that health
// does not report, and that the change may have caused.
func (p *pass) awaitReading(id, why string, evenAfterSuccess bool) {
	if p.record.IsUnproven || evenAfterSuccess {
		p.waits = append(p.waits, condition.Of(condition.CheckUnknown, "why", why, "id", id).WithSubject(subjectID(id)))
	}
}

// dropUnneeded forgets the subjects that lack nothing once the hour is over. judgeBalancers and judgeWorkloads have marked those that
// this observation has read.
func (p *pass) dropUnneeded() {
	if p.isOpen {
		return
	}

	maps.DeleteFunc(p.record.Balancers, func(_ string, b Balancer) bool { return b.isFine })
	maps.DeleteFunc(p.record.Workloads, func(id string, w Workload) bool {
		return (w.isFine || !w.IsEvicted) && !p.record.isBehindBalancer(id)
	})
}

// A subjectID tells findings with the same message apart.
type subjectID string

func (s subjectID) String() string { return string(s) }
