//go:build integration

package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sim/browsertest"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/view/audit"
)

// browser is one for all tests, with its folder; nil before the first of them asks for it.
var (
	browser *browsertest.Browser
	profile string
)

func TestMain(m *testing.M) {
	var err error
	profile, err = os.MkdirTemp("", "quorate-browser-")
	if err != nil {
		panic(err)
	}
	code := m.Run()
	if browser != nil {
		browser.End()
	}
	os.RemoveAll(profile)
	os.Exit(code)
}

// open opens a page in it, of the width of a phone.
func open(t *testing.T) *browsertest.Page {
	t.Helper()
	if browser == nil {
		var err error
		browser, err = browsertest.Start(profile)
		must(t, err)
	}
	return browser.Open(t)
}

// crowded is a board whose page has everything on it, with names as long as real ones.
func crowded(t *testing.T) *Board {
	t.Helper()
	b := board(t)
	trail := b.heardBy(&paper{})
	b.SetPlan(planned().Render())
	must(t, trail.Begin(begun()), trail.Record(t.Context(), ended(audit.Changed, "")))
	b.SetPlan(planned().Render())
	later := begun()
	later.Began = noon.Add(time.Hour)
	must(t, trail.Begin(later))
	b.UpdateStep(ha, outcomeA())
	b.reconciled(ha, raise, reconcile.Result{Planned: planned(), Report: apply.Report{
		Outcomes: []apply.Outcome{{Ref: zoneA, State: apply.Waiting, Reason: because("the pods of Deployment/web may not go yet").WithActor("Deployment/web").WithSince(noon)}},
		Etcd:     []quorum.Verdict{{Cluster: "main", Reason: because("All members are healthy."), Margin: quorum.Margin{Voters: 3, HealthyNow: 3, Majority: 2}}},
	}})
	return b
}

func TestABrowserShowsWhatWasDoneForACommit(t *testing.T) {
	b := open(t)
	b.Visit(site(t, Config{Board: crowded(t)}) + "/runs/" + ha + "/" + commit)
	b.Shoot("commit-360")
	if width := b.Eval("document.documentElement.scrollWidth"); width != 360.0 {
		t.Errorf("the page of a phone of 360 pixels is %v wide", width)
	}
	if got := b.Eval("getComputedStyle(document.querySelector('table')).borderCollapse"); got != "collapse" {
		t.Errorf("the policy keeps the style out: %v", got)
	}
	if n := b.Eval("performance.getEntriesByType('resource').filter(e => new URL(e.name).origin !== location.origin).length"); n != 0.0 {
		t.Errorf("the page loads %v things from elsewhere", n)
	}
	heard := b.Heard()
	for _, want := range []string{
		"heading " + ha + " at 9f2c41d07b", "heading Running reconcile", "heading Audit log", "navigation Breadcrumb",
		"table Reconciles that changed or refused something, newest first", "columnheader Outcome", "rowheader " + zoneA.String(),
	} {
		if !slices.Contains(heard, want) {
			t.Errorf("a screen reader does not say %q:\n%s", want, strings.Join(heard, "\n"))
		}
	}
	b.Click("nav a")
	b.Until("document.title === '1 Blocked: Clusters – Quorate'")
	if got := b.Eval("[...document.querySelectorAll('.axes .state')].map(e => e.title + ' ' + e.textContent).join()"); got != "Health Healthy,Sync Blocked" {
		t.Errorf("the overview shows %v", got)
	}
	if len(b.Errors) > 0 {
		t.Errorf("the console shows errors: %s", b.Errors)
	}
}

func TestABrowserShowsThePageOfAPlan(t *testing.T) {
	b := open(t)
	b.Visit(site(t, Config{Board: board(t), Plans: plans(t, proposal())}) + "/plans/" + commit)
	if width := b.Eval("document.documentElement.scrollWidth"); width != 360.0 {
		t.Errorf("the list of plans is %v wide on a phone of 360 pixels", width)
	}
	b.Click("main a")
	b.Until("document.readyState === 'complete' && document.title === 'Plan of " + ha + " at 9f2c41d07b – Quorate'")
	if width := b.Eval("document.documentElement.scrollWidth"); width != 360.0 {
		t.Errorf("the plan is %v wide on a phone of 360 pixels", width)
	}
	heard := b.Heard()
	for _, want := range []string{"heading Plan of " + ha + " at 9f2c41d07b", "heading What a merge would do", "region The plan", "link Plans of 9f2c41d07b"} {
		if !slices.Contains(heard, want) {
			t.Errorf("a screen reader does not say %q:\n%s", want, strings.Join(heard, "\n"))
		}
	}
}

