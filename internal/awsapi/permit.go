package awsapi

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/condition"
)

// PermitTTL is how long an observation can justify a disruptive call. It allows for one round of etcd health checks and
// one request, and is far below the time in which an instance is replaced.
const PermitTTL = 5 * time.Second

// A Permit allows a disruptive call. Package apply/disruption issues permits.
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

type noPermit struct{}

func (noPermit) Redeem(_ context.Context, operation string) (time.Time, error) {
	return time.Time{}, &NoPermitError{Operation: operation}
}

// authorize decides whether a mutating call may be sent. The time is zero for a call that is always harmless. Any other
// call is sent once, and only until then: the SDK would retry a minute later, when the cluster may have changed.
func (o Options) authorize(ctx context.Context, operation string, input any) (expires time.Time, err error) {
	class := Classify(operation)
	if class == Harmless {
		return time.Time{}, nil
	}
	permit, found := ctx.Value(permitKey{}).(Permit)
	switch {
	case !found && o.External:
		return time.Now().Add(PermitTTL), nil
	case !found:
		permit = noPermit{}
	}
	if class == Conditional {
		if harmless, err := isHarmlessNow(ctx, o.clients.AutoScaling, operation, input); err != nil || harmless {
			return time.Now().Add(PermitTTL), err
		}
	}
	if expires, err = permit.Redeem(ctx, operation); err == nil && !time.Now().Before(expires) {
		err = &ExpiredPermitError{Operation: operation}
	}
	return expires, err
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

// onceError ends a call: it is not sent again.
type onceError struct{ error }

func (e onceError) Unwrap() error { return e.error }

// RetryableError tells the SDK not to send the call again.
func (e onceError) RetryableError() bool { return false }

// Postponed reports that nothing is wrong, but that the call did not get through. The caller must observe and decide
// again before it tries again.
func Postponed(err error) bool {
	_, expired := errors.AsType[*ExpiredPermitError](err)
	return expired || LostAnswer(err) || Throttled(err)
}
