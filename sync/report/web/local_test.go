package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate/sync/state"
)

func TestWithoutSignInOnlyTwoAddressesAreServed(t *testing.T) {
	handler := Config{}.requireLoopback(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for from, want := range map[string]int{
		"127.0.0.1:4711":          http.StatusOK,
		"[::1]:4711":              http.StatusOK,
		"[::ffff:127.0.0.1]:4711": http.StatusOK,
		"127.0.0.6:4711":          http.StatusForbidden, // Istio's sidecar
		"[::ffff:127.0.0.6]:4711": http.StatusForbidden,
		"10.9.0.2:4711":           http.StatusForbidden,
	} {
		request := httptest.NewRequest(http.MethodPost, "http://localhost/clusters/ha.example.com/resume", nil)
		request.RemoteAddr = from
		response := httptest.NewRecorder()

		handler.ServeHTTP(response, request)
		if response.Code != want {
			t.Errorf("from %s: status = %d, want %d", from, response.Code, want)
		}
	}
}

func TestAForwardedRequestIsNeverLocal(t *testing.T) {
	tests := []struct {
		name, host, header string
	}{
		{name: "the proxy names its client", host: "localhost", header: "X-Forwarded-For"},
		{name: "the proxy uses the standard header", host: "127.0.0.1:8081", header: "Forwarded"},
		{name: "the proxy only passes on the public name", host: "quorate.example.com"},
	}

	handler := Config{}.requireLoopback(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			request := httptest.NewRequest(http.MethodPost, "http://"+tt.host+"/clusters/ha.example.com/pause", nil)
			request.RemoteAddr = "127.0.0.1:4711"
			if tt.header != "" {
				request.Header.Set(tt.header, "203.0.113.7")
			}

			response := httptest.NewRecorder()
			handler.ServeHTTP(response, request)
			if response.Code != http.StatusForbidden {
				t.Errorf("status = %d, want %d", response.Code, http.StatusForbidden)
			}
		})
	}
}

func TestALocalUserPausesAndResumesOnlyWithTheRight(t *testing.T) {
	for _, isGranted := range []bool{false, true} {
		calls := 0
		change := func(context.Context, string, state.Request) (*state.Pause, error) {
			calls++
			return nil, nil
		}
		handler := Handler(Config{
			Health: newHealthy(t), Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler(),
			Check: func(string, string) {}, Pause: change, Resume: change, LocalOperators: isGranted,
		})

		for action, isAllowed := range map[string]bool{"check": true, "pause": isGranted, "resume": isGranted} {
			request := httptest.NewRequest(http.MethodPost, "http://localhost/clusters/"+ha+"/"+action, strings.NewReader("reason=sale"))
			request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			request.RemoteAddr = "127.0.0.1:4711"
			response := httptest.NewRecorder()

			handler.ServeHTTP(response, request)
			if isRefused := response.Code == http.StatusForbidden; isRefused == isAllowed {
				t.Errorf("%s, with the right %t: status = %d", action, isGranted, response.Code)
			}
		}
		if hasActed := calls > 0; hasActed != isGranted {
			t.Errorf("with the right %t, the pause was changed %d times", isGranted, calls)
		}

		page := get(t, handler, "/clusters/"+ha).Body.String()
		if hasButton := strings.Contains(page, "<button>Pause"); hasButton != isGranted {
			t.Errorf("with the right %t, the page has the button Pause: %t", isGranted, hasButton)
		}
	}
}
