package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// The classes of failure, for errors.Is. Their texts are sentences a user can act on.
var (
	ErrRateLimited = errors.New("the Git host asks us to slow down")
	ErrUnavailable = errors.New("the Git host does not answer as it should")
	ErrRefused     = errors.New("the Git host refuses our credentials, or what they may do is too little")
	ErrNotFound    = errors.New("the Git host does not know it, or does not show it to us")
	ErrMoved       = errors.New("the repository has moved; set --repo to its new URL")
	ErrRejected    = errors.New("the Git host does not accept what we sent")
	ErrTooLarge    = errors.New("the Git host's answer is larger than we read")
	ErrCredential  = errors.New("our credential for the Git host cannot be read")
)

// movedHint ends the errors that a renamed or transferred repository can cause, but that have other causes too.
const movedHint = "if the repository has moved, set --repo to its new URL"

// Error is a failed request to a Git host. It never contains a token.
type Error struct {
	Class  error     // one of the above
	Status int       // of HTTP; zero if there was no answer
	Until  time.Time // when to ask again, if Class is ErrRateLimited
	Detail string    // one line, in the words of the host or the network
}

func (e *Error) Error() string {
	text := e.Class.Error()
	if !e.Until.IsZero() {
		text += " until " + e.Until.UTC().Format(time.RFC3339)
	}
	if e.Status != 0 {
		text += fmt.Sprintf(" (HTTP %d)", e.Status)
	}
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

func (e *Error) Unwrap() error { return e.Class }

// wrapError classifies err and prefixes it with the host and the operation. It returns nil if err is nil.
func (a address) wrapError(ctx context.Context, operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %s: %w", a, operation, classifyError(ctx, err))
}

// classifyError extracts the [Error] that a client library has wrapped. An oversized response is ErrTooLarge, and a canceled
// request is context.Canceled. Anything else, such as a response that cannot be parsed, is ErrUnavailable.
func classifyError(ctx context.Context, err error) error {
	if known, ok := errors.AsType[*Error](err); ok {
		return known
	}
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return &Error{Class: ErrTooLarge}
	}
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return context.Canceled
	}
	return &Error{Class: ErrUnavailable, Detail: printable.Shorten(printable.WithoutURL(err).Error(), maxDetail)}
}

// ignoreNotFound returns value if err is nil, and the zero value with no error for ErrNotFound. It wraps any other error.
func ignoreNotFound[T any](ctx context.Context, a address, value T, operation string, err error) (T, error) {
	if err == nil {
		return value, nil
	}

	var zero T
	if errors.Is(classifyError(ctx, err), ErrNotFound) {
		return zero, nil
	}
	return zero, a.wrapError(ctx, operation, err)
}
