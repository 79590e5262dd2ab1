//go:build integration

package scenario

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/condition"
)

func TestATagThatItsReaderRefusesBlocksTheCommit(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)

		tagged := strings.Replace(small, "  cloudProvider:", "  cloudLabels: {team: a+b}\n  cloudProvider:", 1)
		n.commitManifest(tagged, "a tag that Cilium cannot parse")
		n.toleratesErrors = true
		n.reconcile()

		hold := n.last.Blocker
		if !hold.Is(condition.ManifestRefused) {
			t.Fatalf("hold = %q, want a refused manifest", hold)
		}
		if want := `:14:23: spec.cloudLabels.team: cilium-operator would refuse "+" in the value`; !strings.Contains(hold.String(), want) {
			t.Errorf("hold = %q, want %q", hold, want)
		}
	})
}
