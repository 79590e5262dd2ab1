package rollouts

import (
	"maps"
	"testing"
	"time"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/status"
)

func TestWhichRecordAHaltBelongsTo(t *testing.T) {
	began := time.Date(2026, time.March, 2, 12, 0, 0, 0, time.UTC)
	before := began.Add(-time.Hour)
	after := began.Add(time.Minute)
	halted := status.Operation{Halted: true, Halt: condition.Condition{Since: began}}

	for _, tt := range []struct {
		name      string
		operation status.Operation
		records   []Record // newest first
		want      string
	}{
		{
			name:      "the halt is in the newest record",
			operation: halted,
			records: []Record{
				{Commit: "bad", State: Halted, Created: before},
				{Commit: "good", State: Succeeded, Created: before.Add(-time.Hour)},
			},
			want: "bad",
		},
		{
			name:      "a later commit arrived during the halt",
			operation: halted,
			records: []Record{
				{Commit: "later", State: Halted, Created: after},
				{Commit: "bad", State: Halted, Created: before},
			},
			want: "bad",
		},
		{
			name:      "the rollout halted within its first second",
			operation: halted,
			records:   []Record{{Commit: "bad", State: Halted, Created: began.Add(500 * time.Millisecond)}},
			want:      "bad",
		},
		{
			name:      "the time of the halt is not known yet",
			operation: status.Operation{Halted: true},
			records:   []Record{{Commit: "bad", State: Halted, Created: before}},
			want:      "bad",
		},
		{
			name:      "the template is inherited",
			operation: halted,
			records:   []Record{{Commit: "later", State: Halted, Created: before, HaltedBy: cause.Commit{Hash: "bad"}}},
			want:      "bad",
		},
		{
			name:      "a pause arrived before the failure showed",
			operation: halted,
			records: []Record{
				{Commit: "pause", State: Continued, Created: before},
				{Commit: "bad", State: Continued, Created: before, Started: before},
			},
			want: "bad",
		},
		{
			name: "a change of labels and then a pause arrived before the failure showed",
			operation: status.Operation{
				Halted: true,
				Halt:   condition.Of(condition.RollHalted).WithSubject(group.Ref()).WithSince(began),
			},
			records: []Record{
				{Commit: "pause", State: Continued, Created: before},
				{Commit: "labels", State: Continued, Created: before, Started: before, Inherited: map[string]cause.Commit{group.Name: {Hash: "bad"}}},
			},
			want: "bad",
		},
		{
			name:      "maintenance has halted",
			operation: halted,
			records:   []Record{{Commit: "head", State: Halted, Created: before, Maintenance: true}},
		},
		{
			name:      "the last rollout has succeeded",
			operation: halted,
			records:   []Record{{Commit: "good", State: Succeeded, Created: before}},
		},
		{
			name:      "the record of the halt was dropped",
			operation: halted,
			records:   []Record{{Commit: "later", State: Halted, Created: after}},
		},
		{
			name:    "not halted",
			records: []Record{{Commit: "bad", State: Halted, Created: before}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tracker := &Tracker{clusters: map[string][]Record{cluster: tt.records}}
			s := status.Status{Name: cluster, Operation: tt.operation}
			if got := s.WithCauses(cause.ForStatus(tracker.findStatusCauses(Target{}, s, ""))).Operation.HaltedBy; got != tt.want {
				t.Errorf("HaltedBy = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestAGroupWhoseLastNodeIsBootingKeepsItsOrigin(t *testing.T) {
	want := map[string]cause.Commit{group.Name: {Hash: "bad"}}
	running := Record{Commit: "release", State: InProgress, Inherited: want}

	// The plan no longer has a stage for the group, because no old node is left.
	var next Record
	next.inheritFrom(running, render.Plan{}, nil)

	if !maps.Equal(next.Inherited, want) {
		t.Errorf("Inherited = %v, want %v", next.Inherited, want)
	}
}

func TestARolloutThatNeverStartedPassesOnWhatItInherited(t *testing.T) {
	want := map[string]cause.Commit{group.Name: {Hash: "bad"}}
	waited := Record{Commit: "waited", State: Waiting, Inherited: want}
	stages := []render.Stage{{Group: group.Ref()}, {Group: topology.AutoScalingGroup{Name: "other"}.Ref()}}

	var next Record
	next.inheritFrom(waited, render.Plan{}, stages)
	if !maps.Equal(next.Inherited, want) {
		t.Errorf("Inherited = %v, want %v", next.Inherited, want)
	}
}

func TestFindLastChange(t *testing.T) {
	change := Record{Digest: "current", Commit: "head", CommitRange: CommitRange{Commits: []changelog.Commit{{Hash: "old"}, {Hash: "own"}}}}
	maintenance := Record{Digest: "current", Commit: "head", CommitRange: CommitRange{Base: "base"}}

	for name, c := range map[string]struct {
		records []Record
		digest  string
		want    string
	}{
		"a rollout has several commits": {
			records: []Record{change},
			digest:  "current",
			want:    "own",
		},
		"maintenance has followed": {
			records: []Record{maintenance, change},
			digest:  "current",
			want:    "own",
		},
		"only records of maintenance are left": {
			records: []Record{maintenance},
			digest:  "current",
			want:    "base",
		},
		"the manifests have become invalid since": {
			records: []Record{change},
		},
		"there are no records": {
			digest: "current",
		},
	} {
		tracker := Tracker{clusters: map[string][]Record{"ha": c.records}}
		if got := tracker.FindLastChange("ha", c.digest); got != c.want {
			t.Errorf("%s: last change = %q, want %q", name, got, c.want)
		}
	}
}
