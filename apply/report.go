package apply

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Report describes everything that one reconcile did.
type Report struct {
	// Repairs lists the problems that groups had before the first step, and what was done about each.
	Repairs []Repair
	// Maintenance is what was done to free space in etcd. It does not affect [Report.State]; a NOSPACE alarm is among the Repairs.
	Maintenance etcd.Maintenance

	// Halts says whether the rollout has halted, and why. Every output takes that from here; see [ListHalts].
	Halts []Halt
	// Superseded means that an author has committed a fix or confirmed a retry, but the new manifests may not proceed yet.
	Superseded bool
	// Recovering means that a restore is in progress, or that the plan is refused while an earlier rollout or repair is still in
	// progress.
	Recovering bool
	// Paused is the reason why no step of the plan was started. It is zero if steps could start.
	Paused condition.Condition

	Outcomes []Outcome
	// ControlPlane is the one that was observed, or its state after etcd maintenance. It is nil if it is unknown.
	ControlPlane *health.ControlPlane
	// NotReady lists what exists but does not work yet, such as booting instances and etcd members that have not caught up.
	NotReady []condition.Condition
	// Rollout compares nodes, pods and checks with the cluster before its latest rollout.
	Rollout rollout.Summary

	// AtLimit means that all that is left of the plan has reached a limit of apply/backstop, or depends on a step that has.
	AtLimit bool
	// QuietSince is when the work last made progress, or when a wait with a known end is over. It is zero if no progress is
	// expected. StalledFor is the time since then. It is zero until the progress deadline is exceeded.
	QuietSince time.Time
	StalledFor time.Duration
}

// State returns the state of the whole reconcile: the worst state among its steps and repairs. It is at best [Waiting] while
// anything is not ready yet or is being repaired.
func (r Report) State() State {
	switch {
	case r.Has(Failed) || slices.ContainsFunc(r.Repairs, func(repair Repair) bool { return repair.Err != nil }):
		return Failed
	case r.Has(Waiting) || len(r.NotReady) > 0 || r.Halted():
		return Waiting
	case slices.ContainsFunc(r.Repairs, func(repair Repair) bool { return !repair.Advisory }):
		return Waiting
	}
	return Done
}

// Has reports whether any step ended in the state.
func (r Report) Has(s State) bool {
	return slices.ContainsFunc(r.Outcomes, func(o Outcome) bool { return o.State == s })
}

// CompletedRefs returns the resources whose changes were completed.
func (r Report) CompletedRefs() []topology.Ref {
	var refs []topology.Ref
	for _, o := range r.Outcomes {
		if o.State == Done {
			refs = append(refs, o.Ref)
		}
	}
	return refs
}

// Acted reports whether the reconcile changed anything at all.
func (r Report) Acted() bool {
	return slices.ContainsFunc(r.Outcomes, func(o Outcome) bool { return o.Acted }) ||
		slices.ContainsFunc(r.Repairs, func(repair Repair) bool { return repair.Acted })
}

// MainCondition returns the one reason to show for the whole reconcile. In order of priority, that is the first failure, the
// pause, the first repair, or the first wait.
func (r Report) MainCondition() condition.Condition {
	failure := r.firstReason(Failed)
	wait := r.firstReason(Waiting)

	switch {
	case failure.IsSet():
		return failure
	case r.Paused.IsSet() && len(r.Repairs) > 0:
		return r.Paused.Suffix("; " + r.Repairs[0].Reason.String())
	case r.Paused.IsSet():
		return r.Paused
	case len(r.Repairs) > 0 && (wait.Is(condition.UpgradeGated, condition.EtcdGrowthGated)):
		return wait.Suffix("; " + r.Repairs[0].Reason.String()) // the commit may contain the fix that the repair needs
	case len(r.Repairs) > 0:
		return r.Repairs[0].Reason
	case !wait.IsSet() && len(r.NotReady) > 0:
		return r.NotReady[0]
	case !wait.IsSet() && r.Halted():
		return r.Halts[0].Reason
	}
	return r.withWaitingFix(wait)
}

// withWaitingFix adds to a wait for the cluster's health that the fix for it waits too, for the upgrade.
func (r Report) withWaitingFix(wait condition.Condition) condition.Condition {
	if !wait.Is(condition.HealthPending, condition.HealthRegressed) {
		return wait
	}

	for _, o := range r.Outcomes {
		if o.Reason.Is(condition.AwaitsAPIServers) {
			return wait.Suffix("; " + o.Ref.String() + ": " + o.Reason.String())
		}
	}
	return wait
}

// EtcdUsage returns the database size of each etcd cluster, or nil if the control plane was not observed.
func (r Report) EtcdUsage() []health.EtcdUsage {
	if r.ControlPlane == nil {
		return nil
	}
	return r.ControlPlane.EtcdUsage()
}

// Reason returns [Report.MainCondition] as text.
func (r Report) Reason() string { return r.MainCondition().String() }

