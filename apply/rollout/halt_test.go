package rollout

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/groupstatus"
)

func TestAHaltKeepsTheReasonWhyAWSRefusedItsRollback(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()
	r.setPodState(crashLoop, "agent-i-new")
	r.reconcile(11)

	r.plan.groups[0].Halted = true
	r.Record.RecordRollbackRefusal(groupA, "the key pair does not exist")
	r.save()
	r.reconcile(1)

	group := input.WorkerGroup{Group: input.Group{Ref: groupA, Health: r.validations[groupA]}}
	group.Marks = group.Marks.WithHalt(groupstatus.Halt{At: r.in.At, Version: "2", Refused: "1", Irreversible: true})
	got := NextForWorkers(group).Reason.String()
	for _, want := range []string{crashLoop, "AWS refuses the rollback: the key pair does not exist", "version 1 can no longer be launched"} {
		if !strings.Contains(got, want) {
			t.Errorf("the halt is reported as %q, want it to contain %q", got, want)
		}
	}
}
