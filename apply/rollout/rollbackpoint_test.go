package rollout_test

import (
	"testing"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestANewTemplateIsCheckedWithItsPolicy(t *testing.T) {
	const saved = "at=2026-11-21T12:00:00Z version=1 launch=0a1b2c3d restores=mixed"

	tests := []struct {
		name       string
		mode       input.Mode
		marks      topology.Tags
		wantPolicy bool
	}{
		{
			name:       "a policy that the rollout could not write is part of the check",
			mode:       input.ModeApply,
			marks:      topology.Tags{topology.TagRolledFrom: saved},
			wantPolicy: true,
		},
		{
			name:  "it is not written before the old one is saved",
			mode:  input.ModeApply,
			marks: topology.Tags{topology.TagRolledFrom: "at=2026-11-21T12:00:00Z version=1"},
		},
		{
			name:  "it is not written in a pause",
			mode:  input.ModeFinishInFlight,
			marks: topology.Tags{topology.TagRolledFrom: saved},
		},
		{
			name:  "it is not written after a halt",
			mode:  input.ModeApply,
			marks: topology.Tags{topology.TagRolledFrom: saved, topology.TagHalted: "at=2026-11-21T12:15:00Z"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			group := topology.AutoScalingGroup{Name: "nodes"}.Ref()
			in := input.Cluster{Mode: test.mode}
			in.Facts.Marks = map[topology.Ref]groupstatus.Marks{group: groupstatus.ParseMarks(test.marks)}
			in.Plan.Changes = []diff.Change{{Ref: group, Fields: []diff.FieldChange{{Path: "mixed"}}}}

			got := rollout.VerifyNewTemplate(in, group).Fields

			if (len(got) > 0) != test.wantPolicy {
				t.Errorf("the check writes %v, want the policy: %t", got, test.wantPolicy)
			}
		})
	}
}
