package sync

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/status"
)

// fakeAuditor is an in-memory audit.Recorder.
type fakeAuditor struct {
	mu             sync.Mutex
	begun, records []audit.Record
	ended          []string
	beginErr       error
}

func (c *fakeAuditor) Begin(r audit.Record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begun = append(c.begun, r)
	return c.beginErr
}

func (c *fakeAuditor) Record(_ context.Context, r audit.Record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.records = append(c.records, r)
	return nil
}

func (c *fakeAuditor) Forget(cluster string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = append(c.ended, "forget "+cluster)
	return nil
}

func (c *fakeAuditor) Interrupt(_ context.Context, cluster, reason string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = append(c.ended, "interrupt "+cluster+": "+reason)
	return nil
}

func (c *fakeAuditor) Changes(context.Context, string, ...string) (int, error) { return 0, nil }

func TestEveryReconcileIsReportedToTheAuditor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vpc := topology.Ref{Kind: topology.KindVPC, Name: "a.example.com"}
		c := &fakeAuditor{}
		env := &testEnv{auditor: c, results: map[string]func() reconcile.Result{
			"a.example.com": func() reconcile.Result {
				return reconcile.Result{Report: apply.Report{Outcomes: []apply.Outcome{{Ref: vpc, State: apply.Done, Acted: true}}}}
			},
			"c.example.com": func() reconcile.Result { return reconcile.Result{Err: errors.New("a bug")} },
		}}
		env.branch.push("1", map[string]string{"a": manifestNamed("a.example.com"), "b": manifestNamed("b.example.com"), "c": manifestNamed("c.example.com")})
		startLoop(t, env)
		synctest.Wait()
		env.stop()
		synctest.Wait()
		if len(c.records) != 1 || c.records[0].Cluster != "a.example.com" || c.records[0].Commit != strings.Repeat("1", 40) || c.records[0].Trigger != "poll" || c.records[0].Manifest == "" {
			t.Errorf("records = %+v, want one for a.example.com, triggered by a poll", c.records)
		}
		for _, want := range []string{"forget b.example.com", "interrupt c.example.com: a bug"} {
			if !strings.Contains(strings.Join(c.ended, "\n"), want) {
				t.Errorf("auditor calls = %q, want them to include %q", c.ended, want)
			}
		}
	})
}

// built returns the result with its status, as a reconcile does.
func built(r reconcile.Result) reconcile.Result {
	r.Status = status.Build(r.StatusInput())
	return r
}

// A service can lose the lead in the middle of a reconcile. From then on it writes no audit log, like one that only plans.
func TestNothingStartsInAServiceThatWritesNoAuditLog(t *testing.T) {
	source := gitSource{term: openRealTerm(t, Config{PlanOnly: true, Repository: repositoryAt("/srv/git/clusters", host.Config{})})}

	err := source.RecordStart(t.Context(), reconcile.Result{}, "3f2a91c")

	if !errors.Is(err, report.ErrNotLeader) {
		t.Errorf("RecordStart() = %v, want %v", err, report.ErrNotLeader)
	}
}

// kindCollector is a receiver that keeps the kinds of its notices.
type kindCollector struct{ kinds []notify.Kind }

func (*kindCollector) Service() string { return "test" }

func (c *kindCollector) Send(_ context.Context, notice notify.Notice) error {
	c.kinds = append(c.kinds, notice.Kind)
	return nil
}

func TestAForgedAuditRecordIsLoggedAndNotified(t *testing.T) {
	var logged strings.Builder
	var received kindCollector
	commits := newTwoCommits(t)
	r := openRealTerm(t, Config{
		Repository: RepositoryConfig{Git: gitrepo.Config{URL: commits.url}},
		Receivers:  []notify.Receiver{&received},
		Log:        slog.New(slog.NewTextHandler(&logged, nil)),
	})
	must(r.git.Head(t.Context()))

	change := audit.Record{Cluster: "ha", Commit: commits.newer, Result: audit.Changed}
	forge := func(notes *gitrepo.Notes) error { return notes.Put("audit/records/ha/00000/002.json", []byte("{}\n")) }
	if err := r.out.Audit.Record(t.Context(), change); err != nil {
		t.Fatal(err)
	}
	if err := r.git.WriteNotes(t.Context(), audit.Ref, forge); err != nil {
		t.Fatal(err)
	}
	if err := r.out.Audit.Record(t.Context(), change); err != nil {
		t.Fatal(err)
	}

	// An outbox that stops delivers what is queued.
	stopped, stop := context.WithCancel(t.Context())
	stop()
	r.out.Deliver(stopped)

	if !strings.Contains(logged.String(), "tampered") {
		t.Errorf("log = %q, want a line about tampering", logged.String())
	}
	if len(received.kinds) != 1 || received.kinds[0] != notify.Audit {
		t.Errorf("notifications = %v, want one about the audit log", received.kinds)
	}
}
