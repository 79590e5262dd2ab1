package kopsbin

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
)

// On macOS, a kops that was built before Go 1.27 trusts only the system's roots. It would retry for minutes.
func TestAClientThatDistrustsTheProxyIsAborted(t *testing.T) {
	ca, err := loadAuthority()
	if err != nil {
		t.Fatal(err)
	}
	listener := httptest.NewUnstartedServer(nil).Listener
	defer listener.Close()
	aborted := make(chan error, 1)
	go newProxy(ca, http.NotFoundHandler(), func(err error) { aborted <- err })(listener)

	transport := &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: listener.Addr().String()})}
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://dl.example.com/", nil)
	if response, err := transport.RoundTrip(request); err == nil {
		response.Body.Close()
		t.Fatal("the client has accepted the proxy's certificate")
	}
	if err := <-aborted; !errors.Is(err, ErrProxyDistrusted) {
		t.Errorf("cause = %v, want %v", err, ErrProxyDistrusted)
	}
}
