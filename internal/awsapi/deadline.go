package awsapi

import (
	"context"
	"io"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// overdue reports whether the deadline of ctx is over. It reads the clocks itself: a process that was stopped goes on
// before its timers fire, and the monotonic clock stands still while the computer sleeps.
func overdue(ctx context.Context) bool {
	until, bounded := ctx.Deadline()
	now := time.Now()
	return bounded && (!now.Before(until) || !now.Round(0).Before(until))
}

// punctual checks a request's deadline again just before its bytes go to the socket. Signing, connecting and the queues
// of net/http come after the checks of lease and verdict, and a process can be stopped in any of them. AWS has no
// fencing token, so nothing can close the gap between this check and the system call.
func punctual(stack *middleware.Stack) error {
	check := func(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (out middleware.DeserializeOutput, metadata middleware.Metadata, err error) {
		if request, isHTTP := in.Request.(*smithyhttp.Request); isHTTP && request.GetStream() != nil {
			if in.Request, err = request.SetStream(punctualBody{request.GetStream(), func() bool { return overdue(ctx) }}); err != nil {
				return out, metadata, err
			}
		}
		var conn atomic.Pointer[net.Conn]
		return next.HandleDeserialize(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			GotConn: func(got httptrace.GotConnInfo) { conn.Store(&got.Conn) },
			WroteHeaders: func() { // into a buffer; they are all of a request that has no body
				if c := conn.Load(); c != nil && overdue(ctx) {
					_ = (*c).Close()
				}
			},
		}), in)
	}
	return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("quorate/punctual", check), middleware.After)
}

// punctualBody is the body of a request, which breaks off when the request is overdue.
//
// It must not be an [io.WriterTo]. smithy-go (1.28.8) closes the body as soon as the answer begins; a WriterTo then ends
// in EOF, and net/http closes the connection under the answer. On loopback that loses a few answers in a hundred.
type punctualBody struct {
	body    io.Reader
	overdue func() bool
}

func (b punctualBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if b.overdue() {
		return 0, context.DeadlineExceeded
	}
	return n, err
}
