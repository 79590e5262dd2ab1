package awsapi

import (
	"context"
	"time"

	"github.com/quorate/quorate/internal/awscall"
)

// authorize returns an error if a mutating call lacks a valid permit. Otherwise it returns the call's deadline, which is zero for
// operations that can never disrupt. Any other call is sent only once and only before the deadline, because the SDK could retry a
// minute later, when the cluster may have changed.
func (o Options) authorize(ctx context.Context, operation string, input any) (expires time.Time, err error) {
	class := Classify(operation)
	if class == Harmless {
		return time.Time{}, nil
	}

	permit, found := awscall.PermitFrom(ctx)
	if !found && o.External {
		return time.Now().Add(awscall.PermitTTL), nil
	}

	if class == Conditional {
		isHarmless, err := isHarmlessNow(ctx, o.clients.AutoScaling, operation, input)
		if err != nil {
			return time.Time{}, err
		}
		if isHarmless {
			return time.Now().Add(awscall.PermitTTL), nil
		}
	}

	expires, err = permit.Redeem(ctx, operation)
	if err != nil {
		return time.Time{}, err
	}
	if !time.Now().Before(expires) {
		return time.Time{}, &awscall.ExpiredPermitError{Operation: operation}
	}
	return expires, nil
}

// noRetryError wraps an error so that the SDK does not retry the call.
type noRetryError struct{ error }

func (e noRetryError) Unwrap() error { return e.error }

// RetryableError tells the SDK not to send the call again.
func (e noRetryError) RetryableError() bool { return false }
