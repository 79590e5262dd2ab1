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

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/test/framework/browsertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// All tests share one browser. It is nil until a test opens a page.
var browser *browsertest.Browser

func TestMain(m *testing.M) {
	code := m.Run()
	if browser != nil {
		browser.Close()
	}
	os.Exit(code)
}

// openPage opens a phone-width page in the shared browser.
func openPage(t *testing.T) *browsertest.Page {
	t.Helper()
	if browser == nil {
		var err error
		browser, err = browsertest.Start()
		must(t, err)
	}
	return browser.Open(t)
}

// boardWithFullRunPage returns a board whose run page has every section, with names of realistic length.
func boardWithFullRunPage(t *testing.T) *Board {
	t.Helper()
	b := newTestBoard(t)
	recorder := b.auditLog()
	must(t, recorder.Begin(startedRecord()), recorder.Record(t.Context(), finishedRecord(audit.Changed, "")))
	later := startedRecord()
	later.Began = noon.Add(time.Hour)
	must(t, recorder.Begin(later))
	b.UpdateStep(ha, waitingStepInZoneA())
	b.setResult(ha, headCommit, reconcile.Result{Planned: twoZonePlan(), Report: apply.Report{
		Outcomes:     []apply.Outcome{{Ref: zoneA, State: apply.Waiting, Reason: reasonWithText("the pods of Deployment/web may not go yet").WithActor("Deployment/web").WithSince(noon)}},
		ControlPlane: &health.ControlPlane{Etcd: []etcdstatus.Report{etcdWith("main", 3, 3)}},
	}})
	return b
}

func TestBrowserShowsTheRunsOfACommit(t *testing.T) {
	b := openPage(t)
	b.Visit(startSite(t, Config{Board: boardWithFullRunPage(t)}) + "/runs/" + ha + "/" + commit)
	b.Screenshot("commit-360")
	if width := b.Eval("document.documentElement.scrollWidth"); width != 360.0 {
		t.Errorf("page width = %v, want 360", width)
	}
	if got := b.Eval("getComputedStyle(document.querySelector('table')).borderCollapse"); got != "collapse" {
		t.Errorf("border-collapse = %v, want collapse; the Content-Security-Policy may block the stylesheet", got)
	}
	if n := b.Eval("performance.getEntriesByType('resource').filter(e => new URL(e.name).origin !== location.origin).length"); n != 0.0 {
		t.Errorf("the page loads %v resources from other origins, want 0", n)
	}
	announced := b.AccessibilityTree()
	for _, want := range []string{
		"heading " + ha + " at 9f2c41d07b", "heading Running reconcile", "heading Audit log", "navigation Breadcrumb",
		"table Reconciles that changed or refused something, newest first", "columnheader Outcome", "rowheader " + zoneA.String(),
	} {
		if !slices.Contains(announced, want) {
			t.Errorf("a screen reader does not say %q:\n%s", want, strings.Join(announced, "\n"))
		}
	}
	b.Click("nav a")
	b.WaitUntil("document.title === '1 Blocked: Clusters – Quorate'")
	if got := b.Eval("[...document.querySelectorAll('.axes .state')].map(e => e.title + ' ' + e.textContent).join()"); got != "Health Healthy,Sync Blocked" {
		t.Errorf("the overview shows %v, want Healthy and Blocked", got)
	}
	if errs := b.Errors(); len(errs) > 0 {
		t.Errorf("the console shows errors: %s", errs)
	}
}

func TestABrowserShowsThePageOfAPlan(t *testing.T) {
	b := openPage(t)
	b.Visit(startSite(t, Config{Board: newTestBoard(t), Plans: newTestPlans(t, planPage())}) + "/plans/" + commit)
	if width := b.Eval("document.documentElement.scrollWidth"); width != 360.0 {
		t.Errorf("width of the plan list = %v, want 360", width)
	}
	b.Click("main a")
	b.WaitUntil("document.readyState === 'complete' && document.title === 'Plan of " + ha + " at 9f2c41d07b – Quorate'")
	if width := b.Eval("document.documentElement.scrollWidth"); width != 360.0 {
		t.Errorf("width of the plan page = %v, want 360", width)
	}
	announced := b.AccessibilityTree()
	for _, want := range []string{"heading Plan of " + ha + " at 9f2c41d07b", "heading What a merge would do", "region The plan", "link Plans of 9f2c41d07b"} {
		if !slices.Contains(announced, want) {
			t.Errorf("a screen reader does not say %q:\n%s", want, strings.Join(announced, "\n"))
		}
	}
}

// The handler bypasses the templates, so only the Content-Security-Policy can block the inline script and style.
func TestBrowserBlocksInlineScriptsAndStyles(t *testing.T) {
	b := openPage(t)
	server := httptest.NewServer(withSecurityHeaders(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.Write([]byte(`<title>before</title><style>p { color: rgb(1, 2, 3) }</style><p style="margin: 77px">x</p><script>document.title = "after"</script>`))
	})))
	defer server.Close()
	b.Visit(server.URL + "/")
	if got := b.Eval("document.title"); got != "before" {
		t.Errorf("an inline script ran and set the title to %v", got)
	}
	if got := b.Eval("getComputedStyle(document.querySelector('p')).color"); got == "rgb(1, 2, 3)" {
		t.Error("an inline style was applied")
	}
}

