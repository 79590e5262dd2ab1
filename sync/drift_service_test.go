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
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit/recording"
)

func TestNoDriftStatusIsPostedOncePerCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		report := &drift.Report{PreviouslyApplied: true}
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { return reconcile.Result{Planned: planning.Planned{Drift: report}} }}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		driftStatuses := func() (texts []string) {
			env.poster.mu.Lock()
			defer env.poster.mu.Unlock()
			for _, s := range env.poster.posted {
				if s.Context == "quorate/drift/one.example.com" {
					texts = append(texts, string(s.State)+": "+s.Description)
				}
			}
			return texts
		}
		time.Sleep(13 * time.Hour)
		synctest.Wait()
		if got := driftStatuses(); len(got) != 1 || got[0] != "success: no drift" {
			t.Errorf("drift statuses = %q, want a single success", got)
		}
		subnet := topology.Ref{Kind: topology.KindSubnet, Name: "a.one.example.com"}
		env.mu.Lock()
		report = &drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{{Ref: subnet, Path: "dns64", Have: "true", Want: "false", Mode: "report", Risk: diff.RiskInPlace, Occurrence: drift.Occurrence{Since: time.Now()}}}}
		report.Correct.Value = "drift-0a"
		env.mu.Unlock()
		time.Sleep(15 * time.Minute)
		synctest.Wait()
		if got := env.poster.last("quorate/drift/one.example.com"); got.State != commitstatus.Failure || got.Description != "changed in AWS: subnet/a dns64 went from false to true; commit it, or set quorate.dev/confirm: drift-0a [DriftBlocked]" {
			t.Errorf("drift status = %+v, want a DriftBlocked failure for the subnet", got)
		}
	})
}

func TestANewerKopsInTheStateStoreFailsTheDriftStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		planned := planning.Planned{KopsDrift: condition.Of(condition.KopsVersionDiffers, "version", "1.37.9")}
		env := &testEnv{results: map[string]func() reconcile.Result{
			"one.example.com": func() reconcile.Result { return reconcile.Result{Planned: planned} },
		}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		synctest.Wait()
		got := env.poster.last("quorate/drift/one.example.com")
		if got.State != commitstatus.Failure || !strings.Contains(got.Description, "1.37.9") {
			t.Errorf("drift status = %+v, want a failure that names the version", got)
		}
	})
}

// A drift correction is audited with the trigger "drift", whatever started the reconcile. A change from a commit is not.
func TestDriftCorrectionIsAuditedWithTheDriftTrigger(t *testing.T) {
	subnet := topology.Ref{Kind: topology.KindSubnet, Name: "a.one.example.com"}
	found := func(mode desired.DriftMode) *drift.Report {
		return &drift.Report{PreviouslyApplied: true, Findings: []drift.Finding{{Ref: subnet, Path: "dns64", Have: "true", Want: "false", Mode: mode, Risk: diff.RiskInPlace}}}
	}
	steps := []order.Step{{Change: diff.Change{Ref: subnet, Effect: diff.InPlace}}}
	for name, c := range map[string]struct {
		report       *drift.Report
		startTrigger string
		endTrigger   string
	}{
		"a commit":                           {&drift.Report{}, "", "poll"},
		"a correction":                       {found(desired.FixDrift), "drift", "drift"},
		"drift that is left, with a commit":  {found(desired.ReportDrift), "", "poll"},
		"a service that tells no such thing": {nil, "", "poll"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				planned := planning.Planned{Drift: c.report, Steps: steps}
				if record := recording.NewStartRecord(built(reconcile.Result{Planned: planned}), "a"); record.Trigger != c.startTrigger {
					t.Errorf("the start record has the wrong trigger: %+v", record)
				}
				recorder := &fakeAuditor{}
				env := &testEnv{auditor: recorder, results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
					return reconcile.Result{Planned: planned, Report: apply.Report{Outcomes: []apply.Outcome{{Ref: subnet, State: apply.Done, Acted: true}}}}
				}}}
				env.branch.push("1", map[string]string{"one": manifestNamed("one.example.com")})
				startLoop(t, env)
				synctest.Wait()
				env.stop()
				synctest.Wait()
				if len(recorder.records) != 1 || recorder.records[0].Trigger != c.endTrigger {
					t.Errorf("want one final record with the expected trigger, got %+v", recorder.records)
				}
			})
		})
	}
}

func TestClusterDriftScheduleOverridesTheGlobalOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		own := strings.Replace(manifestNamed("own.example.com"), "metadata:\n", "metadata:\n  annotations:\n    quorate.dev/drift-schedule: \"0 * * * *\"\n", 1)
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com"), "own": own})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a one.example.com", "a own.example.com")
		expectRunsAfter(t, env, 15*time.Minute, "a one.example.com")
		expectRunsAfter(t, env, 46*time.Minute, "a one.example.com", "a one.example.com", "a one.example.com", "a one.example.com", "a one.example.com", "a own.example.com")
	})
}
