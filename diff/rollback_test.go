package diff_test

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestThePlanSaysIfThereIsNoRollback(t *testing.T) {
	tests := []struct {
		name     string
		fields   []diff.FieldChange
		wantNote bool
	}{
		{
			name:   "types that come with a template are rolled back",
			fields: []diff.FieldChange{{Path: "template"}, {Path: "mixed"}},
		},
		{
			name:     "types alone are not",
			fields:   []diff.FieldChange{{Path: "mixed"}},
			wantNote: true,
		},
		{
			name:     "subnets alone are not",
			fields:   []diff.FieldChange{{Path: "subnets"}},
			wantNote: true,
		},
		{
			name:     "another launch template is not",
			fields:   []diff.FieldChange{{Path: "launchTemplate"}},
			wantNote: true,
		},
		{
			name:   "a size needs no rollback",
			fields: []diff.FieldChange{{Path: "max"}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			change := diff.Change{Want: topology.AutoScalingGroup{}, Have: topology.AutoScalingGroup{}, Fields: test.fields}

			if got := change.ExplainNoRollback(); (got != "") != test.wantNote {
				t.Errorf("got %q, want a reason: %t", got, test.wantNote)
			}
		})
	}
}
