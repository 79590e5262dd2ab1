package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/report/rollouts"
)

// boardWithAllStates returns a board with a cluster in every state. The cluster ha is in a rollout.
func boardWithAllStates(t *testing.T) *Board {
	t.Helper()
	b := newTestBoard(t)
	b.now = func() time.Time { return time.Now().Add(-20 * time.Second) }
	b.SetHead(headCommit, unitsFor(ha, "canary.example.com", "edge.example.com", "shop.example.com", "staging.example.com"))
	earlierRun := finishedRecord(audit.Changed, "")
	earlierRun.Began, earlierRun.Ended = time.Now().Add(-5*time.Hour), time.Now().Add(-5*time.Hour+time.Minute)
	must(t, b.auditLog().Record(t.Context(), earlierRun))
	rolling, synced := rollingResult(), rollingResult()
	for i, result := range []reconcile.Result{rolling, synced} {
		for j := range result.Report.ControlPlane.Nodes {
			result.Report.ControlPlane.Nodes[j].Launched = time.Now().Add(-time.Duration(9*i+j+3) * 24 * time.Hour)
		}
	}
	b.setResult(ha, headCommit, rolling)
	b.SetRollouts(ha, []rollouts.Record{{
		ID: "A", Cluster: ha, Commit: commit, Change: "upgrade Kubernetes from 1.35.5 to 1.36.3", State: rollouts.InProgress, Created: noon, Started: noon,
		PullRequest: cause.PullRequest{Number: 7, URL: "https://git.example.com/pulls/7"}, Approvers: "ada", Instances: 5, Replaced: 1, LowestQuorum: rollouts.Quorum{Healthy: 2, Members: 3},
		Diff: []rollouts.DiffLine{{Resource: "cluster", Field: "spec.kubernetesVersion", Old: "1.35.5", New: "1.36.3"}}, Remaining: []string{"i-1"},
		Reason: rollouts.Reason{Code: condition.CodeInstanceDraining, Message: "draining"}, Published: rollouts.Published{Start: true},
	}})
	b.SetAuditFailure(condition.Of(condition.AuditLogNotPushed, "records", "1 record", "why", "permission denied"))
	synced.Planned.Cluster.Region, synced.Planned.Plan.Changes, synced.Planned.Rollout.Stages, synced.Report.Outcomes = "eu-central-1", nil, nil, nil
	synced.Report.ControlPlane.Etcd[0] = synced.Report.ControlPlane.Etcd[1]
	synced.Report.ControlPlane.Etcd[0].Name = "events"
	b.setResult("canary.example.com", headCommit, synced)
	b.setResult("staging.example.com", headCommit, synced)
	b.setResult("edge.example.com", headCommit, synced)
	b.setResult("edge.example.com", headCommit, reconcile.Result{Err: fmt.Errorf("AWS does not answer: no route to host")})
	blocked := synced
	blocked.Report.NotReady = []condition.Condition{condition.Of(condition.DestroysTooMuch, "destroys", 12, "resources", 64, "environment", "production", "most", 10).WithSince(time.Now().Add(-50 * time.Minute))}
	b.setResult("shop.example.com", headCommit, blocked)
	return b
}

// startSite serves the UI until the test ends, and returns its URL. Open event streams are closed at cleanup.
func startSite(t *testing.T, c Config) string {
	t.Helper()
	return startSiteWith(t, func(string) Config { return c })
}

func startSiteWith(t *testing.T, config func(url string) Config) string {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	address := "http://" + server.Listener.Addr().String()
	c := config(address)
	c.Health = newHealthy(t)
	c.Metrics = http.NotFoundHandler()
	if c.Plans == nil {
		c.Plans = newTestPlans(t)
	}
	if c.Check == nil {
		c.Check = func(string, string) {}
	}
	server.Config.Handler = Handler(c)
	ctx, stop := context.WithCancel(t.Context())
	server.Config.BaseContext = func(net.Listener) context.Context { return ctx }
	server.Start()
	t.Cleanup(func() { stop(); server.Close() })
	return address
}
