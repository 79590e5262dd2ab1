package rollout

import (
	"errors"
	"slices"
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

// newUpgrade returns an operation whose plan moves three control-plane groups from Kubernetes 1.34.2 to the given version and
// another template. Only the groups in running have an instance.
func newUpgrade(t *testing.T, version string, running ...string) *Operation {
	t.Helper()
	s := &scope.Scope{ControlPlane: &controlplane.Run{}}
	var groups []topology.Resource
	for _, name := range []string{"a", "b", "c"} {
		have := topology.AutoScalingGroup{Name: name, Role: topology.ControlPlane, KubernetesVersion: "1.34.2", Template: "old", Ownership: topology.Owned}
		want := have
		want.KubernetesVersion = version
		want.Template = "new"
		groups = append(groups, have)
		s.Plan.Changes = append(s.Plan.Changes, diff.Change{
			Ref:    have.Ref(),
			Effect: diff.Roll,
			Have:   have,
			Want:   want,
			Fields: []diff.FieldChange{{Path: "template"}},
		})
		if slices.Contains(running, name) {
			s.Instances = append(s.Instances, topology.Instance{ID: "i-" + name, Group: have.Ref(), State: "running", Lifecycle: "InService"})
		}
	}
	var err error
	if s.Have, err = topology.New(groups...); err != nil {
		t.Fatal(err)
	}
	return &Operation{Scope: s}
}

func TestAnUpgradeWaitsWhileSeveralControlPlaneGroupsAreEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		operation *Operation
		want      condition.Code
	}{
		"two groups are empty":       {newUpgrade(t, "1.34.3", "c"), condition.UpgradeGated},
		"one group is empty":         {newUpgrade(t, "1.34.3", "b", "c"), ""},
		"the version stays the same": {newUpgrade(t, "1.34.2", "c"), ""},
	} {
		var got condition.Code
		if wait, waits := errors.AsType[*condition.WaitError](c.operation.checkVersionChange()); waits {
			got = wait.Reason.Code
		}
		if got != c.want {
			t.Errorf("%s: it waits for %q, want %q", name, got, c.want)
		}
	}
}

func TestAnEmptyGroupIsNotUpgradedWithoutTheGate(t *testing.T) {
	o := newUpgrade(t, "1.34.3", "c")
	if allowed, err := o.canUpdateEmptyGroup(t.Context(), o.Plan.Changes[0]); allowed || err != nil {
		t.Errorf("canUpdateEmptyGroup = %t, %v; want false and no error", allowed, err)
	}
}
