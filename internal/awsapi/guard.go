package awsapi

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go/middleware"

	"github.com/quorate/quorate/internal/awscall"
)

// errReadOnly is returned for every mutating call of a client that was created without [Options.Guard].
var errReadOnly = errors.New("these AWS clients are read-only")

// guardAndCountCalls adds two middlewares. Once per mutating call, the first checks the lease (this process's lock on the
// cluster) and the permit (the short-lived authorization that a call needs if it can remove capacity). The second runs inside the
// SDK's retry loop and sends each attempt through [Options.sendAttempt].
func (o Options) guardAndCountCalls(stack *middleware.Stack) error {
	var operation, resource string // each call has a stack of its own
	guard := middleware.InitializeMiddlewareFunc("quorate/guard", func(
		ctx context.Context,
		in middleware.InitializeInput,
		next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		operation = awsmiddleware.GetOperationName(ctx)
		if isDryRun(in.Parameters) {
			operation = awscall.DryRunPrefix + operation
		} else if awscall.IsMutating(operation) {
			resource = describeResource(in.Parameters)
			announceWrite(ctx, resource) // it may take a while, so the lease and the permit are checked afterwards

			permitted, cancel, err := o.checkLeaseAndPermit(ctx, operation, in.Parameters)
			if err != nil {
				return middleware.InitializeOutput{}, middleware.Metadata{}, err
			}
			defer cancel()
			ctx = permitted
		}
		return next.HandleInitialize(ctx, in)
	})

	attempt := middleware.FinalizeMiddlewareFunc("quorate/attempt", func(
		ctx context.Context,
		in middleware.FinalizeInput,
		next middleware.FinalizeHandler,
	) (middleware.FinalizeOutput, middleware.Metadata, error) {
		return o.sendAttempt(ctx, operation, resource, in, next)
	})

	return errors.Join(
		stack.Initialize.Add(guard, middleware.After),
		stack.Finalize.Insert(attempt, "Retry", middleware.After),
	)
}

// sendAttempt sends one attempt of a call. It waits for the rate limiters, enforces the deadlines of the permit and the lease,
// and records the request. If a retry would be unsafe, it returns an error that the SDK does not retry.
func (o Options) sendAttempt(
	ctx context.Context,
	operation, resource string,
	in middleware.FinalizeInput,
	next middleware.FinalizeHandler,
) (out middleware.FinalizeOutput, metadata middleware.Metadata, err error) {
	result := RequestOutcome{Service: awsmiddleware.GetServiceID(ctx), Operation: awsmiddleware.GetOperationName(ctx)}
	needsPermit := Classify(operation) != Harmless
	if needsPermit && isPastDeadline(ctx) {
		return out, metadata, &awscall.ExpiredPermitError{Operation: operation}
	}

	rateTicket, err := o.waitForRateLimits(ctx, result.Service, result.Operation, needsPermit)
	if err != nil {
		return out, metadata, noRetryError{err}
	}

	// The lease may have been lost during the wait. The guard also records the time of the call.
	if awscall.IsMutating(operation) && rateTicket.hasWaited() {
		if err := o.checkGuard(ctx, operation); err != nil {
			return out, metadata, noRetryError{err}
		}
	}

	ctx, cancel, err := o.withLeaseDeadline(ctx, operation)
	if err != nil {
		return out, metadata, err
	}
	defer cancel()

	o.Calls.add(operation)
	out, metadata, err = next.HandleFinalize(ctx, in)
	updateClockSkew(metadata)

	if awscall.IsMutating(operation) {
		result.Write = &Write{
			Resource:  resource,
			RequestID: requestID(metadata, err),
			Err:       err,
		}
		recordWrite(ctx, operation, *result.Write)
	}
	result.Throttled = awscall.IsThrottled(err)
	result.Limits = rateTicket.finish(result.Throttled)
	if o.OnResponse != nil {
		o.OnResponse(result)
	}

	if err != nil {
		return out, metadata, preventUnsafeRetry(ctx, operation, err)
	}
	return out, metadata, nil
}

// checkLeaseAndPermit checks the lease and the permit of a mutating call. The returned context expires with the permit.
func (o Options) checkLeaseAndPermit(ctx context.Context, operation string, parameters any) (context.Context, context.CancelFunc, error) {
	if err := o.checkGuard(ctx, operation); err != nil {
		return nil, nil, err
	}

	expires, err := o.authorize(ctx, operation, parameters)
	if err != nil {
		return nil, nil, err
	}
	if expires.IsZero() {
		return ctx, func() {}, nil
	}

	ctx, cancel := context.WithDeadline(ctx, expires)
	return ctx, cancel, nil
}

// errLeaseExpired is the cause of cancellation for a mutating request that outlasts the lease.
var errLeaseExpired = errors.New("the cluster's lease expired during the request")

// withLeaseDeadline returns a context that ends when the lease does ([Options.LeaseDeadline]), or an error if the lease has expired
// already. Reads get no deadline.
func (o Options) withLeaseDeadline(ctx context.Context, operation string) (context.Context, context.CancelFunc, error) {
	if o.LeaseDeadline == nil || !awscall.IsMutating(operation) {
		return ctx, func() {}, nil
	}

	until := o.LeaseDeadline()
	if !time.Now().Before(until) {
		return nil, nil, noRetryError{errors.New(operation + " was not sent: the lease could not be renewed in time")}
	}
	ctx, cancel := context.WithDeadlineCause(ctx, until, errLeaseExpired)
	return ctx, cancel, nil
}

// checkGuard returns an error if this process no longer holds the cluster's lease, according to o.Guard, or if there is no guard,
// which makes the clients read-only.
func (o Options) checkGuard(ctx context.Context, operation string) error {
	if o.Guard == nil {
		return errReadOnly
	}
	return o.Guard(ctx, operation)
}

// isDryRun reports whether an EC2 input has DryRun set. EC2 then only checks permissions and changes nothing. It uses
// reflection because the inputs have no common type.
func isDryRun(input any) bool {
	v := reflect.ValueOf(input)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return false
	}

	field := v.Elem().FieldByName("DryRun")
	if !field.IsValid() {
		return false
	}
	dry, ok := reflect.TypeAssert[*bool](field)
	return ok && dry != nil && *dry
}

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
