package drift

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

var (
	noon        = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	workerGroup = topology.AutoScalingGroup{Name: "nodes.ha.example.com", Role: topology.Worker, Ownership: topology.Owned}
	testSubnet  = topology.Subnet{Name: "a.ha.example.com", Ownership: topology.Owned}
	maxRaised   = diff.Change{Ref: workerGroup.Ref(), Effect: diff.InPlace, Want: workerGroup, Have: workerGroup,
		Fields: []diff.FieldChange{{Path: "max", Have: "40", Want: "3", Effect: diff.InPlace}}}
	extraSubnet = diff.Change{Ref: testSubnet.Ref(), Effect: diff.Delete, Have: testSubnet}
)

func planOf(changes ...diff.Change) diff.Plan { return diff.Plan{Changes: changes} }

// classify calls Classify as if the manifests had been fully applied. Each change in the plan must have a single part.
func classify(plan diff.Plan, policy desired.DriftPolicy, history History, now time.Time) (diff.Plan, Report) {
	in := driftInput(desired.Cluster{Policy: desired.Policy{Drift: policy}}, plan, now)
	history.Applied = Applied{Key: Key(in.Cluster), Done: true}
	history.Serial = max(history.Serial, 1)
	return Classify(in, history)
}

func driftInput(c desired.Cluster, plan diff.Plan, now time.Time) Input {
	return Input{
		Cluster: c, IDs: topology.Bindings{testSubnet.Ref(): "subnet-1"}, Plan: plan, Confirmations: new(confirm.Ledger), Now: now,
		Replan: func(map[topology.Ref][]string) diff.Plan { return diff.Plan{} },
	}
}

func changeRefs(changes []diff.Change) []string {
	var names []string
	for _, c := range changes {
		names = append(names, c.Ref.String())
	}
	return names
}

func TestDriftPolicyAppliesToEachRiskClass(t *testing.T) {
	for _, c := range []struct {
		policy           desired.DriftPolicy
		applied, blocked []string
		state            commitstatus.State
	}{
		{"", []string{"autoscaling-group/nodes.ha.example.com", "subnet/a.ha.example.com"}, nil, commitstatus.Pending},
		{"fix, destructive=report", []string{"autoscaling-group/nodes.ha.example.com"}, []string{"subnet/a.ha.example.com"}, commitstatus.Failure},
		{"report, destructive=fix", []string{"subnet/a.ha.example.com"}, []string{"autoscaling-group/nodes.ha.example.com"}, commitstatus.Failure},
	} {
		plan, report := classify(planOf(maxRaised, extraSubnet), c.policy, History{}, noon)
		if d := cmp.Diff(c.applied, changeRefs(plan.Changes)) + cmp.Diff(c.blocked, changeRefs(report.Blocked)); d != "" {
			t.Errorf("policy %s: applied and blocked changes (-want +got):\n%s", c.policy, d)
		}
		if state, text := report.Status("ha.example.com"); state != c.state || !strings.Contains(text, "autoscaling-group/nodes max") || !strings.Contains(text, "subnet/a was added") {
			t.Errorf("policy %s: unexpected status %s: %s", c.policy, state, text)
		}
	}
}

// A change is not applied while a change that it depends on waits for confirmation.
func TestDependentsOfABlockedChangeAreBlocked(t *testing.T) {
	vpc := topology.VPC{Name: "ha.example.com", Ownership: topology.Owned}
	subnet, securityGroup := topology.Subnet{Name: "a.ha.example.com", VPC: vpc.Ref()}, topology.SecurityGroup{Name: "nodes.ha.example.com", VPC: vpc.Ref()}
	missing := diff.Change{Ref: vpc.Ref(), Effect: diff.Create, Want: vpc}
	for name, c := range map[string]struct {
		plan   diff.Plan
		policy desired.DriftPolicy
	}{
		"made in something that is not made":           {planOf(missing, diff.Change{Ref: subnet.Ref(), Effect: diff.InPlace, Want: subnet, Have: subnet, Fields: []diff.FieldChange{{Path: "tags[Name]", Effect: diff.InPlace}}}), "fix, in place=report"},
		"ended while something in it is left alone":    {planOf(diff.Change{Ref: vpc.Ref(), Effect: diff.Delete, Have: vpc}, diff.Change{Ref: securityGroup.Ref(), Effect: diff.InPlace, Want: securityGroup, Have: securityGroup, Fields: []diff.FieldChange{{Path: "tags[Name]", Effect: diff.InPlace}}}), "fix, metadata=report"},
		"a setting ended with something left as it is": {planOf(diff.Change{Ref: securityGroup.Ref(), Effect: diff.Delete, Have: securityGroup}, diff.Change{Ref: topology.Ref{Kind: topology.KindSecurityGroupRule, Name: "r"}, Effect: diff.Delete, Have: topology.SecurityGroupRule{Group: securityGroup.Ref()}}), "fix, destructive=report"},
	} {
		plan, report := classify(c.plan, c.policy, History{}, noon)
		if !plan.Empty() || len(report.Blocked) != 2 || slices.ContainsFunc(report.Findings, func(f Finding) bool { return !f.Blocked() }) {
			t.Errorf("%s: applied %q and blocked %q, want both changes blocked", name, changeRefs(plan.Changes), changeRefs(report.Blocked))
		}
	}
}

