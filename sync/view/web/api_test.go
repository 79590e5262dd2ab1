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

// TestTheAPIAnswersAsItIsDescribed asks for every path of the description, which allows no field that it does not name.
func TestTheAPIAnswersAsItIsDescribed(t *testing.T) {
	b, kept := busy(t), plans(t, proposal())
	b.SetPlan(planned().Render())
	must(t, b.heardBy(&paper{}).Begin(begun()))
	h, _ := healthy(t)
	handler := Handler(Config{Health: h, Board: b, Plans: kept, Metrics: http.NotFoundHandler()})
	doc, err := openapi3.NewLoader().LoadFromData(get(t, handler, "/api/openapi.yaml").Body.Bytes())
	must(t, err, doc.Validate(t.Context()))
	router, err := gorillamux.NewRouter(doc)
	must(t, err)
	filled := strings.NewReplacer("{cluster}", ha, "{commit}", commit, "{id}", b.store.finishedRuns(ha, 1)[0].Record.ID)
	for path := range doc.Paths.Map() {
		if path == "/events" {
			continue // which has no end
		}
		for _, at := range []string{filled.Replace(path), strings.Replace(filled.Replace(path), ha, "other.example.com", 1)} {
			r := httptest.NewRequest(http.MethodGet, "/api"+at, nil)
			route, params, err := router.FindRoute(r)
			must(t, err)
			w := get(t, handler, "/api"+at)
			if strings.Contains(at, ha) && w.Code != http.StatusOK {
				t.Errorf("%s: %d %s", at, w.Code, w.Body)
			}
			options := &openapi3filter.Options{IncludeResponseStatus: true, MultiError: true}
			err = openapi3filter.ValidateResponse(t.Context(), &openapi3filter.ResponseValidationInput{
				RequestValidationInput: &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route, Options: options},
				Status:                 w.Code, Header: w.Header(), Body: io.NopCloser(w.Body), Options: options,
			})
			if err != nil {
				t.Errorf("%s: %v", at, err)
			}
		}
	}
}

func TestWhoListensHearsOfChanges(t *testing.T) {
	b := board(t)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, site(t, Config{Board: b})+"/api/events", nil)
	must(t, err)
	answer, err := http.DefaultClient.Do(r)
	must(t, err)
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	for range 2 { // the first is for whoever has an older page
		if !lines.Scan() || lines.Text() != "data: changed" || !lines.Scan() {
			t.Fatalf("heard %q: %v", lines.Text(), lines.Err())
		}
		b.SetHead("", raise, described(ha))
	}
}

// TestOnlyThisHostSeesPagesWithoutSignIn and everybody else what tells nothing of clusters.
func TestOnlyThisHostSeesPagesWithoutSignIn(t *testing.T) {
	h, _ := healthy(t)
	handler := Handler(Config{Health: h, Board: board(t), Plans: plans(t), Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})})
	for path, want := range map[string]int{"/": 403, "/clusters/" + ha: 403, "/api/clusters": 403, "/api/events": 403, "/api/openapi.yaml": 403, "/healthz": 200, "/metrics": 200} {
		r := httptest.NewRequestWithContext(context.WithoutCancel(t.Context()), http.MethodGet, "http://10.0.0.7:8081"+path, nil)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
}

// TestAStrangersPageCannotAskForACheck though the browser of an operator would.
func TestAStrangersPageCannotAskForACheck(t *testing.T) {
	h, _ := healthy(t)
	var asked []string
	handler := Handler(Config{Health: h, Board: board(t), Plans: plans(t), Metrics: http.NotFoundHandler(), Check: func(cluster, _ string) { asked = append(asked, cluster) }})
	for from, want := range map[string]int{"same-origin": http.StatusSeeOther, "cross-site": http.StatusForbidden, "same-site": http.StatusForbidden} {
		for _, cluster := range []string{ha, "other.example.com"} {
			r := httptest.NewRequest(http.MethodPost, "http://localhost/clusters/"+cluster+"/check", nil)
			r.RemoteAddr = "127.0.0.1:4711"
			r.Header.Set("Sec-Fetch-Site", from)
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, r)
			if cluster == ha && w.Code != want {
				t.Errorf("%s: %d %s", from, w.Code, w.Body)
			}
		}
	}
	if len(asked) != 1 || asked[0] != ha {
		t.Errorf("asked for %v", asked)
	}
}
