package rollout

import (
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestNewNodesAreStillAssessedWithoutTheRecord(t *testing.T) {
	tests := []struct {
		name      string
		failing   string
		wantWait  condition.MessageID
		wantCause string
	}{
		{
			name:    "healthy ones are validated again",
			failing: "nothing",
		},
		{
			name:      "a broken new node still rolls it back",
			failing:   "agent-i-new",
			wantWait:  condition.HealthRegressed,
			wantCause: "agent-i-new: " + crashLoop,
		},
		{
			name:    "a pod that fails on the old nodes too rolls nothing back",
			failing: "agent",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newRollout(t)
			r.reconcile(1)

			from := groupstatus.RollbackPoint{At: r.in.At, Version: "1"}
			r.in.Facts.Marks = map[topology.Ref]groupstatus.Marks{groupA: groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: from.String()})}
			r.startRollout()
			r.replace("i-a1")
			r.setPodState(crashLoop, test.failing)

			r.stored = []byte("{}")
			r.reconcile(12)

			r.wantWait(groupA, "i-a2", test.wantWait)
			r.wantCause(test.wantCause)
		})
	}
}