func TestScheduledInstanceReplacementIsNotDrift(t *testing.T) {
	due := diff.Change{Ref: workerGroup.Ref(), Effect: diff.Roll, Want: workerGroup, Have: workerGroup,
		Fields: []diff.FieldChange{{Path: diff.InstancesField, Effect: diff.Roll}},
		Old:    []diff.OldInstance{{Reason: "launched before 2026-11-21T11:00:00Z (quorate.dev/roll-at)"}}}
	plan, report := classify(planOf(due), "report", History{}, noon)
	if len(plan.Changes) != 1 || len(report.Findings) > 0 {
		t.Errorf("applied %q with findings %+v, want one change and no findings", changeRefs(plan.Changes), report.Findings)
	}
	due.Old = append(due.Old, diff.OldInstance{Outdated: true})
	if plan, report := classify(planOf(due), "report", History{}, noon); !plan.Empty() || len(report.Findings) != 1 {
		t.Errorf("with an outdated instance: applied %q with findings %+v, want no changes and one finding", changeRefs(plan.Changes), report.Findings)
	}
}

// Recreating a control-plane group restores its etcd member, unless the member's volume is gone too.
func TestRecreatingAControlPlaneGroupAffectsQuorumOnlyIfItsVolumeIsLost(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "master-a.masters.ha.example.com", Role: topology.ControlPlane, Zones: []string{"a"}}
	volume := topology.Volume{Name: "a.etcd-main.ha.example.com", EtcdCluster: "main", Member: "a", Zone: "a"}
	lost := func(r topology.Resource) diff.Change { return diff.Change{Ref: r.Ref(), Effect: diff.Create, Want: r} }
	for name, c := range map[string]struct {
		plan    diff.Plan
		blocked int
	}{
		"the group":                {planOf(lost(group)), 0},
		"the volume":               {planOf(lost(volume)), 1},
		"the group and its volume": {planOf(lost(group), lost(volume)), 2},
	} {
		if plan, report := classify(c.plan, "fix, quorum-affecting=report", History{}, noon); len(report.Blocked) != c.blocked || len(plan.Changes)+c.blocked != len(c.plan.Changes) {
			t.Errorf("%s: wrong changes blocked: applied %q, blocked %q", name, changeRefs(plan.Changes), changeRefs(report.Blocked))
		}
	}
}

func TestTruncatedStatusKeepsTheIDOneFieldAndTheCode(t *testing.T) {
	for code, f := range map[condition.MessageID]Finding{
		condition.DriftCorrecting: {Mode: desired.FixDrift},
		condition.DriftBlocked:    {Mode: desired.ReportDrift},
		condition.DriftReturns:    {Mode: desired.ReportDrift, Occurrence: Occurrence{Recurring: true}},
		condition.DriftForbidden:  {Mode: desired.ReportDrift},
	} {
		f.Ref, f.Path, f.Event = maxRaised.Ref, "max", &Event{By: "user/alice"}
		report := Report{Findings: slices.Repeat([]Finding{f}, 20), Refused: code == condition.DriftForbidden}
		if code == condition.DriftBlocked || code == condition.DriftReturns {
			report.Correct.Value = "drift-0123456789ab"
		}
		_, text := report.Status("ha.example.com")
		for _, want := range []string{report.Correct.Value, "autoscaling-group/nodes max", " [" + string(condition.Of(code).Code) + "]"} {
			if !strings.Contains(text, want) {
				t.Errorf("%q lacks %q", text, want)
			}
		}
	}
}

func TestForbiddenDriftFailsAndStopsAllCorrections(t *testing.T) {
	forbidden := diff.Change{Ref: testSubnet.Ref(), Effect: diff.Forbid, Want: testSubnet, Have: testSubnet, Fields: []diff.FieldChange{{Path: "zone", Effect: diff.Forbid}}}
	plan, report := classify(planOf(forbidden, maxRaised), "", History{}, noon)
	state, text := report.Status("ha.example.com")
	if len(plan.Changes) != 2 || report.CountCorrections() > 0 || state != commitstatus.Failure || !strings.Contains(text, "subnet/a zone") {
		t.Errorf("status = %s: %s, plan = %q; want a failure for the subnet's zone, both changes and no corrections", state, text, changeRefs(plan.Changes))
	}
}

