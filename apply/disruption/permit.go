package disruption

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
)

// An Issuer is the check that a permit rests on. internal/archtest lists the files that may name each one.
type Issuer string

const (
	// QuorumGate has found that etcd keeps its quorum without the instance of one control-plane group.
	QuorumGate Issuer = "quorum gate"
	// WorkerBudget has found that the call stays within the rolling update settings of a group without etcd members.
	WorkerBudget Issuer = "worker budget"
	// Teardown deletes a cluster, or a resource that the manifests no longer have.
	Teardown Issuer = "teardown"
	// Stop takes all groups of a cluster to zero, as manifests with quorate.dev/allow-downtime ask.
	Stop Issuer = "stop"
	// Restore stops the control plane for a restore that is on record. Only it, Stop and Teardown give up the quorum of several members.
	Restore Issuer = "restore"
	// Recovery takes nothing from a running instance, and must work while the gate is closed: it rolls a group back to
	// its previous template, or acts on an instance that EC2 reports as dead.
	Recovery Issuer = "recovery"
)

// A Phase says how a pause affects a disruption.
type Phase int

const (
	// Start is a new disruption. It waits while the cluster is paused or the state store cannot be read.
	Start Phase = iota
	// Repair is a new disruption that a pause allows. It waits while the state store cannot be read.
	Repair
	// Finish brings a node that is already out of service to a safe point. It never waits.
	Finish
)

// PauseCheck reads the state store. It returns nil, or a [*condition.WaitError] whose code is [condition.Paused] if the
// cluster is paused. Any other error means that the store cannot be read, and so does a nil PauseCheck.
type PauseCheck func(ctx context.Context) error

// Allow returns nil if a disruption in that phase may go ahead now, and otherwise a [*condition.WaitError].
func (check PauseCheck) Allow(ctx context.Context, phase Phase) error {
	if phase == Finish {
		return nil
	}
	if check == nil {
		return asWait(errors.New("no disruption starts, because the pause state cannot be checked"))
	}
	if err := check(ctx); err != nil && (phase != Repair || !IsPaused(err)) {
		return asWait(err)
	}
	return nil
}

// IsPaused reports whether the error says that the cluster is paused.
func IsPaused(err error) bool {
	wait, ok := errors.AsType[*condition.WaitError](err)
	return ok && wait.Reason.Code == condition.Paused
}

// asWait drops the error's type. Callers of the SDK would take a "not found" from a check for the result of their own call.
func asWait(err error) error {
	if wait, ok := errors.AsType[*condition.WaitError](err); ok {
		return &condition.WaitError{Reason: wait.Reason, Idle: true}
	}
	if failure, ok := errors.AsType[*condition.FailureError](err); ok {
		return failure
	}
	return &condition.WaitError{Reason: awsapi.Reason(err), Idle: true}
}

// Issue checks the pause and returns a permit. observedAt is when the issuer observed the cluster, by the local clock;
// the permit expires [awsapi.PermitTTL] later. Errors are those of [PauseCheck.Allow].
func (check PauseCheck) Issue(ctx context.Context, by Issuer, phase Phase, observedAt time.Time) (*Permit, error) {
	if err := check.Allow(ctx, phase); err != nil {
		return nil, err
	}
	return &Permit{issuer: by, expires: observedAt.Add(awsapi.PermitTTL)}, nil
}

// A Permit allows one disruptive AWS call. The zero value and nil allow none.
type Permit struct {
	issuer  Issuer
	expires time.Time
	used    atomic.Bool
}

// Redeem implements [awsapi.Permit].
func (p *Permit) Redeem(_ context.Context, operation string) (time.Time, error) {
	if p == nil || p.issuer == "" || p.used.Swap(true) {
		return time.Time{}, &awsapi.NoPermitError{Operation: operation}
	}
	return p.expires, nil
}

// A Source issues a permit at the moment of a call, or says why it cannot.
type Source func(ctx context.Context) (*Permit, error)

// Redeem implements [awsapi.Permit] with a new permit for each call.
func (issue Source) Redeem(ctx context.Context, operation string) (time.Time, error) {
	permit, err := issue(ctx)
	if err != nil {
		return time.Time{}, asWait(err)
	}
	return permit.Redeem(ctx, operation)
}

// WithPermits returns a context in which each disruptive call asks the source for a permit. Harmless calls do not.
func WithPermits(ctx context.Context, source Source) context.Context {
	return awsapi.WithPermit(ctx, source)
}
