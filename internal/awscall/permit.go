package awscall

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// PermitTTL is how long an observation can justify a disruptive call. It allows for one round of etcd health checks and
// one request, and is far below the time in which an instance is replaced.
const PermitTTL = 5 * time.Second

// A Permit allows a disruptive call: one that can remove instances, etcd data or the route from clients to instances. Package
// apply/disruption issues permits.
type Permit interface {
	// Redeem is called once for each disruptive call, before it is sent. It returns the time by which AWS must have
	// answered. An error rejects the call, and reaches the caller of the SDK.
	Redeem(ctx context.Context, operation string) (expires time.Time, err error)
}

type permitKey struct{}

// WithPermit returns a context whose disruptive calls redeem the permit.
func WithPermit(ctx context.Context, p Permit) context.Context {
	return context.WithValue(ctx, permitKey{}, p)
}

// WithoutPermit returns a context whose disruptive calls are rejected, whatever permit ctx has and whichever clients
// make them.
func WithoutPermit(ctx context.Context) context.Context { return WithPermit(ctx, noPermit{}) }

// PermitFrom returns the context's permit. If there is none, it returns one that rejects every call.
func PermitFrom(ctx context.Context) (_ Permit, found bool) {
	if permit, found := ctx.Value(permitKey{}).(Permit); found {
		return permit, true
	}
	return noPermit{}, false
}

type noPermit struct{}

func (noPermit) Redeem(_ context.Context, operation string) (time.Time, error) {
	return time.Time{}, &NoPermitError{Operation: operation}
}

// NoPermitError reports a disruptive call that was not sent because it had no permit, or one that was already used. It
// is a bug in the caller.
type NoPermitError struct{ Operation string }

func (e *NoPermitError) Error() string { return e.reason().String() }

func (e *NoPermitError) reason() condition.Condition {
	return condition.Of(condition.PermitMissing, "operation", e.Operation)
}

// ExpiredPermitError reports a call that was not sent because the observation behind it is older than [PermitTTL].
type ExpiredPermitError struct{ Operation string }

func (e *ExpiredPermitError) Error() string { return e.reason().String() }

func (e *ExpiredPermitError) reason() condition.Condition {
	return condition.Of(condition.VerdictExpired, "operation", e.Operation)
}

// RetryableError tells the SDK not to try again.
func (e *ExpiredPermitError) RetryableError() bool { return false }

// IsTransient reports whether a call failed for a transient reason: an expired permit, a lost response or throttling. The caller
// must observe and decide again before it retries.
func IsTransient(err error) bool {
	_, expired := errors.AsType[*ExpiredPermitError](err)
	return expired || IsLostResponse(err) || IsThrottled(err)
}