// IsHaltedForAuthor reports whether a rollout has halted and only an author can resume it: Quorate has done all that it can for the
// halted groups.
func (r Report) IsHaltedForAuthor() bool {
	// A regression is final once the work has nothing else to wait for.
	isFinal := slices.ContainsFunc(r.Halts, func(halt Halt) bool { return halt.IsFinal }) ||
		r.MainCondition().Is(condition.HealthRegressed)
	if !isFinal || r.Superseded {
		return false
	}
	isUnfinished := func(repair Repair) bool { return !repair.Reason.Who.IsPerson() || repair.Err != nil }
	return r.State() == Waiting && !slices.ContainsFunc(r.Repairs, isUnfinished)
}

// WaitReasons returns every condition that the reconcile waits for. It omits steps that only wait for an earlier step.
func (r Report) WaitReasons() []condition.Condition {
	var all []condition.Condition
	for _, repair := range r.Repairs {
		all = append(all, repair.Reason)
	}
	for _, o := range r.Outcomes {
		if o.State == Waiting && o.BlockedBy.IsZero() {
			all = append(all, o.Reason.WithSubject(o.Ref))
		}
	}
	return append(all, r.NotReady...)
}

// firstReason returns the reason of the first step in the given state. It skips steps that only wait for an earlier step.
func (r Report) firstReason(s State) condition.Condition {
	for _, o := range r.Outcomes {
		if o.State != s || !o.BlockedBy.IsZero() {
			continue
		}

		switch {
		case o.Zone != "", o.Reason.IsLimit():
			return o.Reason.WithSubject(o.Ref) // no prefix: the reason already names the zone or the resource
		case o.Ref.Kind == topology.KindEtcdData && s == Waiting:
			return o.Reason.WithSubject(o.Ref)
		case o.Reason.Is(condition.CommitUnconfirmed), o.Reason.Is(condition.CommitSuperseded):
			return o.Reason // the reason is about the commit, not about this step
		default:
			return o.Reason.NamingSubject(o.Ref)
		}
	}
	return condition.Condition{}
}

// State is how a step ended in this reconcile.
type State string

const (
	// Done means that the step is finished: AWS has the desired state.
	Done State = "done"
	// Waiting means that the step is not finished, and that a later reconcile continues it. It waits for a safety check, for AWS,
	// or for an earlier step.
	Waiting State = "waiting"
	// Failed means that AWS rejected a call or did not answer. An operator may have to act.
	Failed State = "failed"
)

// An Outcome is the result of one step in one reconcile.
type Outcome struct {
	Ref    topology.Ref
	Effect diff.Effect
	State  State
	// Reason says why the step is not done.
	Reason condition.Condition
	// BlockedBy is the unfinished earlier step that kept this one from running, if any. The part of this step that removes no
	// capacity may have run anyway.
	BlockedBy topology.Ref

	// Verdict is the answer of the quorum gate, the check before a control-plane node is taken out of service. It is nil if the
	// step did not ask.
	Verdict *quorum.Verdict
	// Zone is set if the step takes control-plane instances in that zone out of service.
	Zone string

	// Acted reports that the step changed something in this reconcile.
	Acted bool
	Err   error
	Began time.Time // zero if the step never began
	Took  time.Duration
	// Requests are the mutating AWS requests of the step, up to a limit. RequestCount counts all of them.
	Requests     []Request
	RequestCount int
}

// Refused reports whether the quorum gate refused the step outright, rather than telling it to wait.
func (o Outcome) Refused() bool { return o.Verdict != nil && o.Verdict.Answer == quorum.Refuse }

// A Request is one mutating request to AWS.
type Request = awsapi.Request

// setState sets the outcome's state and reason from the error of its step.
func (o *Outcome) setState(err error) {
	o.Err = err
	wait, isWait := errors.AsType[*condition.WaitError](err)
	switch {
	case err == nil:
		o.State = Done
	case isWait:
		o.State = Waiting
		o.Reason = wait.Reason
		deletionRefused := wait.Refused && o.Effect == diff.Delete
		if wait.Idle || deletionRefused {
			o.Acted = false
		}
	case awscall.IsIAMPropagating(err):
		o.State = Waiting
		o.Reason = condition.Of(condition.NotShownYet, "what", "the new instance profile or role")
	case awscall.IsTransient(err):
		o.State = Waiting
		o.Reason = o.explain(err)
	default:
		o.State = Failed
		o.Reason = o.explain(err)
		o.Err = fmt.Errorf("%s %s: %w", o.Effect, o.Ref, err)
	}
}

// explain converts the step's error to a condition. It does not repeat the step's resource, which [Report.MainCondition] puts in
// front unless the step has a zone.
func (o *Outcome) explain(err error) condition.Condition {
	if o.Zone != "" {
		return ReasonOf(err)
	}
	return reasonAbout(o.Ref.Name, err)
}

// ReasonOf converts the error of a step or of a whole reconcile to a condition.
func ReasonOf(err error) condition.Condition { return reasonAbout("", err) }

// reasonAbout is [ReasonOf] for a message that is shown after the name of a resource.
func reasonAbout(subject string, err error) condition.Condition {
	if failure, ok := errors.AsType[*condition.FailureError](err); ok {
		return failure.Reason
	}
	return awscall.ReasonAbout(subject, err)
}
