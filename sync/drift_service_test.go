package sync

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/topology"
)

func TestNoDriftIsPostedOncePerCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		report := &drift.Report{PreviouslyApplied: true}
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { return reconcile.Result{Planned: reconcile.Planned{Drift: report}} }}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		said := func() (texts []string) {
			w.wall.mu.Lock()
			defer w.wall.mu.Unlock()
			for _, s := range w.wall.posted {
				if s.Context == "quorate/drift/one.example.com" {
					texts = append(texts, string(s.State)+": "+s.Description)
				}
			}
			return texts
		}
		time.Sleep(13 * time.Hour)
		synctest.Wait()
		if got := said(); len(got) != 1 || got[0] != "success: no drift" {
			t.Errorf("said %q", got)
		}
		subnet := topology.Ref{Kind: topology.KindSubnet, Name: "a.one.example.com"}
		w.mu.Lock()
		report = &drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{{Ref: subnet, Path: "dns64", Mode: "report", Risk: diff.RiskInPlace, Occurrence: drift.Occurrence{Since: time.Now()}}}}
		report.Correct.Value = "drift-0a"
		w.mu.Unlock()
		time.Sleep(15 * time.Minute)
		synctest.Wait()
		if got := w.wall.last("quorate/drift/one.example.com"); got.State != commitstatus.Failure || got.Description != "1 drifted: subnet/a dns64, since 01-01 13:00; commit it, or set quorate.dev/confirm: drift-0a [DriftBlocked]" {
			t.Errorf("said %+v", got)
		}
	})
}

// Whatever made the reconcile look, what it puts back is on record as drift; what a commit asks for is not.
func TestACorrectionIsOnRecordAsDrift(t *testing.T) {
	subnet := topology.Ref{Kind: topology.KindSubnet, Name: "a.one.example.com"}
	found := func(mode desired.DriftMode) *drift.Report {
		return &drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{{Ref: subnet, Path: "dns64", Mode: mode, Risk: diff.RiskInPlace}}}
	}
	steps := []order.Step{{Change: diff.Change{Ref: subnet, Effect: diff.InPlace}}}
	for name, c := range map[string]struct {
		report *drift.Report
		begun  string
		ended  string
	}{
		"a commit":                           {&drift.Report{}, "", "poll"},
		"a correction":                       {found(desired.FixDrift), "drift", "drift"},
		"drift that is left, with a commit":  {found(desired.ReportDrift), "", "poll"},
		"a service that tells no such thing": {nil, "", "poll"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				planned := reconcile.Planned{Drift: c.report, Steps: steps}
				if begun := newStartRecord(reconcile.Result{Planned: planned}.WithStatus(), "a", ""); begun.Trigger != c.begun {
					t.Errorf("begun as %+v", begun)
				}
				ended := &clerk{}
				w := &world{auditor: ended, answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
					return reconcile.Result{Planned: planned, Report: apply.Report{Outcomes: []apply.Outcome{{Ref: subnet, State: apply.Done, Acted: true}}}}
				}}}
				w.branch.push("1", map[string]string{"one": named("one.example.com")})
				serve(t, w)
				synctest.Wait()
				w.stop()
				synctest.Wait()
				if len(ended.records) != 1 || ended.records[0].Trigger != c.ended {
					t.Errorf("ended as %+v", ended.records)
				}
			})
		})
	}
}

func TestAClusterWithADriftScheduleIsNotCheckedWithAllOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		own := strings.Replace(named("own.example.com"), "metadata:\n", "metadata:\n  annotations:\n    quorate.dev/drift-schedule: \"0 * * * *\"\n", 1)
		w.branch.push("a", map[string]string{"one": named("one.example.com"), "own": own})
		serve(t, w)
		after(t, w, time.Second, "a one.example.com", "a own.example.com")
		after(t, w, 15*time.Minute, "a one.example.com")
		after(t, w, 46*time.Minute, "a one.example.com", "a one.example.com", "a one.example.com", "a one.example.com", "a one.example.com", "a own.example.com")
	})
}
