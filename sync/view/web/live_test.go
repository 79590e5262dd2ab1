package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// busy is a board with a cluster in every state, of which ha rolls.
func busy(t *testing.T) *Board {
	t.Helper()
	b := board(t)
	b.now = func() time.Time { return time.Now().Add(-20 * time.Second) }
	b.Follow("", raise, described(ha, "canary.example.com", "edge.example.com", "shop.example.com", "staging.example.com"))
	before := ended(audit.Changed, "")
	before.Began, before.Ended = time.Now().Add(-5*time.Hour), time.Now().Add(-5*time.Hour+time.Minute)
	b.Planned(planned())
	must(t, b.heardBy(&paper{}).Record(t.Context(), before))
	rolls, whole := roll(), roll()
	for i, of := range []reconcile.Result{rolls, whole} {
		for j := range of.Report.Status.Nodes {
			of.Report.Status.Nodes[j].Launched = time.Now().Add(-time.Duration(9*i+j+3) * 24 * time.Hour)
		}
	}
	b.Reconciled(ha, raise, rolls)
	b.SetRollouts(ha, []rollouts.Record{{
		ID: "A", Cluster: ha, Commit: commit, Change: "upgrade Kubernetes 1.35.5 → 1.36.3", State: rollouts.InProgress, Created: noon, Started: noon,
		PullRequest: rollouts.PullRequest{Number: 7, URL: "https://git.example.com/pulls/7"}, Approvers: "ada", Instances: 5, Replaced: 1, LowestQuorum: rollouts.Quorum{Healthy: 2, Members: 3},
		Diff: []rollouts.DiffLine{{Resource: "cluster", Field: "spec.kubernetesVersion", Old: "1.35.5", New: "1.36.3"}}, Remaining: []string{"i-1"},
		Reason: rollouts.Reason{Code: condition.DrainEnding, Message: "draining"}, Published: rollouts.Published{Start: true},
	}})
	b.SetAuditFailure("", condition.Of(condition.AuditLogNotPushed, "records", "1 record", "why", "permission denied"))
	whole.Planned.Cluster.Region, whole.Planned.Plan.Changes, whole.Planned.Rollout.Stages, whole.Report.Outcomes = "eu-central-1", nil, nil, nil
	whole.Report.Etcd[0] = whole.Report.Etcd[1]
	whole.Report.Etcd[0].Cluster = "events"
	b.Reconciled("canary.example.com", raise, whole)
	b.Reconciled("staging.example.com", raise, whole)
	b.Reconciled("edge.example.com", raise, whole)
	b.Reconciled("edge.example.com", raise, reconcile.Result{Err: fmt.Errorf("AWS does not answer: no route to host")})
	stuck := whole
	stuck.Report.Settling = []condition.Condition{condition.Of(condition.ApprovalsMissing, "risk", "quorum-affecting", "environment", "production", "needed", 2, "whose", "", "has", 1).Begun(time.Now().Add(-50 * time.Minute))}
	b.Reconciled("shop.example.com", raise, stuck)
	return b
}

// site shows the board until the test ends; who listens to events hears of that.
func site(t *testing.T, c Config) string {
	t.Helper()
	return siteAt(t, func(string) Config { return c })
}

func siteAt(t *testing.T, config func(url string) Config) string {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	at := "http://" + server.Listener.Addr().String()
	c := config(at)
	c.Health, _ = healthy(t)
	c.Metrics = http.NotFoundHandler()
	if c.Plans == nil {
		c.Plans = plans(t)
	}
	if c.Check == nil {
		c.Check = func(string, string) {}
	}
	server.Config.Handler = Handler(c)
	ctx, stop := context.WithCancel(t.Context())
	server.Config.BaseContext = func(net.Listener) context.Context { return ctx }
	server.Start()
	t.Cleanup(func() { stop(); server.Close() })
	return at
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
	next.Report.Outcomes = []apply.Outcome{{Ref: nodes[2].Group, State: apply.Waiting, Reason: because("the leader moves first").By(condition.Service)}}
	board.Reconciled(ha, raise, next)
	b.Until("document.querySelector('.zones .leaving h3').textContent.startsWith('us-east-1c')")
	b.Until("document.querySelector('#now').textContent.includes('the leader moves first')")
	if b.Eval("window.same && document.activeElement.textContent") != "Check now" {
		t.Error("the page was loaded anew, or the focus is lost")
	}
	if len(b.Errors) > 0 {
		t.Errorf("the console shows errors: %s", b.Errors)
	}

	// A service that begins again knows nothing at first.
	board.Follow("", raise, nil)
	b.Until("document.getElementById('news').textContent.includes('no data for this page') && document.querySelectorAll('.zones > li').length === 3")
	board.Follow("", raise, described(ha))
	b.Until("document.getElementById('news').textContent === 'Live' && window.same")
}

// TestThePagesAreAccessible has others judge them, in light and dark, on a phone and beside it.
func TestThePagesAreAccessible(t *testing.T) {
	axe, err := os.ReadFile(testprocess.Built(t, "axe/axe.min.js", "bin/axe/axe.min.js"))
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