// checksUntilBlocked repeats the same drift after each correction, with the given interval between checks. It returns the number
// of the first check that does not correct the drift, or 0 if all of them do.
func checksUntilBlocked(interval time.Duration, checks int) (blockedAt int) {
	history, now := History{}, noon
	for check := range checks {
		plan, report := classify(planOf(maxRaised), "", history, now)
		history = history.withFindings(report.Findings, now)
		if plan.Empty() {
			return check + 1
		}
		history = history.withCorrections(report.Findings, now)
		history = history.withFindings(nil, now) // the next observation finds no drift
		now = now.Add(interval)
	}
	return 0
}

func TestRecurringDriftIsBlockedAfterTwoCorrections(t *testing.T) {
	for interval, want := range map[time.Duration]int{
		10 * time.Minute: 3,
		8 * time.Hour:    3,
		20 * time.Hour:   0, // the first correction is over a day old at the third check
		2 * time.Minute:  3,
	} {
		if got := checksUntilBlocked(interval, 10); got != want {
			t.Errorf("drift every %s: blocked at check %d, want %d", interval, got, want)
		}
	}
}

// Drift that AWS still shows just after a correction is a stale read, and does not count as recurring. Drift that persists
// through minutes of corrections does.
func TestStaleReadsDoNotCountAsRecurringDrift(t *testing.T) {
	history, now := History{}, noon
	for range 3 {
		plan, report := classify(planOf(maxRaised), "", history, now)
		if plan.Empty() {
			t.Fatal("the correction was blocked after only a few stale reads")
		}
		history = history.withFindings(report.Findings, now).withCorrections(report.Findings, now)
		now = now.Add(5 * time.Second)
	}
	for range 60 {
		plan, report := classify(planOf(maxRaised), "", history, now)
		if plan.Empty() {
			return
		}
		history = history.withFindings(report.Findings, now).withCorrections(report.Findings, now)
		now = now.Add(5 * time.Second)
	}
	t.Error("drift that returned every 5 s for five minutes is still corrected, want it blocked")
}

func TestRecurringDriftStaysBlockedUntilItIsResolved(t *testing.T) {
	history := History{Corrected: map[string][]time.Time{"autoscaling-group/nodes.ha.example.com max": {noon.Add(-time.Hour), noon.Add(-30 * time.Minute)}}}
	now := noon
	for range 5 {
		plan, report := classify(planOf(maxRaised), "", history, now)
		if state, text := report.Status("ha.example.com"); !plan.Empty() || state != commitstatus.Failure || !strings.Contains(text, "has returned 2 times") {
			t.Fatalf("at %s: status = %s: %s; want a failure for recurring drift, and no correction", now, state, text)
		}
		history, now = history.withFindings(report.Findings, now), now.Add(24*time.Hour)
	}
	history = history.withFindings(nil, now)
	if plan, _ := classify(planOf(maxRaised), "", history, now.Add(48*time.Hour)); plan.Empty() {
		t.Error("the correction is blocked after two days without drift, want it applied")
	}
}

func TestRecurringDriftIsCorrectedOnlyWithItsConfirmation(t *testing.T) {
	corrections := []time.Time{noon.Add(-time.Hour), noon.Add(-30 * time.Minute)}
	history := History{Serial: 1, Corrected: map[string][]time.Time{"autoscaling-group/nodes.ha.example.com max": corrections}}
	_, blocked := classify(planOf(maxRaised), "", history, noon)
	history = history.withFindings(blocked.Findings, noon)
	history.Applied = Applied{Key: Key(desired.Cluster{}), Done: true}

	// The history is read from its stored form, as after a restart.
	stored, err := json.Marshal(history)
	if err != nil {
		t.Fatal(err)
	}
	var loaded History
	if err := json.Unmarshal(stored, &loaded); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]bool{"drift-000000000000": false, blocked.Correct.ID: true} {
		in := driftInput(desired.Cluster{}, planOf(maxRaised), noon)
		in.Confirmations.ConfirmationIDs = []string{id}
		plan, _ := Classify(in, loaded)
		if corrected := !plan.Empty(); corrected != want {
			t.Errorf("with the confirmation %q: corrected = %t, want %t", id, corrected, want)
		}
	}
}

