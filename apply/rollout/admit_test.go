package rollout

import (
	"testing"

	"github.com/quorate/quorate/topology"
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
