package step

import (
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// State is how a step ended in this reconcile.
type State string

const (
	// Done is finished: AWS has what was wanted.
	Done State = "done"
	// Waiting is not finished yet, for a reason that time repairs: a gate, AWS
	// settling, or a step that it stands behind.
	Waiting State = "waiting"
	// Failed needs a person: AWS refused, or did not answer.
	Failed State = "failed"
)

// An Outcome is the end of one step in one reconcile.
type Outcome struct {
	Ref    topology.Ref
	Effect diff.Effect
	State  State
	// Reason is there for everything that is not done.
	Reason condition.Condition
	// Behind is set if the step did not get its turn, because an earlier step is not done. See also [order.Step.Early].
	Behind topology.Ref
	// Verdict is the gate's answer for steps that asked it.
	Verdict *quorum.Verdict
	// Zone is set if the step takes control-plane instances of that zone out.
	Zone string
	// Acted reports that the step changed something in this reconcile.
	Acted bool
	Err   error
	Began time.Time // zero if the step never began
	Took  time.Duration
	// Requests could change something: the first few, and how many there were.
	Requests     []Request
	RequestCount int
}

// Refused reports whether the gate said no, as opposed to not yet.
func (o Outcome) Refused() bool { return o.Verdict != nil && o.Verdict.Answer == quorum.Refuse }

// A Request is one request to AWS that could change something.
type Request = awsapi.Request

// A Report is all that one reconcile did.
type Report struct {
	// Repairs are what was wrong with groups before the first step, and what was done about it.
	Repairs []controlplane.Repair
	// Maintenance is what was done to free space in etcd. It does not affect [Report.State]; a NOSPACE alarm is among the Repairs.
	Maintenance controlplane.Maintenance
	// Halted means that a roll halted: nothing rolls until an author fixes it or confirms a retry. Superseded means that the
	// author has, and that the new manifests may not proceed yet.
	Halted, Superseded bool
	// Recovering means that a restore is in progress, or that the plan is refused and a roll or repair from before has not come to a
	// safe point yet.
	Recovering bool
	// Paused is why nothing of the plan was begun; empty if it was.
	Paused   condition.Condition
	Outcomes []Outcome
	// Etcd says of each etcd cluster whether it stands as it was found before the first step, with its
	// margin; empty if etcd was not asked.
	Etcd []quorum.Verdict
	// Status is how the control plane was before the first step; nil if it could not be observed, or there is none.
	Status *controlplane.Status
	// Settling tells what is made but not working yet: instances that boot, etcd
	// members that have not caught up. Empty means the cluster is as it should be.
	Settling []condition.Condition
	// Health compares nodes, pods and checks with the cluster before its latest rollout.
	Health validation.Summary
	// Pods are those of the cluster before the first step; nil if they were not listed.
	Pods []kube.Pod
}

// State of the whole: the worst of its outcomes, and waiting while anything settles.
func (r Report) State() State {
	switch {
	case r.Has(Failed) || slices.ContainsFunc(r.Repairs, func(m controlplane.Repair) bool { return m.Err != nil }):
		return Failed
	case r.Has(Waiting) || len(r.Settling) > 0 || len(r.Repairs) > 0:
		return Waiting
	}
	return Done
}

// Has reports whether any step ended in the state.
func (r Report) Has(s State) bool {
	return slices.ContainsFunc(r.Outcomes, func(o Outcome) bool { return o.State == s })
}

// Done are the resources of which the change was carried out to its end.
func (r Report) Done() []topology.Ref {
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
		slices.ContainsFunc(r.Repairs, func(m controlplane.Repair) bool { return m.Acted })
}

// Why is the one reason to show for the whole: the first failure, or else what is wrong with a group, or else the first
// thing that is waited for.
func (r Report) Why() condition.Condition {
	failure := r.first(Failed)
	wait := r.first(Waiting)
	switch {
	case failure.Code != "":
		return failure
	case r.Paused.Code != "" && len(r.Repairs) > 0:
		return r.Paused.Suffix("; " + r.Repairs[0].Reason.String())
	case r.Paused.Code != "":
		return r.Paused
	case len(r.Repairs) > 0 && (wait.Code == condition.UpgradeGated || wait.Code == condition.EtcdGrowthGated):
		return wait.Suffix("; " + r.Repairs[0].Reason.String()) // the commit may have the fix that the repair asks for
	case len(r.Repairs) > 0:
		return r.Repairs[0].Reason
	case wait.Code == "" && len(r.Settling) > 0:
		return r.Settling[0]
	}
	return wait
}

// EtcdUsage is empty if the control plane was not observed.
func (r Report) EtcdUsage() []controlplane.EtcdUsage {
	if r.Status == nil {
		return nil
	}
	return r.Status.EtcdUsage()
}

// Reason is the sentence of [Report.Why].
func (r Report) Reason() string { return r.Why().String() }

// Stopped reports that a roll halted and only an author can resume it: Quorate has done all that it can for the groups
// that halted.
func (r Report) Stopped() bool {
	return r.Halted && !r.Superseded && r.State() == Waiting && !slices.ContainsFunc(r.Repairs, func(m controlplane.Repair) bool { return !m.Reason.Who.Person() || m.Err != nil })
}

// Waits are all that the reconcile waits for. What only stands behind another step is left out.
func (r Report) Waits() []condition.Condition {
	var all []condition.Condition
	for _, m := range r.Repairs {
		all = append(all, m.Reason)
	}
	for _, o := range r.Outcomes {
		if o.State == Waiting && o.Behind.IsZero() {
			all = append(all, o.Reason.On(o.Ref))
		}
	}
	return append(all, r.Settling...)
}

// first is the reason of the first step in that state which did not only stand behind another.
func (r Report) first(s State) condition.Condition {
	for _, o := range r.Outcomes {
		switch {
		case o.State != s || !o.Behind.IsZero():
		case o.Zone != "":
			return o.Reason.On(o.Ref) // which names the zone
		case o.Ref.Kind == topology.KindEtcdData && s == Waiting:
			return o.Reason.On(o.Ref)
		case o.Reason.Code == condition.CommitUnconfirmed, o.Reason.Code == condition.CommitSuperseded:
			return o.Reason // it is about the commit, whichever step came first
		default:
			return o.Reason.On(o.Ref).Prefix(o.Ref.String() + ": ")
		}
	}
	return condition.Condition{}
}

// ReasonOf is the error of a step, or of a whole reconcile, as a condition.
func ReasonOf(err error) condition.Condition {
	if failure, is := errors.AsType[*condition.FailureError](err); is {
		return failure.Reason
	}
	return awsapi.Reason(err)
}
