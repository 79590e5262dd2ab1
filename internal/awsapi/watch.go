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

// Mutating reports whether an operation can change anything: whatever does not say
// in its name that it only reads.
func Mutating(operation string) bool {
	return !beginsWith(operation, "Describe", "Get", "Head", "List", "Lookup", "AssumeRole", "Simulate", dryRunPrefix)
}

func beginsWith(operation string, verbs ...string) bool {
	return slices.ContainsFunc(verbs, func(verb string) bool { return strings.HasPrefix(operation, verb) })
}

// dryRunPrefix stands before the operations of dry runs where calls are counted.
const dryRunPrefix = "DryRun "

// isDryRun reports whether EC2 is only asked what it would say: it checks the
// permission and changes nothing. The inputs have no common type, but all have the
// field of that name.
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

// tokened are the creating calls that take a client token: sent twice, they make one
// resource.
var tokened = map[string]bool{
	"CreateNatGateway": true, "CreateVolume": true, "CreateRouteTable": true,
	"CreateLaunchTemplate": true, "CreateLaunchTemplateVersion": true,
}

// onceOnly reports whether sending the call again could make a second resource, or disrupt a second time.
func onceOnly(operation string) bool {
	return Classify(operation) != Harmless || makes(operation) && !tokened[operation]
}

// makes reports whether the call makes something, whose id is in the answer.
func makes(operation string) bool {
	return beginsWith(operation, "Create", "Allocate", "Import", "Run")
}

// errReadOnly is what a client without a guard says to every mutating call.
var errReadOnly = errors.New("these AWS clients are read-only")

// watch puts the guard and the permit check in front of each mutating call and, inside the retry loop,
// the counter and the rule for lost answers.
func (o Options) watch(stack *middleware.Stack) error {
	var operation string // each call has a stack of its own
	guard := middleware.InitializeMiddlewareFunc("quorate/guard", func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
		if operation = awsmiddleware.GetOperationName(ctx); isDryRun(in.Parameters) {
			operation = dryRunPrefix + operation
		} else if Mutating(operation) {
			permitted, cancel, err := o.permit(ctx, operation, in.Parameters)
			if err != nil {
				return middleware.InitializeOutput{}, middleware.Metadata{}, err
			}
			defer cancel()
			ctx = permitted
		}
		return next.HandleInitialize(ctx, in)
	})
	attempt := middleware.FinalizeMiddlewareFunc("quorate/attempt", func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		return o.send(ctx, operation, in, next)
	})
	return errors.Join(
		stack.Initialize.Add(guard, middleware.After),
		stack.Finalize.Insert(attempt, "Retry", middleware.After),
	)
}

// send makes one attempt of a call.
func (o Options) send(ctx context.Context, operation string, in middleware.FinalizeInput, next middleware.FinalizeHandler) (out middleware.FinalizeOutput, metadata middleware.Metadata, err error) {
	answer := Answer{Service: awsmiddleware.GetServiceID(ctx), Operation: awsmiddleware.GetOperationName(ctx)}
	needsPermit := Classify(operation) != Harmless
	if needsPermit && overdue(ctx) {
		return out, metadata, &ExpiredPermitError{operation}
	}
	turn, err := o.awaitTurn(ctx, answer.Service, answer.Operation, needsPermit)
	if err == nil && Mutating(operation) && slices.ContainsFunc(turn.limits, func(l RateLimit) bool { return l.Waited > 0 }) {
		err = o.allow(ctx, operation) // the lease may be lost by now, and it notes the time of the call
	}
	if err != nil {
		return out, metadata, onceError{err}
	}
	ctx, cancel, err := o.inTime(ctx, operation)
	if err != nil {
		return out, metadata, err
	}
	defer cancel()
	o.Calls.add(operation)
	out, metadata, err = next.HandleFinalize(ctx, in)
	hear(metadata)
	collect(ctx, operation, metadata, err)
	answer.Throttled = err != nil && Throttled(err)
	if answer.Limits = turn.finish(answer.Throttled); o.OnAnswer != nil {
		o.OnAnswer(answer)
	}
	switch {
	case err != nil && (onceOnly(operation) && unanswered(err) || errors.Is(context.Cause(ctx), errLate)):
		err = &LostAnswerError{Operation: operation, Err: err}
	case err != nil && needsPermit:
		err = onceError{err}
	}
	return out, metadata, err
}

// permit checks the lease and the permit of a mutating call. The context that it returns ends with the permit.
func (o Options) permit(ctx context.Context, operation string, parameters any) (context.Context, context.CancelFunc, error) {
	if err := o.allow(ctx, operation); err != nil {
		return ctx, nil, err
	}
	expires, err := o.authorize(ctx, operation, parameters)
	if err != nil || expires.IsZero() {
		return ctx, func() {}, err
	}
	ctx, cancel := context.WithDeadline(ctx, expires)
	return ctx, cancel, nil
}

// errLate is why a mutating call ends with the right to make it.
var errLate = errors.New("the lease under which it was sent ends")

// inTime gives a mutating request no more time than there is a right to make it.
func (o Options) inTime(ctx context.Context, operation string) (context.Context, context.CancelFunc, error) {
	if o.Until == nil || !Mutating(operation) {
		return ctx, func() {}, nil
	}
	until := o.Until()
	if !time.Now().Before(until) {
		return nil, nil, onceError{errors.New(operation + " was not sent: the lease could not be renewed in time")}
	}
	ctx, cancel := context.WithDeadlineCause(ctx, until, errLate)
	return ctx, cancel, nil
}

// An Answer is how one request ended, a retry being a request of its own.
type Answer struct {
	// Service is the SDK's name of it: "EC2", "Auto Scaling", "Elastic Load Balancing v2".
	Service   string
	Operation string // also of a dry run
	// Throttled says that AWS refused the request because there were too many.
	Throttled bool
	// Limits are the rate limiters that it went through.
	Limits []RateLimit
}

func (o Options) allow(ctx context.Context, operation string) error {
	if o.Guard == nil {
		return errReadOnly
	}
	return o.Guard(ctx, operation)
}

// unanswered reports whether AWS may have carried the call out although no proper
// answer arrived: no answer at all, or a server fault.
func unanswered(err error) bool {
	if Throttled(err) {
		return false
	}
	api, ok := errors.AsType[smithy.APIError](err)
	return !ok || api.ErrorFault() == smithy.FaultServer || serverCodes[api.ErrorCode()]
}

// LostAnswerError says that a call may have worked or not. It is not sent
// again: the next reconcile checks whether the resource is there.
type LostAnswerError struct {
	Operation string
	Err       error
}

func (e *LostAnswerError) Error() string { return e.reason(e.Err.Error()).String() }

func (e *LostAnswerError) reason(why string) condition.Condition {
	return condition.Of(condition.AnswerLost, "operation", e.Operation, "why", why)
}

func (e *LostAnswerError) Unwrap() error { return e.Err }

// RetryableError tells the SDK not to send the call again.
func (e *LostAnswerError) RetryableError() bool { return false }

// Calls counts the requests sent, retries included, by operation. It may be used
// from many goroutines at once.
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

// ByOperation is a copy of the counts.
func (c *Calls) ByOperation() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.count)
}

// Total is the number of all requests.
func (c *Calls) Total() int {
	total := 0
	for n := range maps.Values(c.ByOperation()) {
		total += n
	}
	return total
}
