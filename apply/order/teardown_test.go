package order

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// Deleting a cluster takes several reconciles, so any of its resources may be gone already.
func TestTeardownKeepsItsOrderForAnySubsetOfResources(t *testing.T) {
	inOrder := []diff.Change{
		change(diff.Delete, topology.LifecycleHook{Name: "drain", Group: workers().Ref()}),
		change(diff.Delete, workers()),
		change(diff.Delete, controlPlane("a")),
		change(diff.Delete, subnet("a")),
		change(diff.Delete, topology.VPC{Name: "ha"}),
		change(diff.Retire, topology.Volume{Name: "a.etcd-main"}),
	}
	for selection := range 1 << len(inOrder) {
		var left []diff.Change
		for i, c := range slices.Backward(inOrder) {
			if selection>>i&1 == 1 {
				left = append(left, c)
			}
		}
		steps := orderTeardown(left)
		if len(steps) != len(left) {
			t.Fatalf("selection %06b: %d steps for %d changes", selection, len(steps), len(left))
		}
		for i := 1; i < len(left); i++ {
			if later, earlier := left[i-1].Ref, left[i].Ref; !waitsFor(steps, later.String(), earlier.String()) {
				t.Errorf("selection %06b: %s does not wait for %s", selection, later, earlier)
			}
		}
	}
}
