package drift

import (
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func missingRule(protocol string, from, to int) diff.Change {
	rule := topology.SecurityGroupRule{Direction: topology.Ingress, Protocol: protocol, FromPort: from, ToPort: to}
	return diff.Change{Ref: rule.Ref(), Effect: diff.Create, Want: rule}
}

func TestWhichCorrectionsCountTowardsTheLimit(t *testing.T) {
	mark := groupstatus.RollbackPoint{Version: "1", At: noon}.String()
	var atRest topology.Tags
	rolling := topology.Tags{topology.TagRolledFrom: mark}
	halted := topology.Tags{topology.TagRolledFrom: mark, topology.TagHalted: mark}

	https := missingRule("tcp", 443, 443)
	template := diff.Change{
		Ref:    topology.LaunchTemplate{Name: "nodes"}.Ref(),
		Effect: diff.InPlace,
		Fields: []diff.FieldChange{{Path: "instanceType", Effect: diff.InPlace}},
	}

	tests := []struct {
		name  string
		drift diff.Change
		// checks has the tags of a group at each check. The drift has returned before each.
		checks          []topology.Tags
		wantCorrections int
	}{
		{
			name:            "each counts outside a rollout",
			drift:           https,
			checks:          []topology.Tags{atRest, atRest, atRest},
			wantCorrections: 2,
		},
		{
			name:            "those of one rollout count once",
			drift:           https,
			checks:          []topology.Tags{rolling, rolling, rolling, rolling},
			wantCorrections: 4,
		},
		{
			name:            "a rollout may use the last correction",
			drift:           https,
			checks:          []topology.Tags{atRest, rolling, rolling, rolling},
			wantCorrections: 4,
		},
		{
			name:            "they count again after the rollout",
			drift:           https,
			checks:          []topology.Tags{rolling, rolling, atRest, atRest},
			wantCorrections: 3,
		},
		{
			name:            "a halt ends the rollout",
			drift:           https,
			checks:          []topology.Tags{halted, halted, halted},
			wantCorrections: 2,
		},
		{
			name:            "each correction of a launch template counts",
			drift:           template,
			checks:          []topology.Tags{rolling, rolling, rolling},
			wantCorrections: 2,
		},
		{
			name:            "the rule that the cloud controller revokes always returns",
			drift:           missingRule("icmp", 3, 4),
			checks:          []topology.Tags{atRest, atRest, atRest, atRest},
			wantCorrections: 4,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			tracker := newTracker(t.TempDir())
			now := noon
			corrections := 0

			for _, tags := range test.checks {
				now = now.Add(5 * time.Minute)
				in := driftInput(desired.Cluster{}, planOf(test.drift), now)
				in.Marks = map[topology.Ref]groupstatus.Marks{workerGroup.Ref(): groupstatus.ParseMarks(tags)}

				_, report, err := tracker.Evaluate(t.Context(), in)
				if err != nil {
					t.Fatal(err)
				}
				if err := tracker.RecordCorrections(t.Context(), report, []topology.Ref{test.drift.Ref}, now); err != nil {
					t.Fatal(err)
				}
				corrections += report.CountCorrections()
			}

			if corrections != test.wantCorrections {
				t.Errorf("the drift was corrected %d times, want %d", corrections, test.wantCorrections)
			}
		})
	}
}
