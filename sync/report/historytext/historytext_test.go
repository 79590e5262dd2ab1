package historytext

import (
	"testing"

	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/report/audit"
)

func TestASummaryOfStepsNamesTheResources(t *testing.T) {
	record := audit.Record{
		Steps: []audit.Step{
			{Ref: "queue/a", State: "done"},
			{Ref: "subnet/a", State: "waiting"},
			{Ref: "subnet/b", State: "waiting"},
			{Ref: "subnet/c", State: "waiting"},
		},
		StepsBehind: 11,
	}

	const want = "applied queue/a; still working on 3 resources; 11 later changes have not begun"
	if got := summarizeSteps(record); got != want {
		t.Errorf("summarizeSteps() = %q, want %q", got, want)
	}
}

func TestDescribeDriftValues(t *testing.T) {
	for _, test := range []struct {
		name        string
		change      audit.Drift
		isCorrected bool
		want        string
	}{
		{
			name:   "an added resource stays",
			change: audit.Drift{Found: "present", Wanted: drift.Missing},
			want:   "was added outside Git, and Quorate does not delete it",
		},
		{
			name:        "a deleted resource is created again",
			change:      audit.Drift{Found: drift.Missing, Wanted: "present"},
			isCorrected: true,
			want:        "was deleted, and Quorate created it again",
		},
		{
			name:   "instances are no value",
			change: audit.Drift{Field: "surplus", Found: "i-1"},
			want:   "instances do not match the manifests, and stay: i-1",
		},
		{
			name:   "a field has both values",
			change: audit.Drift{Field: "max", Found: "9", Wanted: "2"},
			want:   "is 9 instead of 2, and is not corrected",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := describeDriftValues(test.change, test.isCorrected); got != test.want {
				t.Errorf("describeDriftValues() = %q, want %q", got, test.want)
			}
		})
	}
}
