package drift

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/topology"
)

var (
	noon    = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	aGroup  = topology.AutoScalingGroup{Name: "nodes.ha.example.com", Role: topology.Worker, Ownership: topology.Owned}
	aSubnet = topology.Subnet{Name: "a.ha.example.com", Ownership: topology.Owned}
	raised  = diff.Change{Ref: aGroup.Ref(), Effect: diff.InPlace, Want: aGroup, Have: aGroup,
		Fields: []diff.FieldChange{{Path: "max", Have: "40", Want: "3", Effect: diff.InPlace}}}
	strange = diff.Change{Ref: aSubnet.Ref(), Effect: diff.Delete, Have: aSubnet}
)

func planOf(changes ...diff.Change) diff.Plan { return diff.Plan{Changes: changes} }

// classify is for manifests that were fully applied, and for changes with one part each.
func classify(plan diff.Plan, policy desired.DriftPolicy, history History, now time.Time) (diff.Plan, Report) {
	in := driftInput(desired.Cluster{Policy: desired.Policy{Drift: policy}}, plan, now)
	history.Applied = Applied{Key: Key(in.Cluster), Done: true}
	history.Serial = max(history.Serial, 1)
	return Classify(in, history)
}

func driftInput(c desired.Cluster, plan diff.Plan, now time.Time) Input {
	return Input{
		Cluster: c, IDs: topology.Bindings{aSubnet.Ref(): "subnet-1"}, Plan: plan, Confirmations: new(confirm.Ledger), Now: now,
		Replan: func(map[topology.Ref][]string) diff.Plan { return diff.Plan{} },
	}
}

func refs(changes []diff.Change) []string {
	var names []string
	for _, c := range changes {
		names = append(names, c.Ref.String())
	}
	return names
}

func TestEachClassIsTreatedAsThePolicySays(t *testing.T) {
	for _, c := range []struct {
		policy        desired.DriftPolicy
		left, blocked []string
		word          commitstatus.State
	}{
		{"", []string{"autoscaling-group/nodes.ha.example.com", "subnet/a.ha.example.com"}, nil, commitstatus.Pending},
		{"fix, destructive=report", []string{"autoscaling-group/nodes.ha.example.com"}, []string{"subnet/a.ha.example.com"}, commitstatus.Failure},
		{"report, destructive=fix", []string{"subnet/a.ha.example.com"}, []string{"autoscaling-group/nodes.ha.example.com"}, commitstatus.Failure},
	} {
		plan, report := classify(planOf(raised, strange), c.policy, History{}, noon)
		if d := cmp.Diff(c.left, refs(plan.Changes)) + cmp.Diff(c.blocked, refs(report.Blocked)); d != "" {
			t.Errorf("%s: %s", c.policy, d)
		}
		if word, text := report.Status("ha.example.com"); word != c.word || !strings.Contains(text, "autoscaling-group/nodes max") || !strings.Contains(text, "subnet/a is there") {
			t.Errorf("%s: %s: %s", c.policy, word, text)
		}
	}
}

// What cannot be made without something that waits for people waits with it.
func TestWhatLeansOnABlockedChangeIsBlockedToo(t *testing.T) {
	vpc := topology.VPC{Name: "ha.example.com", Ownership: topology.Owned}
	lower, upper := topology.Subnet{Name: "a.ha.example.com", VPC: vpc.Ref()}, topology.SecurityGroup{Name: "nodes.ha.example.com", VPC: vpc.Ref()}
	missing := diff.Change{Ref: vpc.Ref(), Effect: diff.Create, Want: vpc}
	for name, c := range map[string]struct {
		plan   diff.Plan
		policy desired.DriftPolicy
	}{
		"made in something that is not made":           {planOf(missing, diff.Change{Ref: lower.Ref(), Effect: diff.InPlace, Want: lower, Have: lower, Fields: []diff.FieldChange{{Path: "tags[Name]", Effect: diff.InPlace}}}), "fix, in place=report"},
		"ended while something in it is left alone":    {planOf(diff.Change{Ref: vpc.Ref(), Effect: diff.Delete, Have: vpc}, diff.Change{Ref: upper.Ref(), Effect: diff.InPlace, Want: upper, Have: upper, Fields: []diff.FieldChange{{Path: "tags[Name]", Effect: diff.InPlace}}}), "fix, metadata=report"},
		"a setting ended with something left as it is": {planOf(diff.Change{Ref: upper.Ref(), Effect: diff.Delete, Have: upper}, diff.Change{Ref: topology.Ref{Kind: topology.KindSecurityGroupRule, Name: "r"}, Effect: diff.Delete, Have: topology.SecurityGroupRule{Group: upper.Ref()}}), "fix, destructive=report"},
	} {
		plan, report := classify(c.plan, c.policy, History{}, noon)
		if !plan.Empty() || len(report.Blocked) != 2 || slices.ContainsFunc(report.Findings, func(f Finding) bool { return !f.Blocked() }) {
			t.Errorf("%s: left %q, held %q", name, refs(plan.Changes), refs(report.Blocked))
		}
	}
}

