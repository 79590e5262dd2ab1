package netutil

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// newPipeTransport returns a transport whose connections serve handles in memory.
func newPipeTransport(t *testing.T, serve func(net.Conn)) *http.Transport {
	transport := NewTransport()
	transport.Proxy = nil
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		t.Cleanup(func() { server.Close() })
		go serve(server)
		return client, nil
	}
	return transport
}

// post uploads four chunks, pauses, and reads the response.
func post(ctx context.Context, transport *http.Transport, pause time.Duration) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://example.com", strings.NewReader(strings.Repeat("x", 4*chunk)))
	if err != nil {
		return err
	}
	response, err := SendWithIdleTimeout(transport.RoundTrip, request, time.Minute)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	time.Sleep(pause)
	_, err = io.ReadAll(response.Body)
	return err
}

const chunk = 64 << 10

func TestIdleTimeoutEndsOnlySilentRequests(t *testing.T) {
	const header = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n"
	for name, c := range map[string]struct {
		reads  int // chunks
		writes []string
		pause  time.Duration // of the caller
		want   error
	}{
		"silent during the upload": {reads: 1, want: os.ErrDeadlineExceeded},
		"silent before the header": {reads: 4, want: os.ErrDeadlineExceeded},
		"silent during the body":   {reads: 4, writes: []string{header, "a"}, want: os.ErrDeadlineExceeded},
		"slow server":              {reads: 4, writes: []string{header, "a", "b", "c"}},
		"slow caller":              {reads: 4, writes: []string{header, "abc"}, pause: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				transport := newPipeTransport(t, func(conn net.Conn) {
					request, err := http.ReadRequest(bufio.NewReader(conn))
					if err != nil {
						return
					}
					for range c.reads {
						time.Sleep(25 * time.Second)
						_, _ = io.CopyN(io.Discard, request.Body, chunk)
					}
					for _, text := range c.writes {
						time.Sleep(25 * time.Second)
						_, _ = io.WriteString(conn, text)
					}
				})

				if err := post(t.Context(), transport, c.pause); !errors.Is(err, c.want) {
					t.Errorf("error = %v, want %v", err, c.want)
				}
			})
		})
	}
}

func TestSilentHTTP2ConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := make(chan bool, 1)
		transport := newPipeTransport(t, func(conn net.Conn) {
			_, _ = io.Copy(io.Discard, conn)
			closed <- true
		})
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)

		if err := post(t.Context(), transport, 0); err == nil {
			t.Fatal("the request succeeded")
		}
		synctest.Wait()
		if len(closed) == 0 {
			t.Error("the connection is still open for the next request")
		}
	})
}

func TestWaitForAMutexEndsAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		var m Mutex
		m.Lock()
		if err := m.LockContext(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while it is held: LockContext() = %v, want the deadline", err)
		}

		m.Unlock()
		if err := m.LockContext(ctx); err != nil {
			t.Errorf("while it is free: LockContext() = %v, want nil", err)
		}
	})
}
