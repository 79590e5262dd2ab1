package webhook

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// slowly begins a delivery with a signature that nobody checked yet, and returns when its body is waited for.
func slowly(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 1000\r\nExpect: 100-continue\r\n"+
		"X-GitHub-Event: push\r\nX-GitHub-Delivery: 1\r\nX-Hub-Signature-256: sha256=%s\r\n\r\n", strings.Repeat("00", 32))
	if line, err := bufio.NewReader(conn).ReadString('\n'); err != nil || !strings.Contains(line, "100 Continue") {
		t.Fatalf("%q %v", line, err)
	}
	return conn
}

func TestSlowStrangersDoNotKeepTheHostOut(t *testing.T) {
	s := senders[0]
	h := newHook(s.kind, s.secret)
	server := httptest.NewServer(h)
	t.Cleanup(server.Close) // after the connections, for which it waits
	for range 3 * maxUnauthenticatedReads {
		slowly(t, server.Listener.Addr().String())
	}
	for i := range 3 {
		sent := s.send(s.secret, fmt.Sprint(i), s.event, strings.Replace(s.push, `"b"`, fmt.Sprintf(`"%d"`, i), 1))
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, sent.Body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = sent.Header
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusAccepted {
			t.Errorf("delivery %d: %s", i, answer.Status)
		}
	}
	if h.mu.Lock(); len(h.abortReads) > maxUnauthenticatedReads {
		t.Errorf("%d deliveries are read at once", len(h.abortReads))
	}
	h.mu.Unlock()
}
