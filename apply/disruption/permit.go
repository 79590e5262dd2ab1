package disruption

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
)

// An Issuer names the safety check that justifies a permit, the authorization for one disruption: an AWS call that can remove
// capacity. internal/archtest lists the files that may use each issuer.
type Issuer string

const (
	// QuorumGate issues permits after checking that etcd keeps its quorum without the instance of one control-plane group.
	QuorumGate Issuer = "quorum gate"
	// WorkerGate issues permits for groups without etcd members, after checking that enough nodes and targets stay in service.
	WorkerGate Issuer = "worker gate"
	// Teardown issues permits to delete a cluster, or a resource that was removed from the manifests.
	Teardown Issuer = "teardown"
	// Stop issues permits to scale all groups of a cluster to zero, for manifests with quorate.dev/allow-downtime.
	Stop Issuer = "stop"
	// Restore issues permits to stop the control plane for a recorded etcd restore. Only Restore, Stop and Teardown may break
	// the quorum of an etcd cluster with several members.
	Restore Issuer = "restore"
	// Recovery issues permits to roll a group back to its previous launch template version, or to act on an instance that EC2
	// reports as dead. Neither affects a running instance, and both must work while etcd cannot spare a node.
	Recovery Issuer = "recovery"
)

// A Phase says how a pause affects a disruption.
type Phase int

const (
	// Start is a new disruption. It waits while the cluster is paused or the state store cannot be read.
	Start Phase = iota
	// Repair is a new disruption that a pause allows. It waits while the state store cannot be read.
	Repair
	// Finish continues a disruption that has begun, such as terminating a node that is already drained. It never waits.
	Finish
)

// PauseCheck reads the pause state from the state store. It returns nil if the cluster is not paused, and a
// [*condition.WaitError] with the code [condition.Paused] if it is. Any other error means that the store cannot be read. A nil
// PauseCheck is treated like an unreadable store.
type PauseCheck func(ctx context.Context) error

// Allow returns nil if a disruption in that phase may go ahead now, and otherwise a [*condition.WaitError].
func (check PauseCheck) Allow(ctx context.Context, phase Phase) error {
	if phase == Finish {
		return nil
	}
	if check == nil {
		return asWait(errors.New("no disruption starts, because the pause state cannot be checked"))
	}

	err := check(ctx)
	if phase == Repair && IsPaused(err) {
		return nil
	}
	if err != nil {
		return asWait(err)
	}
	return nil
}

// IsPaused reports whether the error says that the cluster is paused.
func IsPaused(err error) bool {
	wait, ok := errors.AsType[*condition.WaitError](err)
	return ok && wait.Reason.Is(condition.Paused)
}

// asWait converts an error to a [*condition.WaitError] that does not wrap the original. A [*condition.FailureError] is returned
// as it is. Without this, callers of the SDK would mistake a "not found" from a permit check for the result of their own call.
func asWait(err error) error {
	if wait, ok := errors.AsType[*condition.WaitError](err); ok {
		return &condition.WaitError{Reason: wait.Reason, Idle: true}
	}
	if failure, ok := errors.AsType[*condition.FailureError](err); ok {
		return failure
	}
	return &condition.WaitError{Reason: awscall.Reason(err), Idle: true}
}

// Issue checks the pause and returns a permit. observedAt is when the issuer observed the cluster, by the local clock;
// the permit expires [awscall.PermitTTL] later. It returns a [*condition.WaitError] if a disruption in that phase must wait.
func (check PauseCheck) Issue(ctx context.Context, issuedBy Issuer, phase Phase, observedAt time.Time) (*Permit, error) {
	if err := check.Allow(ctx, phase); err != nil {
		return nil, err
	}
	return &Permit{issuer: issuedBy, expires: observedAt.Add(awscall.PermitTTL)}, nil
}

// A Permit allows one disruptive AWS call. The zero value and nil allow none.
type Permit struct {
	issuer  Issuer
	expires time.Time
	used    atomic.Bool
}

// Redeem implements [awscall.Permit]. It uses up the permit and returns its expiry time. It fails if the permit is nil, zero or
// already used.
func (p *Permit) Redeem(_ context.Context, operation string) (time.Time, error) {
	if p == nil || p.issuer == "" || p.used.Swap(true) {
		return time.Time{}, &awscall.NoPermitError{Operation: operation}
	}
	return p.expires, nil
}

// A Source issues a permit just before a disruptive call, or returns an error that explains why the call may not be made.
type Source func(ctx context.Context) (*Permit, error)

// Redeem implements [awscall.Permit] with a new permit for each call.
func (issue Source) Redeem(ctx context.Context, operation string) (time.Time, error) {
	permit, err := issue(ctx)
	if err != nil {
		return time.Time{}, asWait(err)
	}
	return permit.Redeem(ctx, operation)
}

// WithPermits returns a context in which each disruptive call asks the source for a permit. Harmless calls do not.
func WithPermits(ctx context.Context, source Source) context.Context {
	return awscall.WithPermit(ctx, source)
}
