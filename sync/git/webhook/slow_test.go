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

// startSlowDelivery sends the headers of a delivery with a forged signature. It returns once the server waits for the body.
func startSlowDelivery(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 1000\r\nExpect: 100-continue\r\n"+
		"X-GitHub-Event: push\r\nX-GitHub-Delivery: 1\r\nX-Hub-Signature-256: sha256=%s\r\n\r\n", strings.Repeat("00", 32))
	if line, err := bufio.NewReader(conn).ReadString('\n'); err != nil || !strings.Contains(line, "100 Continue") {
		t.Fatalf("response = %q, %v; want 100 Continue", line, err)
	}
	return conn
}

func TestSlowUnauthenticatedClientsDoNotBlockDeliveries(t *testing.T) {
	s := senders[0]
	h := newTestHandler(s.kind, s.secret)
	server := httptest.NewServer(h)
	t.Cleanup(server.Close) // runs after the connections are closed, because Close waits for them
	for range 3 * maxUnauthenticatedReads {
		startSlowDelivery(t, server.Listener.Addr().String())
	}
	for i := range 3 {
		sent := s.newRequest(s.secret, fmt.Sprint(i), s.pushEvent, strings.Replace(s.pushBody, `"b"`, fmt.Sprintf(`"%d"`, i), 1))
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, sent.Body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = sent.Header
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusAccepted {
			t.Errorf("delivery %d: status = %s, want 202", i, resp.Status)
		}
	}
	if h.mu.Lock(); len(h.recentReads) > maxUnauthenticatedReads {
		t.Errorf("%d bodies are read concurrently, want at most maxUnauthenticatedReads", len(h.recentReads))
	}
	h.mu.Unlock()
}
