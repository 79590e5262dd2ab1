package netutil

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
)

// SendWithIdleTimeout sends a request, and fails with [os.ErrDeadlineExceeded] if the server is silent for timeout in any phase,
// including a read of the response's body. Unlike [http.Client.Timeout], it does not limit a transfer that makes progress.
func SendWithIdleTimeout(
	send func(*http.Request) (*http.Response, error),
	request *http.Request,
	timeout time.Duration,
) (*http.Response, error) {
	watchdog.Heartbeat(request.Context())

	ctx, cancel := context.WithCancel(request.Context())
	idle := &idleTimer{timeout: timeout, cancel: cancel}
	idle.waiting.Store(true)
	idle.timer = time.AfterFunc(timeout, idle.expire)

	request = request.WithContext(ctx)
	if request.Body != nil && request.Body != http.NoBody {
		request.Body = requestBody{ReadCloser: request.Body, idle: idle}
	}

	response, err := send(request)
	idle.stop()
	if err != nil {
		cancel()
		return nil, idle.explain(err)
	}

	response.Body = responseBody{body: response.Body, idle: idle}
	return response, nil
}

// An idleTimer cancels a request whose caller has waited too long for the server.
type idleTimer struct {
	timeout time.Duration
	cancel  context.CancelFunc
	timer   *time.Timer
	// waiting is false between two reads of the response, when any delay is the caller's.
	waiting atomic.Bool
	expired atomic.Bool
}

func (t *idleTimer) start() {
	t.timer.Reset(t.timeout)
	t.waiting.Store(true)
}

func (t *idleTimer) stop() {
	t.waiting.Store(false)
	t.timer.Stop()
}

func (t *idleTimer) expire() {
	if t.waiting.Load() {
		t.expired.Store(true)
		t.cancel()
	}
}

// explain replaces the error of a request that the timer has canceled, which callers would take for a shutdown.
func (t *idleTimer) explain(err error) error {
	if err == nil || !t.expired.Load() {
		return err
	}
	return fmt.Errorf("the server was silent for %s: %w", t.timeout, os.ErrDeadlineExceeded)
}

// requestBody restarts the timer whenever the server accepts more of an upload.
type requestBody struct {
	io.ReadCloser
	idle *idleTimer
}

func (b requestBody) Read(p []byte) (int, error) {
	b.idle.timer.Reset(b.idle.timeout)
	return b.ReadCloser.Read(p)
}

// responseBody runs the timer during each read.
type responseBody struct {
	body io.ReadCloser
	idle *idleTimer
}

func (b responseBody) Read(p []byte) (int, error) {
	b.idle.start()
	defer b.idle.stop()

	n, err := b.body.Read(p)
	return n, b.idle.explain(err)
}

func (b responseBody) Close() error {
	defer b.idle.cancel()
	return b.body.Close()
}
