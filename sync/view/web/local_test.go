package web

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWithoutSignInOnlyTwoAddressesAreOperators(t *testing.T) {
	handler := requireLoopback(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for from, want := range map[string]int{
		"127.0.0.1:4711":          http.StatusOK,
		"[::1]:4711":              http.StatusOK,
		"[::ffff:127.0.0.1]:4711": http.StatusOK,
		"127.0.0.6:4711":          http.StatusForbidden, // Istio's sidecar
		"[::ffff:127.0.0.6]:4711": http.StatusForbidden,
		"10.9.0.2:4711":           http.StatusForbidden,
	} {
		request := httptest.NewRequest(http.MethodPost, "/clusters/ha.example.com/resume", nil)
		request.RemoteAddr = from
		response := httptest.NewRecorder()

		handler.ServeHTTP(response, request)
		if response.Code != want {
			t.Errorf("from %s: status = %d, want %d", from, response.Code, want)
		}
	}
}