func TestInstancesWhoseTimeHasComeHaveNotDrifted(t *testing.T) {
	due := diff.Change{Ref: aGroup.Ref(), Effect: diff.Roll, Want: aGroup, Have: aGroup,
		Fields: []diff.FieldChange{{Path: diff.InstancesField, Effect: diff.Roll}, {Path: "follows", Effect: diff.Roll}},
		Old:    []diff.OldInstance{{Reason: "launched before 2026-11-21T11:00:00Z (quorate.dev/roll-at)"}}}
	plan, report := classify(planOf(due), "report", History{}, noon)
	if len(plan.Changes) != 1 || len(report.Findings) > 0 {
		t.Errorf("left %q, found %+v", refs(plan.Changes), report.Findings)
	}
	due.Old = append(due.Old, diff.OldInstance{Outdated: true})
	if plan, report := classify(planOf(due), "report", History{}, noon); !plan.Empty() || len(report.Findings) != 1 {
		t.Errorf("an instance of another template: left %q, found %+v", refs(plan.Changes), report.Findings)
	}
}

// A master's group comes back with its member; a member whose volume is gone does not.
func TestALostControlPlaneNodeIsMadeAnewInPlaceUnlessItsVolumeIsLostToo(t *testing.T) {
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
			t.Errorf("%s: left %q, held %q", name, refs(plan.Changes), refs(report.Blocked))
		}
	}
}

func TestALongStatusKeepsItsIDAFieldAndItsCode(t *testing.T) {
	for code, f := range map[condition.Code]Finding{
		condition.DriftCorrecting: {Mode: desired.FixDrift},
		condition.DriftBlocked:    {Mode: desired.ReportDrift},
		condition.DriftReturns:    {Mode: desired.ReportDrift, Occurrence: Occurrence{Recurring: true}},
		condition.DriftForbidden:  {Mode: desired.ReportDrift},
	} {
		f.Ref, f.Path, f.Event = raised.Ref, "max", &Event{By: "user/alice"}
		report := Report{Findings: slices.Repeat([]Finding{f}, 20), Refused: code == condition.DriftForbidden}
		if code == condition.DriftBlocked || code == condition.DriftReturns {
			report.Correct.Value = "drift-0123456789ab"
		}
		_, text := report.Status("ha.example.com")
		for _, want := range []string{report.Correct.Value, "autoscaling-group/nodes max", " [" + string(code) + "]"} {
			if !strings.Contains(text, want) {
				t.Errorf("%q lacks %q", text, want)
			}
		}
	}
}

func TestAForbiddenDriftAsksAndStopsAll(t *testing.T) {
	no := diff.Change{Ref: aSubnet.Ref(), Effect: diff.Forbid, Want: aSubnet, Have: aSubnet, Fields: []diff.FieldChange{{Path: "zone", Effect: diff.Forbid}}}
	plan, report := classify(planOf(no, raised), "", History{}, noon)
	word, text := report.Status("ha.example.com")
	if len(plan.Changes) != 2 || report.CountCorrections() > 0 || word != commitstatus.Failure || !strings.Contains(text, "subnet/a zone") {
		t.Errorf("%s: %s; left %q", word, text, refs(plan.Changes))
	}
}

// play lets the same thing drift again and again, corrected each time, and tells at which look it is left.
func play(pause time.Duration, looks int) (left int) {
	m, now := History{}, noon
	for look := range looks {
		plan, report := classify(planOf(raised), "", m, now)
		m = m.withFindings(report.Findings, now)
		if plan.Empty() {
			return look + 1
		}
		m = m.withCorrections(report.Findings, now)
		m = m.withFindings(nil, now) // it is seen to be corrected
		now = now.Add(pause)
	}
	return 0
}

func TestTwoCorrectionsInARowAreEnough(t *testing.T) {
	for pause, want := range map[time.Duration]int{
		10 * time.Minute: 3,
		8 * time.Hour:    3,
		20 * time.Hour:   0, // the first is a day old at the third look
		2 * time.Minute:  3,
	} {
		if got := play(pause, 10); got != want {
			t.Errorf("every %s: left at look %d, want %d", pause, got, want)
		}
	}
}

// A correction that AWS does not show yet is not made "in a row"; one that is undone in the same minute, again and again, is.
func TestStaleAnswersAreNoFight(t *testing.T) {
	m, now := History{}, noon
	for range 3 {
		plan, report := classify(planOf(raised), "", m, now)
		if plan.Empty() {
			t.Fatal("it is left after stale answers")
		}
		m = m.withFindings(report.Findings, now).withCorrections(report.Findings, now)
		now = now.Add(5 * time.Second)
	}
	for range 60 {
		plan, report := classify(planOf(raised), "", m, now)
		if plan.Empty() {
			return
		}
		m = m.withFindings(report.Findings, now).withCorrections(report.Findings, now)
		now = now.Add(5 * time.Second)
	}
	t.Error("somebody undoes it within seconds, for five minutes, and it is corrected still")
}

