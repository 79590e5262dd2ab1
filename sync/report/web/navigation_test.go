package web

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

func TestAShortHashOpensItsRecord(t *testing.T) {
	b := newTestBoard(t)
	must(t, b.auditLog().Begin(startedRecord()), b.auditLog().Record(t.Context(), finishedRecord(audit.Changed, "")))

	wantPage(t, b, "/runs/"+ha+"/"+commit[:7], b.newestID(t))
	wantPage(t, b, "/runs/"+ha+"/"+commit[:10]+"/"+b.newestID(t), "Reconcile of "+ha)
}

func TestAPlanLinksToItsPullRequestAndCluster(t *testing.T) {
	plan, added := planPage(), planPage()
	plan.PullRequestURL, added.Cluster = "https://git.example.com/pulls/7", "new.example.com"
	handler := Handler(Config{Health: newHealthy(t), Board: newTestBoard(t), Plans: newTestPlans(t, plan, added), Metrics: http.NotFoundHandler()})

	page := get(t, handler, "/plans/"+commit+"/"+ha).Body.String()
	for _, link := range []string{plan.PullRequestURL, "/clusters/" + ha} {
		if !strings.Contains(page, `href="`+link+`"`) {
			t.Errorf("the page has no link to %s:\n%s", link, page)
		}
	}
	if page := get(t, handler, "/plans/"+commit+"/"+added.Cluster).Body.String(); strings.Contains(page, "/clusters/") {
		t.Errorf("the plan links to a cluster that has no page yet:\n%s", page)
	}
}

func TestTheClusterPageListsWhatAHandBackLeaves(t *testing.T) {
	left := reasonWithText("a hand-back leaves the scaling policy")
	b := newTestBoard(t)
	s := status.Build(status.Input{Failure: condition.Of(condition.ManifestGone), Notices: []condition.Condition{left}})
	s.Name = ha
	b.SetStatus(s, headCommit, Commit{})

	wantPage(t, b, "/clusters/"+ha, "its manifest is gone", "a hand-back leaves the scaling policy")
}

func TestAFailedPauseSaysWhetherTheClusterIsPaused(t *testing.T) {
	for want, pause := range map[string]*state.Pause{ha + " is not paused": nil, ha + " is still paused": {Reason: "earlier"}} {
		b := newTestBoard(t)
		b.SetPause(ha, pause)
		fail := func(context.Context, string, state.Request) (*state.Pause, error) {
			return nil, errors.New("S3 is down")
		}
		handler := Handler(Config{Health: newHealthy(t), Board: b, Metrics: http.NotFoundHandler(), Pause: fail, LocalOperators: true})

		r := httptest.NewRequest(http.MethodPost, "http://localhost/clusters/"+ha+"/pause", strings.NewReader(`reason=the+"sale"`))
		r.RemoteAddr = "127.0.0.1:4711"
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)

		for _, text := range []string{"<h1>" + want, "S3 is down", `value="the &#34;sale&#34;"`} {
			if !strings.Contains(w.Body.String(), text) {
				t.Errorf("the answer lacks %q:\n%s", text, w.Body)
			}
		}
	}
}
