//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/condition"
)

func TestARemovedClusterIsToldWhatQuorateLeavesBehind(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		scaled := strings.Replace(small, "  name: nodes\n", "  name: nodes\n  annotations: {quorate.dev/scaling-cpu-target: \"60\"}\n", 1)
		n.commitManifest(scaled, "Scale by CPU")
		n.reconcileForMinutes(3)

		n.toleratesErrors = true
		n.manifest = "# The cluster is handed back to kops.\n"
		n.reconcile()

		notices := n.last.Status.Notices
		at := slices.IndexFunc(notices, func(c condition.Condition) bool { return c.Is(condition.LeftByQuorate) })
		if at < 0 {
			t.Fatalf("no notice says what is left: %v; the status is %s", notices, n.last.Status.SyncReason())
		}
		for _, want := range []string{"quorate-cpu-target, which goes on resizing " + workers + "; any snapshots", "s3://state.example.com/.quorate/ha.example.com/"} {
			if got := notices[at].String(); !strings.Contains(got, want) {
				t.Errorf("notice = %q, want %q in it", got, want)
			}
		}
	})
}
