package host_test

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/git/host"
)

// faultProxy is a faultInjector in front of a host's HTTP handler.
type faultProxy struct {
	*httptest.Server

	kind host.Kind
	next http.Handler

	mu               sync.Mutex
	handler          func(w http.ResponseWriter, r *http.Request)
	requestsByMethod map[string]int
}

func newFaultProxy(t *testing.T, kind host.Kind, next http.Handler) *faultProxy {
	s := &faultProxy{kind: kind, next: next, requestsByMethod: map[string]int{}}
	s.clear()
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

func (s *faultProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	handler := s.handler
	s.requestsByMethod[r.Method]++
	s.mu.Unlock()
	handler(w, r)
}

func (s *faultProxy) setHandler(handler func(http.ResponseWriter, *http.Request)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handler = handler
}

func (s *faultProxy) requestCount(method string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requestsByMethod[method]
}

func (s *faultProxy) clear() { s.setHandler(s.next.ServeHTTP) }

// rateLimitResponse is a host's response to a client that is rate limited. The limit ends after a second or two.
type rateLimitResponse struct {
	status      int
	header      map[string]string
	resetHeader string // name of the header that carries the reset time, if any
	body        string
}

// rateLimitResponses holds the rate limit responses of each host by name. See parseRateLimit for the hosts' documentation.
var rateLimitResponses = map[host.Kind]map[string]rateLimitResponse{
	host.GitHub: {
		"primary":           {http.StatusForbidden, map[string]string{"X-RateLimit-Remaining": "0"}, "X-RateLimit-Reset", `{"message":"API rate limit exceeded for user ID 1."}`},
		"primary, as 429":   {http.StatusTooManyRequests, map[string]string{"X-RateLimit-Remaining": "0"}, "X-RateLimit-Reset", `{"message":"API rate limit exceeded for user ID 1."}`},
		"secondary":         {http.StatusForbidden, map[string]string{"Retry-After": "1", "X-RateLimit-Remaining": "4711"}, "", `{"message":"You have exceeded a secondary rate limit."}`},
		"secondary, as 429": {http.StatusTooManyRequests, map[string]string{"Retry-After": "1"}, "", `{"message":"You have exceeded a secondary rate limit."}`},
	},
	host.GitLab: {
		"of the application": {http.StatusTooManyRequests, map[string]string{"RateLimit-Remaining": "0"}, "RateLimit-Reset", "Retry later\n"},
		"with a time":        {http.StatusTooManyRequests, map[string]string{"Retry-After": "1", "RateLimit-Remaining": "0"}, "RateLimit-Reset", "Retry later\n"},
	},
	host.Gitea: {
		"of a proxy":         {http.StatusTooManyRequests, map[string]string{"Retry-After": "1"}, "", ""},
		"of a proxy, as 503": {http.StatusServiceUnavailable, map[string]string{"Retry-After": "1"}, "", "<html>busy</html>"},
	},
}

func (s *faultProxy) rateLimitNames() []string {
	return slices.Sorted(maps.Keys(rateLimitResponses[s.kind]))
}

// rateLimit answers every request with the named rate limit response of the host.
func (s *faultProxy) rateLimit(limitName string) {
	l := rateLimitResponses[s.kind][limitName]
	s.setHandler(func(w http.ResponseWriter, _ *http.Request) {
		for name, value := range l.header {
			w.Header().Set(name, value)
		}
		if l.resetHeader != "" {
			w.Header().Set(l.resetHeader, strconv.FormatInt(time.Now().Add(2*time.Second).Unix(), 10))
		}
		w.WriteHeader(l.status)
		w.Write([]byte(l.body))
	})
}

// hang accepts requests and never answers them.
func (s *faultProxy) hang() {
	s.setHandler(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) // otherwise the server would not notice that the client has disconnected
		<-r.Context().Done()
	})
}

func (s *faultProxy) badGateway() {
	s.setHandler(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
		w.Write([]byte("<html><h1>502 Bad Gateway</h1></html>"))
	})
}

func (s *faultProxy) dropConnections() {
	s.setHandler(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
}
