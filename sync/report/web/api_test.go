package web

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers/gorillamux"
)

// The test requests every path of the OpenAPI document, whose schemas forbid undocumented fields.
func TestAPIResponsesMatchTheOpenAPIDocument(t *testing.T) {
	b, savedPlans := boardWithEnvironments(t), newTestPlans(t, planPage())
	must(t, b.auditLog().Begin(startedRecord()))
	h := newHealthy(t)
	handler := Handler(Config{Health: h, Board: b, Plans: savedPlans, Metrics: http.NotFoundHandler()})
	doc, err := openapi3.NewLoader().LoadFromData(get(t, handler, "/api/openapi.yaml").Body.Bytes())
	must(t, err, doc.Validate(t.Context()))
	router, err := gorillamux.NewRouter(doc)
	must(t, err)
	placeholders := strings.NewReplacer("{cluster}", ha, "{commit}", commit, "{id}", b.newestID(t))
	for path := range doc.Paths.Map() {
		if path == "/events" {
			continue // an endless stream
		}
		for _, target := range []string{placeholders.Replace(path), strings.Replace(placeholders.Replace(path), ha, "other.example.com", 1)} {
			r := httptest.NewRequest(http.MethodGet, "/api"+target, nil)
			route, params, err := router.FindRoute(r)
			must(t, err)
			w := get(t, handler, "/api"+target)
			if strings.Contains(target, ha) && w.Code != http.StatusOK {
				t.Errorf("%s: unexpected status %d: %s", target, w.Code, w.Body)
			}
			options := &openapi3filter.Options{IncludeResponseStatus: true, MultiError: true}
			err = openapi3filter.ValidateResponse(t.Context(), &openapi3filter.ResponseValidationInput{
				RequestValidationInput: &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route, Options: options},
				Status:                 w.Code, Header: w.Header(), Body: io.NopCloser(w.Body), Options: options,
			})
			if err != nil {
				t.Errorf("%s: %v", target, err)
			}
		}
	}
}

func TestEventStreamReportsChanges(t *testing.T) {
	b := newTestBoard(t)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, startSite(t, Config{Board: b})+"/api/events", nil)
	must(t, err)
	resp, err := http.DefaultClient.Do(r)
	must(t, err)
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	for range 2 { // the first event is sent on connect, to refresh a stale page
		if !lines.Scan() || lines.Text() != "data: changed" || !lines.Scan() {
			t.Fatalf("got line %q, error %v; want a changed event", lines.Text(), lines.Err())
		}
		b.SetHead(headCommit, unitsFor(ha))
	}
}

// Without sign-in, remote clients can reach only the probes and the metrics.
func TestWithoutSignInPagesAreServedOnlyToLocalhost(t *testing.T) {
	h := newHealthy(t)
	handler := Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})})
	for path, want := range map[string]int{"/": 403, "/clusters/" + ha: 403, "/api/clusters": 403, "/api/events": 403, "/api/openapi.yaml": 403, "/healthz": 200, "/metrics": 200} {
		r := httptest.NewRequestWithContext(context.WithoutCancel(t.Context()), http.MethodGet, "http://10.0.0.7:8081"+path, nil)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%s: status = %d, want %d", path, w.Code, want)
		}
	}
}

// A page on another site must not be able to request a check through an operator's browser (CSRF).
func TestCrossSiteCheckRequestIsRejected(t *testing.T) {
	h := newHealthy(t)
	var checked []string
	handler := Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler(), Check: func(cluster, _ string) { checked = append(checked, cluster) }})
	for fetchSite, want := range map[string]int{"same-origin": http.StatusSeeOther, "cross-site": http.StatusForbidden, "same-site": http.StatusForbidden} {
		for _, cluster := range []string{ha, "other.example.com"} {
			r := httptest.NewRequest(http.MethodPost, "http://localhost/clusters/"+cluster+"/check", nil)
			r.RemoteAddr = "127.0.0.1:4711"
			r.Header.Set("Sec-Fetch-Site", fetchSite)
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, r)
			if cluster == ha && w.Code != want {
				t.Errorf("%s: unexpected status %d: %s", fetchSite, w.Code, w.Body)
			}
		}
	}
	if len(checked) != 1 || checked[0] != ha {
		t.Errorf("checks were requested for %v, want one for ha.example.com", checked)
	}
}
