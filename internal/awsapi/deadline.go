package awsapi

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// isPastDeadline reports whether the deadline of ctx has been reached. It reads both the monotonic and the wall clock instead
// of ctx.Err: a suspended process resumes before its timers fire, and the monotonic clock stops while the host sleeps.
func isPastDeadline(ctx context.Context) bool {
	until, bounded := ctx.Deadline()
	now := time.Now()
	return bounded && (!now.Before(until) || !now.Round(0).Before(until))
}

// enforceDeadline adds middleware that checks a request's deadline again just before its bytes are written to the socket.
// Signing, connecting and queuing in net/http happen after the call has been authorized, and the process can be suspended during
// any of them. AWS has no fencing token, so the gap between this check and the system call cannot be closed.
func enforceDeadline(stack *middleware.Stack) error {
	check := func(
		ctx context.Context,
		in middleware.DeserializeInput,
		next middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		if request, isHTTP := in.Request.(*smithyhttp.Request); isHTTP && request.GetStream() != nil {
			guarded, err := request.SetStream(deadlineBody{
				body:           request.GetStream(),
				isPastDeadline: func() bool { return isPastDeadline(ctx) },
			})
			if err != nil {
				return middleware.DeserializeOutput{}, middleware.Metadata{}, fmt.Errorf("replace the request body: %w", err)
			}
			in.Request = guarded
		}

		// A request without a body is last checked when its headers are written, which are then still buffered.
		var conn atomic.Pointer[net.Conn]
		trace := &httptrace.ClientTrace{
			GotConn: func(got httptrace.GotConnInfo) { conn.Store(&got.Conn) },
			WroteHeaders: func() {
				if c := conn.Load(); c != nil && isPastDeadline(ctx) {
					_ = (*c).Close()
				}
			},
		}
		return next.HandleDeserialize(httptrace.WithClientTrace(ctx, trace), in)
	}

	return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("quorate/punctual", check), middleware.After)
}

// deadlineBody is a request body whose reads fail once the request's deadline is reached.
//
// It must not implement [io.WriterTo]. smithy-go (1.28.8) closes the body as soon as the response begins. A WriterTo then fails
// with EOF, and net/http closes the connection while the response is still being read. On loopback that loses a few percent of
// the responses.
type deadlineBody struct {
	body           io.Reader
	isPastDeadline func() bool
}

func (b deadlineBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if b.isPastDeadline() {
		return 0, context.DeadlineExceeded
	}
	return n, err
}
