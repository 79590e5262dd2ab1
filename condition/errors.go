package condition

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
)

// A WaitError says that time ends a condition: a later reconcile gets further.
type WaitError struct {
	Reason Condition
	// Idle is set if nothing was changed before the wait.
	Idle bool
	// Refused is set if AWS said "not yet" to the call, which thus changed nothing.
	Refused bool
}

// Wait is the error of a step that has to wait for the reason.
func Wait(reason Condition) error { return &WaitError{Reason: reason} }

// WaitIdle is [Wait] for a step that has changed nothing. It returns nil for the zero condition.
func WaitIdle(reason Condition) error {
	if reason.Code == "" {
		return nil
	}
	return &WaitError{Reason: reason, Idle: true}
}

// IsWait reports whether the error is a [*WaitError].
func IsWait(err error) bool {
	_, is := errors.AsType[*WaitError](err)
	return is
}

func (e *WaitError) Error() string { return "waiting: " + e.Reason.String() }

// A FailureError says that time alone does not end a condition.
type FailureError struct{ Reason Condition }

// Fail is the error of a reconcile or a step that fails for the reason.
func Fail(reason Condition) error { return &FailureError{reason} }

func (e *FailureError) Error() string { return e.Reason.String() }

// Recover turns a panic into a failure that names the place. Goroutines of a reconcile defer it: a bug
// that one cluster meets must not end the service for all.
func Recover(err *error) {
	bug := recover()
	if bug == nil {
		return
	}
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	at, more := frames.Next()
	for more && strings.HasPrefix(at.Function, "runtime.") {
		at, more = frames.Next()
	}
	*err = Fail(Of(ReconcileCrashed, "bug", fmt.Sprintf("%v, at %s:%d", bug, at.File, at.Line)))
}
