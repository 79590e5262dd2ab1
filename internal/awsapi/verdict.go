package awsapi

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/condition"
)

// VerdictHolds is how long after a decision a call may take something away. What was true of the others when
// they were checked need not be true any more later.
const VerdictHolds = 5 * time.Second

// taking are the operations that can take away something in use. They are sent once: the SDK would try
// again after a minute, when the verdict may be out of date. A test of
// internal/archtest finds the calls that have not been classified.
var taking = codes(
	// instances, and room for them
	"TerminateInstances", "TerminateInstanceInAutoScalingGroup", "StopInstances", "RebootInstances", "DetachInstances", "EnterStandby",
	"SetInstanceHealth", "SetDesiredCapacity", "UpdateAutoScalingGroup", "DeleteAutoScalingGroup", "DeleteWarmPool",
	// what holds an instance back that is to end
	"CompleteLifecycleAction", "DeleteLifecycleHook",
	// what etcd wrote
	"DetachVolume", "DeleteVolume",
	// the way from clients to instances
	"DeregisterTargets", "DeregisterInstancesFromLoadBalancer", "DetachLoadBalancerTargetGroups", "DetachLoadBalancers",
	"SetSubnets", "DeleteTargetGroup", "DeleteListener", "DeleteLoadBalancerListeners", "DeleteLoadBalancer",
)

// Takes reports whether an operation may take instances away, what etcd wrote, or the way to either. Such a call is
// sent once, and within [VerdictHolds] of the decision; to try again is to decide again.
func Takes(operation string) bool { return taking[operation] }

type decidedKey struct{}

// Decided is a context for what was decided at that moment. A call that takes something away is not sent later than
// [VerdictHolds] after it. Without such a context, the time runs from the call.
func Decided(ctx context.Context, at time.Time) context.Context {
	return context.WithValue(ctx, decidedKey{}, at)
}

// whileItHolds ends a call that takes something away when its decision is too old.
func whileItHolds(ctx context.Context, operation string) (context.Context, context.CancelFunc) {
	if !Takes(operation) {
		return ctx, func() {}
	}
	at, said := ctx.Value(decidedKey{}).(time.Time)
	if !said {
		at = time.Now()
	}
	return context.WithDeadline(ctx, at.Add(VerdictHolds))
}

// late refuses a call that takes something away after its deadline.
func late(ctx context.Context, operation string) error {
	if Takes(operation) && overdue(ctx) {
		return &LateError{operation}
	}
	return nil
}

// LateError says that a call was not sent, because what allowed it was decided too long ago.
type LateError struct{ Operation string }

func (e *LateError) Error() string { return e.reason().String() }

func (e *LateError) reason() condition.Condition {
	return condition.Of(condition.VerdictExpired, "operation", e.Operation)
}

// RetryableError tells the SDK not to try again.
func (e *LateError) RetryableError() bool { return false }

// onceError ends a call: it is not sent again.
type onceError struct{ error }

func (e onceError) Unwrap() error { return e.error }

// RetryableError tells the SDK not to send the call again.
func (e onceError) RetryableError() bool { return false }

// Postponed reports that nothing is wrong, but that the call did not get through. The caller must observe and decide
// again before it tries again.
func Postponed(err error) bool {
	_, isLate := errors.AsType[*LateError](err)
	return isLate || LostAnswer(err) || Throttled(err)
}
