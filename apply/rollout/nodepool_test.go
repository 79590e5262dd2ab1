package rollout

import (
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
)

func TestABootingWorkerDoesNotLetKarpentersAddonSkipAWait(t *testing.T) {
	r := newRollout(t)
	r.deploy("dns-1", "i-a1", true)
	r.reconcile(1)
	r.startRollout()
	r.reconcile(3)

	// The workload has failed and recovered, and must now stay healthy for several observations.
	r.setPodState(crashLoop, "dns-1")
	r.reconcile(1)
	r.setPodState("", "dns-1")

	r.launch(groupA, "i-booting", "new")
	r.in.Kubernetes.Nodes.ByInstance["i-booting"] = kube.Node{Name: "i-booting", Instance: "i-booting"}
	r.reconcile(1)

	if got := r.checkNodePoolChange(); !got.Is(condition.Validating) {
		t.Errorf("checkNodePoolChange() = %q (%s), want Validating", got.MessageID, got)
	}
}
