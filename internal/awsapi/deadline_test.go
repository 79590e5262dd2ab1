package awsapi_test

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
)

// A resumedContext is a context as a process sees it just after SIGCONT. Once stopped is set, the deadline has expired, but the
// timer has not fired yet.
type resumedContext struct {
	context.Context
	stopped atomic.Bool
}

func (r *resumedContext) Deadline() (time.Time, bool) { return time.Unix(1, 0), r.stopped.Load() }

// A notifyingConn calls onWrite after each write.
type notifyingConn struct {
	net.Conn
	onWrite func()
}

func (c notifyingConn) Write(p []byte) (int, error) {
	defer c.onWrite()
	return c.Conn.Write(p)
}

func TestAProcessThatIsStoppedMidRequestAbortsTheRequest(t *testing.T) {
	createVPC := func(ctx context.Context, s *fixture) error { return s.createVPC(ctx) }
	withoutBody := func(ctx context.Context, s *fixture) error {
		_, err := s.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String("state"), Key: aws.String("config")})
		return err
	}
	for name, c := range map[string]struct {
		call                     func(context.Context, *fixture) error
		connecting, afterHeaders bool
		wantChanges              int
	}{
		"not stopped":                       {call: createVPC, wantChanges: 1},
		"not stopped, without a body":       {call: withoutBody, wantChanges: 1},
		"while it connects":                 {call: createVPC, connecting: true},
		"while it connects, without a body": {call: withoutBody, connecting: true},
		"between headers and body":          {call: createVPC, afterHeaders: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, ctx := newFixture(t, allowAll), &resumedContext{Context: t.Context()}
			s.AddBucket("state")
			dial := func(dialing context.Context, network, address string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(dialing, network, address)
				ctx.stopped.CompareAndSwap(false, c.connecting)
				return notifyingConn{conn, func() { ctx.stopped.CompareAndSwap(false, c.afterHeaders) }}, err
			}
			var err error
			s.Clients, err = awsapi.Load(t.Context(), awsapi.Options{
				Region: "us-east-1", Guard: allowAll, External: true, MaxAttempts: 1, HTTP: &http.Client{Transport: &http.Transport{DialContext: dial}},
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := c.call(ctx, s); s.MutatingCalls() != c.wantChanges || (err == nil) != (c.wantChanges > 0) {
				t.Errorf("%d changes reached AWS, want %d; error: %v", s.MutatingCalls(), c.wantChanges, err)
			}
		})
	}
}
