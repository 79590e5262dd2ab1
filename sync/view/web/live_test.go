package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// busy is a board with a cluster in every state, of which ha rolls.
func busy(t *testing.T) *Board {
	t.Helper()
	b := board(t)
	b.now = func() time.Time { return time.Now().Add(-20 * time.Second) }
	b.SetHead("", raise, described(ha, "canary.example.com", "edge.example.com", "shop.example.com", "staging.example.com"))
	before := ended(audit.Changed, "")
	before.Began, before.Ended = time.Now().Add(-5*time.Hour), time.Now().Add(-5*time.Hour+time.Minute)
	b.SetPlan(planned().Render())
	must(t, b.heardBy(&paper{}).Record(t.Context(), before))
	rolls, whole := roll(), roll()
	for i, of := range []reconcile.Result{rolls, whole} {
		for j := range of.Report.Status.Nodes {
			of.Report.Status.Nodes[j].Launched = time.Now().Add(-time.Duration(9*i+j+3) * 24 * time.Hour)
		}
	}
	b.reconciled(ha, raise, rolls)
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
	b.reconciled("canary.example.com", raise, whole)
	b.reconciled("staging.example.com", raise, whole)
	b.reconciled("edge.example.com", raise, whole)
	b.reconciled("edge.example.com", raise, reconcile.Result{Err: fmt.Errorf("AWS does not answer: no route to host")})
	stuck := whole
	stuck.Report.NotReady = []condition.Condition{condition.Of(condition.ApprovalsMissing, "risk", "quorum-affecting", "environment", "production", "needed", 2, "whose", "", "has", 1).WithSince(time.Now().Add(-50 * time.Minute))}
	b.reconciled("shop.example.com", raise, stuck)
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