// The board changes while a page is open. The page must update without a reload.
func TestRolloutPageUpdatesLive(t *testing.T) {
	b, board := openPage(t), boardWithAllStates(t)
	b.SetWidth(1440)
	b.Visit(startSite(t, Config{Board: board}) + "/clusters/" + ha)
	b.WaitUntil("document.querySelectorAll('.zones > li').length === 3 && document.getElementById('news').textContent === 'Live'")
	if got := b.Eval("document.querySelector('.zones .leaving h3').textContent"); !strings.HasPrefix(fmt.Sprint(got), "us-east-1b") {
		t.Errorf("zone shown as being replaced = %v, want us-east-1b", got)
	}
	b.Eval("window.same = true; document.querySelector('#now button').focus()")
	next := rollingResult()
	nodes := next.Report.ControlPlane.Nodes
	nodes[1] = healthyNode("b", "")
	nodes[2].Leaving = noon
	next.Planned.Rollout.Stages = next.Planned.Rollout.Stages[1:]
	next.Report.Outcomes = []apply.Outcome{{Ref: nodes[2].Group, State: apply.Waiting, Reason: reasonWithText("the leader moves first").WithActor(condition.Service)}}
	board.setResult(ha, headCommit, next)
	b.WaitUntil("document.querySelector('.zones .leaving h3').textContent.startsWith('us-east-1c')")
	b.WaitUntil("document.querySelector('#now').textContent.includes('the leader moves first')")
	if b.Eval("window.same && document.activeElement.textContent") != "Check now" {
		t.Error("the page was reloaded, or the button lost the focus")
	}
	if errs := b.Errors(); len(errs) > 0 {
		t.Errorf("the console shows errors: %s", errs)
	}

	// Right after a restart, the service knows no clusters.
	board.SetHead(headCommit, nil)
	b.WaitUntil("document.getElementById('news').textContent.includes('no data for this page') && document.querySelectorAll('.zones > li').length === 3")
	board.SetHead(headCommit, unitsFor(ha))
	b.WaitUntil("document.getElementById('news').textContent === 'Live' && window.same")
}

func TestBrowserShowsEnvironmentsAndWhenAChangeStarts(t *testing.T) {
	b, board := openPage(t), boardWithEnvironments(t)
	b.SetWidth(1440)
	b.Visit(startSite(t, Config{Board: board}) + "/")

	const wantHeadings = "Needs attention,staging,prod,In no environment"
	if got := b.Eval("[...document.querySelectorAll('h2')].map(e => e.textContent).join()"); got != wantHeadings {
		t.Errorf("headings = %v, want %s", got, wantHeadings)
	}
	if n := b.Eval("new Set([...document.querySelectorAll('.why')].map(e => e.getBoundingClientRect().left)).size"); n != 1.0 {
		t.Errorf("the reasons begin at %v positions, want all environments to share their columns", n)
	}

	// The script shows other times relative to now, but a start must stay in the environment's time zone.
	showsOutlook := fmt.Sprintf("document.querySelector('.outlook')?.innerText === %q", wantOutlook)
	b.WaitUntil(showsOutlook + " && document.getElementById('news').textContent === 'Live'")

	board.SetRules(rules.Rules{})
	b.WaitUntil("document.querySelectorAll('.board').length === 1 && document.querySelectorAll('.board > li').length === 6")

	b.Click(`.board a[href$="` + waitingCluster + `"]`)
	b.WaitUntil("document.querySelector('#now') !== null && " + showsOutlook)
	if errs := b.Errors(); len(errs) > 0 {
		t.Errorf("the console shows errors: %s", errs)
	}
}

// The test runs axe-core on each page, in light and dark mode, at phone and desktop widths.
func TestThePagesAreAccessible(t *testing.T) {
	axe, err := os.ReadFile(testprocess.Require(t, "axe/axe.min.js"))
	must(t, err)
	b, url := openPage(t), startSite(t, Config{Board: boardWithAllStates(t), Plans: newTestPlans(t, planPage())})
	grouped := startSite(t, Config{Board: boardWithEnvironments(t)})
	pages := map[string]string{
		"environments": grouped + "/", "waiting": grouped + "/clusters/" + waitingCluster,
		"board": url + "/", "cluster": url + "/clusters/" + ha, "history": url + "/runs/" + ha + "/" + commit, "plan": url + "/plans/" + commit + "/" + ha,
		"refused": startSite(t, Config{Board: newTestBoard(t), SignIn: &SignIn{}}) + "/signin",
	}
	for _, viewport := range []struct {
		width int
		dark  bool
	}{{360, false}, {360, true}, {820, false}, {1440, false}, {1440, true}} {
		b.SetDarkMode(viewport.dark)
		b.SetWidth(viewport.width)
		for name, page := range pages {
			b.Visit(page)
			name = fmt.Sprintf("%s-%d-%v", name, viewport.width, viewport.dark)
			b.Screenshot(name)
			if got := b.Eval("document.documentElement.scrollWidth"); got != float64(viewport.width) {
				t.Errorf("%s: page width = %v, want the width of the viewport", name, got)
			}
			if viewport.width == 820 {
				continue // the other widths cover this layout
			}
			b.Eval(string(axe) + "; 0")
			violations := b.Eval(`axe.run().then(r => r.violations.map(v => v.impact + ": " + v.help + ": " + v.nodes.map(n => n.target + " " + n.failureSummary).join("; ")).join("\n"))`)
			if violations != "" {
				t.Errorf("%s has accessibility violations:\n%v", name, violations)
			}
		}
	}
	if light := b.Eval("getComputedStyle(document.body).backgroundColor"); light == "rgb(246, 247, 248)" {
		t.Error("dark mode has the background color of light mode")
	}
	if errs := b.Errors("status of 403"); len(errs) > 0 { // the sign-in is refused
		t.Errorf("the console shows errors: %s", errs)
	}
}