// TestABrowserRunsNothingThatAPageHolds puts scripts and styles into a page past its template.
func TestABrowserRunsNothingThatAPageHolds(t *testing.T) {
	b := open(t)
	server := httptest.NewServer(withSecurityHeaders(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.Write([]byte(`<title>before</title><style>p { color: rgb(1, 2, 3) }</style><p style="margin: 77px">x</p><script>document.title = "after"</script>`))
	})))
	defer server.Close()
	b.Visit(server.URL + "/")
	if got := b.Eval("document.title"); got != "before" {
		t.Errorf("a script ran: %v", got)
	}
	if got := b.Eval("getComputedStyle(document.querySelector('p')).color"); got == "rgb(1, 2, 3)" {
		t.Error("a style counts that is not ours")
	}
}

// TestARollIsWatchedLive has the board change below an open page.
func TestARollIsWatchedLive(t *testing.T) {
	b, board := open(t), busy(t)
	b.Size(1440)
	b.Visit(site(t, Config{Board: board}) + "/clusters/" + ha)
	b.Until("document.querySelectorAll('.zones > li').length === 3 && document.getElementById('news').textContent === 'Live'")
	if got := b.Eval("document.querySelector('.zones .leaving h3').textContent"); !strings.HasPrefix(fmt.Sprint(got), "us-east-1b") {
		t.Errorf("%v is being replaced", got)
	}
	b.Eval("window.same = true; document.querySelector('#now button').focus()")
	next := roll()
	nodes := next.Report.Status.Nodes
	nodes[1] = node("b", "")
	nodes[2].Leaving = noon
	next.Planned.Rollout.Stages = next.Planned.Rollout.Stages[1:]
	next.Report.Outcomes = []apply.Outcome{{Ref: nodes[2].Group, State: apply.Waiting, Reason: because("the leader moves first").WithActor(condition.Service)}}
	board.reconciled(ha, raise, next)
	b.Until("document.querySelector('.zones .leaving h3').textContent.startsWith('us-east-1c')")
	b.Until("document.querySelector('#now').textContent.includes('the leader moves first')")
	if b.Eval("window.same && document.activeElement.textContent") != "Check now" {
		t.Error("the page was loaded anew, or the focus is lost")
	}
	if len(b.Errors) > 0 {
		t.Errorf("the console shows errors: %s", b.Errors)
	}

	// A service that begins again knows nothing at first.
	board.SetHead("", raise, nil)
	b.Until("document.getElementById('news').textContent.includes('no data for this page') && document.querySelectorAll('.zones > li').length === 3")
	board.SetHead("", raise, described(ha))
	b.Until("document.getElementById('news').textContent === 'Live' && window.same")
}

// TestThePagesAreAccessible has others judge them, in light and dark, on a phone and beside it.
func TestThePagesAreAccessible(t *testing.T) {
	axe, err := os.ReadFile(testprocess.Require(t, "axe/axe.min.js"))
	must(t, err)
	b, url := open(t), site(t, Config{Board: busy(t), Plans: plans(t, proposal())})
	pages := map[string]string{
		"board": url + "/", "cluster": url + "/clusters/" + ha, "history": url + "/runs/" + ha + "/" + commit, "plan": url + "/plans/" + commit + "/" + ha,
		"refused": site(t, Config{Board: board(t), SignIn: &SignIn{}}) + "/signin",
	}
	for _, at := range []struct {
		width int
		dark  bool
	}{{360, false}, {360, true}, {820, false}, {1440, false}, {1440, true}} {
		b.Dark(at.dark)
		b.Size(at.width)
		for name, page := range pages {
			b.Visit(page)
			name = fmt.Sprintf("%s-%d-%v", name, at.width, at.dark)
			b.Shoot(name)
			if got := b.Eval("document.documentElement.scrollWidth"); got != float64(at.width) {
				t.Errorf("%s is %v wide", name, got)
			}
			if at.width == 820 {
				continue // as on one of the others
			}
			b.Eval(string(axe) + "; 0")
			found := b.Eval(`axe.run().then(r => r.violations.map(v => v.impact + ": " + v.help + ": " + v.nodes.map(n => n.target + " " + n.failureSummary).join("; ")).join("\n"))`)
			if found != "" {
				t.Errorf("%s:\n%v", name, found)
			}
		}
	}
	if light := b.Eval("getComputedStyle(document.body).backgroundColor"); light == "rgb(246, 247, 248)" {
		t.Error("dark is light")
	}
	b.Errors = slices.DeleteFunc(b.Errors, func(text string) bool { return strings.Contains(text, "status of 403") }) // the refused sign-in
	if len(b.Errors) > 0 {
		t.Errorf("the console shows errors: %s", b.Errors)
	}
}
