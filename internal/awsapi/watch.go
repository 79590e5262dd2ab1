package awsapi

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"

	"github.com/quorate/quorate/condition"
)

// IsMutating reports whether an operation can change anything. Every operation counts as mutating unless its name starts with a
// known read-only verb.
func IsMutating(operation string) bool {
	return !hasAnyPrefix(operation, "Describe", "Get", "Head", "List", "Lookup", "AssumeRole", "Simulate", dryRunPrefix)
}

func hasAnyPrefix(operation string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(operation, prefix) })
}

// dryRunPrefix is prepended to the operation name of a dry run, so that it is counted separately and is not mutating.
const dryRunPrefix = "DryRun "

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
	return Classify(operation) != Harmless || (createsResource(operation) && !takesClientToken[operation])
}

// createsResource reports whether the operation creates a resource, whose ID is in the response.
func createsResource(operation string) bool {
	return hasAnyPrefix(operation, "Create", "Allocate", "Import", "Run")
}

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
			operation = dryRunPrefix + operation
		} else if IsMutating(operation) {
			permitted, cancel, err := o.checkLeaseAndPermit(ctx, operation, in.Parameters)
			if err != nil {
				return middleware.InitializeOutput{}, middleware.Metadata{}, err
			}
			defer cancel()
			ctx = permitted
			resource = describeResource(in.Parameters)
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
		return out, metadata, &ExpiredPermitError{Operation: operation}
	}

	rateTicket, err := o.waitForRateLimits(ctx, result.Service, result.Operation, needsPermit)
	if err != nil {
		return out, metadata, noRetryError{err}
	}

	// The lease may have been lost during the wait. The guard also records the time of the call.
	if IsMutating(operation) && rateTicket.hasWaited() {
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
	recordRequest(ctx, operation, metadata, err)

	if IsMutating(operation) {
		result.Write = &Write{
			Resource:  resource,
			RequestID: requestID(metadata, err),
			Err:       err,
		}
	}
	result.Throttled = IsThrottled(err)
	result.Limits = rateTicket.finish(result.Throttled)
	if o.OnResponse != nil {
		o.OnResponse(result)
	}

	if err == nil {
		return out, metadata, nil
	}

	mayHaveHappened := isUnsafeToRetry(operation) && isOutcomeUnknown(err)
	outlastedLease := errors.Is(context.Cause(ctx), errLeaseExpired)
	switch {
	case mayHaveHappened, outlastedLease:
		err = &LostResponseError{Operation: operation, Err: err}
	case needsPermit:
		err = noRetryError{err}
	}
	return out, metadata, err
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
	if o.LeaseDeadline == nil || !IsMutating(operation) {
		return ctx, func() {}, nil
	}

	until := o.LeaseDeadline()
	if !time.Now().Before(until) {
		return nil, nil, noRetryError{errors.New(operation + " was not sent: the lease could not be renewed in time")}
	}
	ctx, cancel := context.WithDeadlineCause(ctx, until, errLeaseExpired)
	return ctx, cancel, nil
}

// A RequestOutcome describes the outcome of one request. Each retry is a separate request.
type RequestOutcome struct {
	// Service is the SDK's service ID, such as "EC2", "Auto Scaling" or "Elastic Load Balancing v2".
	Service   string
	Operation string // without a prefix for dry runs
	// Throttled is set if AWS rejected the request because of its rate limits.
	Throttled bool
	// Limits has an entry for each rate limiter that applied to the request.
	Limits []RateLimit
	// Write is nil for a read or a dry run.
	Write *Write
}

// A Write identifies a mutating request, so that it can be found in CloudTrail.
type Write struct {
	// Resource has the IDs and names in the request, as in "VpcId=vpc-1".
	Resource string
	// RequestID is empty if no response arrived.
	RequestID string
	Err       error
}

// checkGuard returns an error if this process no longer holds the cluster's lease, according to o.Guard, or if there is no guard,
// which makes the clients read-only.
func (o Options) checkGuard(ctx context.Context, operation string) error {
	if o.Guard == nil {
		return errReadOnly
	}
	return o.Guard(ctx, operation)
}

// isOutcomeUnknown reports whether a failed call may still have taken effect: there was no response, or a server error.
func isOutcomeUnknown(err error) bool {
	if IsThrottled(err) {
		return false
	}
	api, ok := errors.AsType[smithy.APIError](err)
	return !ok || api.ErrorFault() == smithy.FaultServer || serverCodes[api.ErrorCode()]
}

// LostResponseError reports a call that may or may not have taken effect. The call is not retried. The next reconcile observes
// whether the resource exists.
type LostResponseError struct {
	Operation string
	Err       error
}

func (e *LostResponseError) Error() string {
	return lostResponseReason(e.Operation, e.Err.Error()).String()
}

func lostResponseReason(operation, why string) condition.Condition {
	return condition.Of(condition.AnswerLost, "operation", operation, "why", why)
}

func (e *LostResponseError) Unwrap() error { return e.Err }

// RetryableError tells the SDK not to send the call again.
func (e *LostResponseError) RetryableError() bool { return false }

// Calls counts the requests sent, retries included, by operation. It is safe for concurrent use.
type Calls struct {
	mu    sync.Mutex
	count map[string]int
}

func (c *Calls) add(operation string) {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count == nil {
		c.count = map[string]int{}
	}
	c.count[operation]++
}

// ByOperation returns a copy of the counts.
func (c *Calls) ByOperation() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.count)
}

// Total returns the number of requests for all operations.
func (c *Calls) Total() int {
	total := 0
	for n := range maps.Values(c.ByOperation()) {
		total += n
	}
	return total
}
