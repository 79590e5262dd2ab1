package rollout

import (
	"errors"
	"testing"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

func TestKarpentersFilesAreNotWrittenWhileARollIsHalted(t *testing.T) {
	halted := topology.Tags{topology.TagHalted: "at=2026-11-21T12:00:00Z for=these"}
	o := Operation{Scope: &scope.Scope{ControlPlane: &controlplane.Run{Input: controlplane.Input{Marks: map[topology.Ref]topology.Tags{{Name: "nodes"}: halted}}}}}
	err := o.RunStep(t.Context(), order.Step{Change: diff.Change{Effect: diff.InPlace, Want: topology.StoreFile{Karpenter: true}}}, &step.Outcome{})
	if wait, waits := errors.AsType[*condition.WaitError](err); !waits || wait.Reason.Code != condition.RollStillHalted {
		t.Errorf("got %v, want to wait for the halt", err)
	}
}
