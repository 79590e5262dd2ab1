package awscall

import (
	"errors"

	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/condition"
)

// IsOutcomeUnknown reports whether a failed call may still have taken effect: there was no response, or a server error.
func IsOutcomeUnknown(err error) bool {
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

// IsLostResponse reports whether err wraps a [LostResponseError]: the call may have taken effect, and was not retried.
func IsLostResponse(err error) bool {
	_, ok := errors.AsType[*LostResponseError](err)
	return ok
}