func TestAFightIsNotTakenUpAgainByTimeAlone(t *testing.T) {
	m := History{Corrected: map[string][]time.Time{"autoscaling-group/nodes.ha.example.com max": {noon.Add(-time.Hour), noon.Add(-30 * time.Minute)}}}
	now := noon
	for range 5 {
		plan, report := classify(planOf(raised), "", m, now)
		if word, text := report.Status("ha.example.com"); !plan.Empty() || word != commitstatus.Failure || !strings.Contains(text, "returned after 2 corrections") {
			t.Fatalf("at %s: %s: %s", now, word, text)
		}
		m, now = m.withFindings(report.Findings, now), now.Add(24*time.Hour)
	}
	m = m.withFindings(nil, now)
	if plan, _ := classify(planOf(raised), "", m, now.Add(48*time.Hour)); plan.Empty() {
		t.Error("it is left although it had been well for two days")
	}
}

func TestDriftKeepsTheMomentWhenItWasFirstSeen(t *testing.T) {
	_, first := classify(planOf(raised), "report", History{}, noon)
	_, later := classify(planOf(raised), "report", History{}.withFindings(first.Findings, noon), noon.Add(time.Hour))
	if got := later.Oldest(); !got.Equal(noon) {
		t.Errorf("since %s", got)
	}
	if _, text := later.Status("ha.example.com"); text != "1 drifted: autoscaling-group/nodes max, since 11-21 12:00; commit it, or set quorate.dev/confirm: "+first.Correct.ID+" [DriftBlocked]" {
		t.Error(text)
	}
	if got := later.Findings[0].Describe(); got != "autoscaling-group/nodes.ha.example.com max: is 40, applied was 3, since 2026-11-21T12:00:00Z" {
		t.Error(got)
	}
}

func example(t *testing.T) desired.Cluster {
	t.Helper()
	return sketchtest.Cluster(t, string(examples.HA))
}

func TestAnotherManifestOrARotatedKeyIsAnotherKey(t *testing.T) {
	c := example(t)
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

func TestADamagedHistoryStartsAgain(t *testing.T) {
	c := example(t)
	k := newTracker(t.TempDir())
	look := func(at time.Time) Report {
		_, r := evaluate(t, k, c, planOf(raised), at)
		return r
	}
	look(noon)
	if got := look(noon.Add(time.Hour)).Oldest(); !got.Equal(noon) {
		t.Errorf("since %s", got)
	}
	if err := os.WriteFile(string(k.Store.(File)), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	later := noon.Add(2 * time.Hour)
	if r := look(later); !r.Oldest().Equal(later) || r.SaveError != "" {
		t.Errorf("since %s, %s", r.Oldest(), r.SaveError)
	}
}

func TestAMemoryThatCannotBeKeptIsSaid(t *testing.T) {
	c := example(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	k := newTracker(file)
	_, report := evaluate(t, k, c, planOf(raised), noon)
	if word, text := report.Status(c.Name); word != commitstatus.Error || !strings.Contains(text, "the drift record cannot be saved") {
		t.Errorf("%s: %s", word, text)
	}
}

func TestTheClassesOfPoliciesAreThoseOfPlans(t *testing.T) {
	var classes []string
	for r := diff.RiskMetadata; r <= diff.RiskDestructive; r++ {
		classes = append(classes, r.String())
	}
	if d := cmp.Diff(desired.DriftClasses, classes); d != "" {
		t.Error(d)
	}
}

func newTracker(dir string) *Tracker {
	noEvents := func(context.Context, string, time.Time) ([]Event, error) { return nil, nil }
	return &Tracker{Role: Service, Store: File(filepath.Join(dir, "drift.json")), Log: slog.New(slog.DiscardHandler), Events: noEvents}
}

func evaluate(t *testing.T, k *Tracker, c desired.Cluster, plan diff.Plan, now time.Time) (diff.Plan, Report) {
	t.Helper()
	plan, report, err := k.Evaluate(t.Context(), driftInput(c, plan, now))
	if err != nil {
		t.Fatal(err)
	}
	return plan, report
}

func TestAValueThatComesBackNeedsANewID(t *testing.T) {
	history := History{Serial: 1}
	var ids []string
	for _, size := range []string{"40", "40", "41", "40"} {
		change := raised
		change.Fields = []diff.FieldChange{{Path: "max", Have: size, Want: "3", Effect: diff.InPlace}}
		_, report := classify(planOf(change), "report", history, noon)
		history = history.withFindings(report.Findings, noon)
		ids = append(ids, report.Correct.ID)
	}
	if ids[0] != ids[1] || len(slices.Compact(slices.Sorted(slices.Values(ids)))) != 3 {
		t.Errorf("the IDs are %q; want only the first two to be equal", ids)
	}
}