func TestDriftKeepsItsFirstSeenTime(t *testing.T) {
	_, first := classify(planOf(maxRaised), "report", History{}, noon)
	_, later := classify(planOf(maxRaised), "report", History{}.withFindings(first.Findings, noon), noon.Add(time.Hour))
	if got := later.Oldest(); !got.Equal(noon) {
		t.Errorf("oldest finding is from %s, want noon", got)
	}
	if _, text := later.Status("ha.example.com"); text != "changed in AWS: autoscaling-group/nodes max went from 3 to 40; commit it, or set quorate.dev/confirm: "+first.Correct.ID+" [DriftBlocked]" {
		t.Error(text)
	}
	if got := later.Findings[0].Describe(); got != "autoscaling-group/nodes.ha.example.com max went from 3 to 40, since 2026-11-21T12:00:00Z" {
		t.Error(got)
	}
}

func exampleCluster(t *testing.T) desired.Cluster {
	t.Helper()
	return sketchtest.Cluster(t, string(examples.HA))
}

func TestKeyChangesWithTheManifestOrTheSecrets(t *testing.T) {
	c := exampleCluster(t)
	keys := map[string]bool{}
	for _, change := range []func(*desired.Cluster){
		func(*desired.Cluster) {}, func(*desired.Cluster) {},
		func(c *desired.Cluster) { c.SpecDigest = "other" },
		func(c *desired.Cluster) { c.SecretsDigest = "rotated" },
	} {
		other := c
		change(&other)
		key := Key(other)
		if len(key) != 16 {
			t.Fatal(key)
		}
		keys[key] = true
	}
	if len(keys) != 3 {
		t.Errorf("%d keys, want 3", len(keys))
	}
}

func TestCorruptHistoryIsReset(t *testing.T) {
	c := exampleCluster(t)
	tracker := newTracker(t.TempDir())
	check := func(at time.Time) Report {
		_, r := evaluate(t, tracker, c, planOf(maxRaised), at)
		return r
	}
	check(noon)
	if got := check(noon.Add(time.Hour)).Oldest(); !got.Equal(noon) {
		t.Errorf("oldest finding is from %s, want noon", got)
	}
	if err := os.WriteFile(string(tracker.Store.(File)), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	later := noon.Add(2 * time.Hour)
	if r := check(later); !r.Oldest().Equal(later) || r.SaveError != "" {
		t.Errorf("oldest finding is from %s, save error = %s; want the time of the last check and no error", r.Oldest(), r.SaveError)
	}
}

func TestHistorySaveFailureIsReported(t *testing.T) {
	c := exampleCluster(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	tracker := newTracker(file)
	_, report := evaluate(t, tracker, c, planOf(maxRaised), noon)
	if state, text := report.Status(c.Name); state != commitstatus.Error || !strings.Contains(text, "the drift record cannot be saved") {
		t.Errorf("status = %s: %s; want an error about the drift record", state, text)
	}
}

func TestDriftClassesMatchRiskClasses(t *testing.T) {
	var classes []string
	for r := diff.RiskMetadata; r <= diff.RiskDestructive; r++ {
		classes = append(classes, r.String())
	}
	if d := cmp.Diff(desired.DriftClasses, classes); d != "" {
		t.Error(d)
	}
}

func newTracker(dir string) *Tracker {
	noEvents := func(context.Context, topology.Kind, string, time.Time) ([]Event, error) { return nil, nil }
	return &Tracker{Role: Service, Store: File(filepath.Join(dir, "drift.json")), Log: slog.New(slog.DiscardHandler), Events: noEvents}
}

func evaluate(t *testing.T, tracker *Tracker, c desired.Cluster, plan diff.Plan, now time.Time) (diff.Plan, Report) {
	t.Helper()
	plan, report, err := tracker.Evaluate(t.Context(), driftInput(c, plan, now))
	if err != nil {
		t.Fatal(err)
	}
	return plan, report
}

func TestReturningDriftValueGetsANewConfirmationID(t *testing.T) {
	history := History{Serial: 1}
	var ids []string
	for _, size := range []string{"40", "40", "41", "40"} {
		change := maxRaised
		change.Fields = []diff.FieldChange{{Path: "max", Have: size, Want: "3", Effect: diff.InPlace}}
		_, report := classify(planOf(change), "report", history, noon)
		history = history.withFindings(report.Findings, noon)
		ids = append(ids, report.Correct.ID)
	}
	if ids[0] != ids[1] || len(slices.Compact(slices.Sorted(slices.Values(ids)))) != 3 {
		t.Errorf("the IDs are %q; want only the first two to be equal", ids)
	}
}
