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
	ErrRateLimited = errors.New("the Git host's rate limit is reached")
	ErrUnavailable = errors.New("the Git host is unavailable")
	ErrRefused     = errors.New("the Git host refuses the credentials, or they lack a permission")
	ErrNotFound    = errors.New("it does not exist on the Git host, or the credentials may not see it")
	ErrMoved       = errors.New("the repository has moved; set --repo to its new URL")
	ErrRejected    = errors.New("the Git host rejects the request as invalid")
	ErrTooLarge    = errors.New("the Git host's response is too large")
	ErrCredential  = errors.New("the credentials for the Git host cannot be read")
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

	detail := printable.WithoutURL(err).Error()
	return &Error{Class: ErrUnavailable, Detail: printable.Shorten(detail, maxDetail)}
}

// isNotFound reports whether the host has answered that something does not exist.
func isNotFound(ctx context.Context, err error) bool {
	return err != nil && errors.Is(classifyError(ctx, err), ErrNotFound)
}
