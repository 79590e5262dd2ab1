package backstop

import (
	"testing"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestAnUpgradeThatWaitsForKarpenterMeasuresItsNodes(t *testing.T) {
	old := topology.Instance{NodePool: "own", KubernetesVersion: "1.30.0"}
	current := topology.Instance{NodePool: "own", KubernetesVersion: "1.33.0"}

	for name, tc := range map[string]struct {
		later       []topology.Instance
		wantStalled bool
	}{
		"a replaced node is progress": {
			later: []topology.Instance{old, current},
		},
		"an added node is none": {
			later:       []topology.Instance{old, old, current},
			wantStalled: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var record Record
			in := Input{Cluster: input.Cluster{Mode: input.ModeApply}}
			in.Plan.UpgradeStep = &diff.UpgradeStep{Number: 1, Total: 2, Next: []string{"1.34.0"}}
			in.At = noon
			in.Instances = []topology.Instance{old, old}
			record.observeProgress(in)

			in.At = noon.Add(time.Hour)
			in.Instances = tc.later
			record.observeProgress(in)

			if got := record.Progress.isStalled(in.Cluster); got != tc.wantStalled {
				t.Errorf("stalled = %t, want %t", got, tc.wantStalled)
			}
		})
	}
}
