package drift

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// evaluateAs plans want against have with drift: report.
func evaluateAs(t *testing.T, tracker *Tracker, role Role, want, have topology.Topology, confirmed ...string) Report {
	t.Helper()
	_, digest, err := encodeTopology(want)
	if err != nil {
		t.Fatal(err)
	}
	replan := func(asFound map[topology.Ref][]string) diff.Plan {
		return planner.Between(diff.Policy{KeptDrift: asFound}, want, have, nil)
	}

	tracker.Role = role
	_, report, err := tracker.Evaluate(t.Context(), Input{
		Cluster: desired.Cluster{SpecDigest: digest, Topology: want, Policy: desired.Policy{Drift: "report"}},
		Have:    have,
		Plan:    replan(nil),
		Replan:  replan,
		Now:     noon,

		Confirmations: confirm.NewLedger(confirm.Scope{ConfirmationIDs: confirmed}, confirm.Record{}),
	})
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestAnEditAfterQuorateApply(t *testing.T) {
	withType := func(instanceType string) topology.Topology {
		return topologyWith(t, func(r *resources) { r.template.InstanceType = instanceType })
	}
	original := topologyWith(t, nil)
	byCommand := withType("m5.large")
	edited := withType("m5.xlarge")

	for name, tc := range map[string]struct {
		// serviceSees is what AWS has in the service's reconciles between the command and the edit.
		serviceSees []topology.Topology
		want, have  topology.Topology
		wantDrift   bool
	}{
		"the next edit of the group is no drift": {
			want: edited,
			have: byCommand,
		},
		"a drift check in between does not make it drift": {
			serviceSees: []topology.Topology{byCommand},
			want:        edited,
			have:        byCommand,
		},
		"a change that was never merged is drift": {
			want:      original,
			have:      byCommand,
			wantDrift: true,
		},
		"an edit of another field does not undo a change that was never merged": {
			want:      topologyWith(t, func(r *resources) { r.template.Image = "ami-2" }),
			have:      byCommand,
			wantDrift: true,
		},
		"a change by hand after the command is drift": {
			want:      edited,
			have:      withType("c5.large"),
			wantDrift: true,
		},
		"the command excuses nothing once its change has been undone": {
			serviceSees: []topology.Topology{original},
			want:        edited,
			have:        byCommand,
			wantDrift:   true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			tracker := newTracker(t.TempDir())
			finish := func(role Role, want, have topology.Topology) {
				evaluateAs(t, tracker, role, want, have)
				if err := tracker.RecordDone(t.Context(), noon); err != nil {
					t.Fatal(err)
				}
			}
			finish(Service, original, original)
			finish(Operator, byCommand, byCommand)
			for _, have := range tc.serviceSees {
				finish(Service, original, have)
			}

			for _, role := range []Role{Preview, Operator, Service} {
				report := evaluateAs(t, tracker, role, tc.want, tc.have)
				if hasDrift := len(report.Blocked) > 0; hasDrift != tc.wantDrift {
					t.Errorf("role %d reports drift in %q, want drift: %t", role, listFields(report.Blocked), tc.wantDrift)
				}
			}
		})
	}
}

func TestListNews(t *testing.T) {
	reported := Finding{Ref: topology.Queue{Name: "q"}.Ref(), Path: "policy", Have: "open", Mode: desired.ReportDrift}
	corrected := reported
	corrected.Mode = desired.FixDrift

	cause := &Event{By: "user/carl"}
	seen := map[string]Occurrence{reported.key(): {}}
	searching := History{Seen: seen, Traces: map[string]Trace{reported.key(): {}}}
	explained := History{Seen: seen, Traces: map[string]Trace{reported.key(): {Event: cause}}}

	for _, tt := range []struct {
		name          string
		before, after History
		findings      []Finding
		want          []News
	}{
		{
			name:     "drift that stays is news when it appears",
			after:    searching,
			findings: []Finding{reported},
			want:     []News{{Resource: "queue/q", Path: "policy", Have: "open"}},
		},
		{
			name:     "it is no news in the next check",
			before:   explained,
			after:    explained,
			findings: []Finding{reported},
		},
		{
			name:     "drift that is corrected is in the record of its correction",
			after:    explained,
			findings: []Finding{corrected},
		},
		{
			name:   "a cause is news after the correction",
			before: searching,
			after:  explained,
			want:   []News{{Resource: "queue/q", Path: "policy", Event: cause}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := listNews(tt.before, tt.after, tt.findings); !slices.Equal(got, tt.want) {
				t.Errorf("listNews() = %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestAConfirmationLastsUntilItsCorrectionBegins(t *testing.T) {
	want := topologyWith(t, nil)
	drifted := topologyWith(t, func(r *resources) { r.template.InstanceType = "c5.large" })
	tracker := newTracker(t.TempDir())
	evaluateAs(t, tracker, Service, want, want)
	if err := tracker.RecordDone(t.Context(), noon); err != nil {
		t.Fatal(err)
	}
	id := evaluateAs(t, tracker, Service, want, drifted).Correct.ID

	// The plan waits for a window, so nothing records its start.
	var report Report
	for i := range 3 {
		report = evaluateAs(t, tracker, Service, want, drifted, id)
		if report.CountConfirmable() > 0 {
			t.Fatalf("reconcile %d asks for %s, although %s is confirmed", i+1, report.Correct.ID, id)
		}
	}

	// The correction is made, and the same drift returns before any reconcile has seen it gone.
	if err := tracker.RecordStart(t.Context(), report, noon); err != nil {
		t.Fatal(err)
	}
	if err := tracker.RecordDone(t.Context(), noon); err != nil {
		t.Fatal(err)
	}
	if again := evaluateAs(t, tracker, Service, want, drifted, id); again.CountConfirmable() == 0 {
		t.Errorf("%s has confirmed a second correction", id)
	}
}
