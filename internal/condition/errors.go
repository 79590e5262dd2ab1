package condition

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
)

// A WaitError means that an operation, such as creating a resource or replacing a node, cannot continue yet. It is not a failure:
// a later reconcile tries again.
type WaitError struct {
	Reason Condition
	// Idle is set if the operation changed nothing before it had to wait.
	Idle bool
	// Refused is set if AWS rejected the call with a temporary error, so the call changed nothing.
	Refused bool
}

// Wait returns a [*WaitError] with the given reason.
func Wait(reason Condition) error { return &WaitError{Reason: reason} }

// WaitIdle is like [Wait], for an operation that has changed nothing. It returns nil if reason is the zero value.
func WaitIdle(reason Condition) error {
	if !reason.IsSet() {
		return nil
	}
	return &WaitError{Reason: reason, Idle: true}
}

// IsWait reports whether err is or wraps a [*WaitError].
func IsWait(err error) bool {
	_, ok := errors.AsType[*WaitError](err)
	return ok
}

func (e *WaitError) Error() string { return "waiting: " + e.Reason.String() }

// A FailureError means that a reconcile or one of its operations failed, and that waiting alone does not help.
type FailureError struct{ Reason Condition }

// Fail returns a [*FailureError] with the given reason.
func Fail(reason Condition) error { return &FailureError{Reason: reason} }

func (e *FailureError) Error() string { return e.Reason.String() }

// Recover turns a panic into a [*FailureError] with the file and line of the panic, and stores it in *err. Each goroutine of a
// reconcile defers it, so that a bug that affects one cluster does not stop the service for all clusters.
func Recover(err *error) {
	bug := recover()
	if bug == nil {
		return
	}

	// Skip the frames of the runtime's panic handling, to name the line that panicked.
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	frame, more := frames.Next()
	for more && strings.HasPrefix(frame.Function, "runtime.") {
		frame, more = frames.Next()
	}

	detail := fmt.Sprintf("%v, at %s:%d", bug, frame.File, frame.Line)
	*err = Fail(Of(ReconcileCrashed, "what", "the reconcile stopped", "detail", detail))
}

// WaitReason returns the reason of a [*WaitError], and the zero condition for any other error.
func WaitReason(err error) Condition {
	if wait, waits := errors.AsType[*WaitError](err); waits {
		return wait.Reason
	}
	return Condition{}
}
