package apply

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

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
