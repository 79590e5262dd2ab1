// Package notify answers: who is told that a cluster needs action, and when is it over?
//
// Start with [CauseOf], which says what is wrong at the end of a reconcile. memory.go decides what is new: a cause is
// sent once, and once more when it is over, whatever reconciles run in between, also after a restart. A [Notifier]
// sends it; receivers.go lists the kinds of receivers. Their addresses are secrets, and are in no error and no log.
package notify

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// Kind is why a notification is sent.
type Kind string

// The kinds, the one that a reconcile is filed under being the first that fits.
const (
	// NeedsAction means that nothing more happens until a person changes a manifest, or removes something.
	NeedsAction Kind = "needs action"
	// Halted means that a roll stopped, and continues when an author resumes it.
	Halted Kind = "halted"
	// Failed means that AWS or the service itself does not do what it should.
	Failed Kind = "failed"
	// Recovered means that what was said before is over.
	Recovered Kind = "recovered"
)

// A Cause is one thing that is wrong with a cluster.
type Cause struct {
	Kind Kind `json:"kind"`
	// Code of the condition, and what it is about with AWS's code for it: causes are told apart by these, as their
	// sentences tell for how long and how many, and go on counting.
	Code     condition.Code `json:"code,omitempty"`
	About    string         `json:"about,omitempty"`
	Sentence string         `json:"message"`
	Remedy   string         `json:"remedy,omitempty"`
	// Rollout is the ID of the rollout that halted.
	Rollout string `json:"rollout,omitempty"`
}

// CauseOf says what is wrong at the end of a reconcile; its kind is empty if nothing is. ok is false if the reconcile
// tells nothing of its cluster.
func CauseOf(r reconcile.Result) (c Cause, ok bool) {
	why := r.Why()
	c = Cause{Code: why.Code, About: why.About, Sentence: why.Cause(), Remedy: why.Remedy()}
	switch {
	case errors.Is(r.Err, lease.ErrHeld), errors.Is(r.Err, context.Canceled):
		return Cause{}, false
	case why.Code == condition.ManifestInvalid:
		c.Kind = NeedsAction
	case r.Err != nil:
		c.Kind, c.About = Failed, apply.Code(r.Err)
	case len(r.Planned.Plan.Forbidden()) > 0, r.AwaitsConfirmation():
		c.Kind = NeedsAction
	case r.Report.Halted:
		c.Kind = Halted
	case slices.ContainsFunc(r.Report.Outcomes, apply.Outcome.Refused) || r.NeedsAction():
		c.Kind = NeedsAction
	case r.Report.State() == apply.Failed:
		c.Kind = Failed
		if i := slices.IndexFunc(r.Report.Outcomes, func(o apply.Outcome) bool { return o.State == apply.Failed }); i >= 0 {
			c.About = strings.TrimSpace(c.About + " " + apply.Code(r.Report.Outcomes[i].Err))
		}
	default:
		return Cause{}, true
	}
	return c, true
}
