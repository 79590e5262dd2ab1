package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAStandbyDoesNotDenyThatThereAreClusters(t *testing.T) {
	board := NewBoard()
	handler := Handler(Config{Board: board, Health: &Health{}, Metrics: http.NotFoundHandler(), LocalOperators: true})

	for _, isStandby := range []bool{true, false} {
		board.SetStandby(isStandby)
		for _, line := range []string{"GET /", "GET /api/clusters", "POST /clusters/ha.example.com/pause"} {
			method, path, _ := strings.Cut(line, " ")
			request := httptest.NewRequestWithContext(t.Context(), method, "http://127.0.0.1"+path, nil)
			request.RemoteAddr = "127.0.0.1:1"
			response := httptest.NewRecorder()
			handler.ServeHTTP(response, request)

			if strings.Contains(response.Body.String(), standbyText) != isStandby {
				t.Errorf("%s, with standby = %t, answers:\n%s", line, isStandby, response.Body)
			}
		}
	}
}
