package awsapi

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"

	"github.com/quorate/quorate/internal/awscall"
)

// The defaults of [Options.MaxAttempts] and [Options.MaxBackoff].
const (
	defaultMaxAttempts = 6
	defaultMaxBackoff  = 20 * time.Second
)

func (o Options) newRetryer() aws.Retryer {
	return retry.NewStandard(func(s *retry.StandardOptions) {
		s.MaxAttempts = cmp.Or(o.MaxAttempts, defaultMaxAttempts)
		s.MaxBackoff = cmp.Or(o.MaxBackoff, defaultMaxBackoff)
		if o.MaxBackoff == NoBackoff {
			s.Backoff = retry.BackoffDelayerFunc(func(int, error) (time.Duration, error) { return 0, nil })
		}
		s.RateLimiter = ratelimit.None // clients are shared, and one cluster's errors must not use up the retries of the others
	})
}

// preventUnsafeRetry wraps the error of an attempt so that the SDK does not retry it, unless a retry is safe. ctx is the attempt's.
func preventUnsafeRetry(ctx context.Context, operation string, err error) error {
	mayHaveHappened := isUnsafeToRetry(operation) && awscall.IsOutcomeUnknown(err)
	outlastedLease := errors.Is(context.Cause(ctx), errLeaseExpired)
	if mayHaveHappened || outlastedLease {
		return &awscall.LostResponseError{Operation: operation, Err: err}
	}

	if Classify(operation) != Harmless {
		return noRetryError{err}
	}
	return err
}

// takesClientToken lists the create calls that take an idempotency token. Sent twice, they still create one resource.
var takesClientToken = map[string]bool{
	"CreateNatGateway":            true,
	"CreateVolume":                true,
	"CreateRouteTable":            true,
	"CreateLaunchTemplate":        true,
	"CreateLaunchTemplateVersion": true,
}

// isUnsafeToRetry reports whether sending the call again could create a second resource, or remove capacity a second time.
func isUnsafeToRetry(operation string) bool {
	return Classify(operation) != Harmless || (awscall.CreatesResource(operation) && !takesClientToken[operation])
}
