package recording

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

func TestTheServiceAuditsACommandThatWasKilled(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	planFor := func(subnet string) planning.Planned {
		change := diff.Change{Ref: topology.Ref{Kind: topology.KindSubnet, Name: subnet}, Effect: diff.InPlace}
		return planning.Planned{Steps: []order.Step{{Change: change}}}
	}

	ctx := t.Context()
	cluster := desired.Cluster{Name: "ha.example.com"}
	store := state.New(&statetest.Bucket{}, cluster.Name+"/")

	// The command applies one plan. Its record is written even after Ctrl-C.
	first := planFor("a")
	log := NewCommandLog(store, "ada", audit.Invocation{Command: "quorate apply", LocalCommit: "unpushed"})
	check(log.Begin(ctx, &first))
	check(log.RecordStart(ctx, reconcile.Result{Planned: first}, ""))

	done := apply.Outcome{
		Ref:          first.Steps[0].Change.Ref,
		State:        apply.Done,
		Requests:     []awsapi.Request{{Operation: "ModifySubnetAttribute", ID: "request-1"}},
		RequestCount: 1,
	}
	stopped, stop := context.WithCancel(ctx)
	stop()
	log.RecordReconcile(stopped, cluster, built(reconcile.Result{Report: apply.Report{Outcomes: []apply.Outcome{done}}}), time.Now())

	// It is killed during the next plan.
	check(log.RecordStart(ctx, reconcile.Result{Planned: planFor("b")}, ""))

	// A service starts later.
	spool := statetest.Document(t, filepath.Join(t.TempDir(), "audit.json"))
	auditLog := audit.Open(audit.Config{Outbox: outbox.New(), State: spool})
	pause, err := store.PauseState(ctx)
	check(err)

	head := strings.Repeat("a", 40)
	appender := NewAppender(auditLog, nil, nil)
	check(appender.AppendCommands(ctx, store, cluster.Name, head, pause.NewestRecord))

	var queued struct{ Backlog []audit.Record }
	state.Load(spool, &queued)

	var got []string
	for _, record := range queued.Backlog {
		if record.Commit != head {
			t.Errorf("commit = %q, want the service's", record.Commit)
		}

		step := record.Steps[0]
		words := []string{record.Author, record.Invocation.LocalCommit, step.Ref, step.State}
		for _, request := range step.Requests {
			words = append(words, request.ID)
		}
		got = append(got, strings.Join(words, " "))
	}

	want := []string{"ada unpushed subnet/a planned", "ada unpushed subnet/a done request-1", "ada unpushed subnet/b planned"}
	if difference := cmp.Diff(want, got); difference != "" {
		t.Errorf("records (-want +got):\n%s", difference)
	}
}

func TestDroppedPausesAreAudited(t *testing.T) {
	ctx := t.Context()
	store := state.New(&statetest.Bucket{}, "ha/")
	for i := range 203 {
		if _, err := store.SetPause(ctx, state.Request{Reason: fmt.Sprint("incident ", i), By: "ada"}); err != nil {
			t.Fatal(err)
		}
	}
	pause, err := store.PauseState(ctx)
	if err != nil {
		t.Fatal(err)
	}

	spool := statetest.Document(t, filepath.Join(t.TempDir(), "audit.json"))
	auditLog := audit.Open(audit.Config{Outbox: outbox.New(), State: spool})
	appender := NewAppender(auditLog, nil, slog.New(slog.DiscardHandler))
	if err := appender.AppendPauses(ctx, store, "ha", strings.Repeat("a", 40), pause.Unaudited[:1]); err != nil {
		t.Fatal(err)
	}

	var queued struct{ Backlog []audit.Record }
	state.Load(spool, &queued)
	if got, want := queued.Backlog[0].Reason, "(the 3 pauses and resumes before this one were dropped) pause incident 3"; got != want {
		t.Errorf("reason = %q, want %q", got, want)
	}
}
