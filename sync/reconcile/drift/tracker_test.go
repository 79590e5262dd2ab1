package drift

import (
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
)

// evaluateAs plans want against have with drift: report.
func evaluateAs(t *testing.T, tracker *Tracker, role Role, want, have topology.Topology) Report {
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
