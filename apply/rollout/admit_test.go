package rollout

import (
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestWhenANewAPIServerNodeBlocksReplacements(t *testing.T) {
	for name, tc := range map[string]struct {
		rolledRole   topology.Role
		anotherWorks bool
		wantBlocked  bool
	}{
		"the control plane does not wait for the first one": {
			rolledRole: topology.ControlPlane,
		},
		"the control plane waits if another one works": {
			rolledRole:   topology.ControlPlane,
			anotherWorks: true,
			wantBlocked:  true,
		},
		"workers wait for it": {
			rolledRole:  topology.Worker,
			wantBlocked: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.plan.groups[0].Role = tc.rolledRole
			launchAPIServer := func(id string) {
				r.launch(groupB, id, "new")
				r.in.Instances[len(r.in.Instances)-1].Role = topology.APIServer
			}
			if tc.anotherWorks {
				launchAPIServer("i-old")
			}
			r.reconcile(1)

			launchAPIServer("i-api")
			delete(r.in.Kubernetes.Nodes.ByInstance, "i-api")
			r.reconcile(20)

			if got := r.seen.isAnyReplacementBlocked(); got != tc.wantBlocked {
				t.Errorf("blocked = %t, want %t", got, tc.wantBlocked)
			}
		})
	}
}

func TestWhenAWorkerOfAnEarlierCommitIsReplacedBesideACrashingPod(t *testing.T) {
	for name, tc := range map[string]struct {
		crashesOn string
		wanted    string
		want      condition.MessageID
	}{
		"the pod crashes on a node of the earlier commit, so the replacement may be the fix": {
			crashesOn: "i-new",
			wanted:    "newer",
		},
		"the pod crashes on a new node that another group keeps": {
			crashesOn: "i-b-new",
			wanted:    "newer",
			want:      condition.HealthPending,
		},
		"a revert does not wait for another group": {
			crashesOn: "i-b-new",
			wanted:    "old",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.deploy("web-1", "i-a1", false)
			r.reconcile(1)
			r.startRollout()
			r.launch(groupB, "i-b-new", "new")
			r.reconcile(3)
			r.replace("i-a1")
			r.moveWeb(tc.crashesOn)
			r.setPodState(crashLoop, "web-1")

			r.plan.digest = "second"
			r.plan.groups[0].WantedTemplate = tc.wanted
			r.setFate(groupstatus.Replace, "i-new")
			r.reconcile(2)

			r.wantWait(groupA, "i-new", tc.want)
		})
	}
}
