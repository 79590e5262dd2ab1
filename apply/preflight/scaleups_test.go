package preflight

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestRunningInstancesNeedNoQuota(t *testing.T) {
	have := topology.AutoScalingGroup{Name: "nodes", Min: 2}
	want := topology.AutoScalingGroup{Name: "nodes", Min: 10}
	instance := topology.Instance{Group: have.Ref(), State: "running", Lifecycle: "InService"}

	for running, added := range map[int]int{2: 8, 7: 3, 10: 0} {
		in := Input{Changes: []Change{{Want: want, Have: have}}}
		in.Have.Instances = slices.Repeat([]topology.Instance{instance}, running)

		got := 0
		for _, up := range findScaleUps(in) {
			got += up.count
		}
		if got != added {
			t.Errorf("with %d running instances, %d are added, want %d", running, got, added)
		}
	}
}
