package reconcile_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/topology"
)

// single is the example with one control-plane node, in one zone.
func single(manifest string) string {
	var kept []string
	for document := range strings.SplitSeq(manifest, "\n---\n") {
		if !strings.Contains(document, "name: master-us-east-1b") && !strings.Contains(document, "name: master-us-east-1c") {
			kept = append(kept, document)
		}
	}
	manifest = strings.Join(kept, "\n---\n")
	for _, zone := range []string{"b", "c"} {
		manifest = strings.ReplaceAll(manifest, "    - name: "+zone+"\n      instanceGroup: master-us-east-1"+zone+"\n      encryptedVolume: true\n", "")
	}
	return manifest
}

func whereDowntimeIsAllowed(manifest string) string {
	return strings.Replace(manifest, "metadata:\n  name: ha.example.com\n", "metadata:\n  name: ha.example.com\n  annotations: {quorate.dev/allow-downtime: \"true\"}\n", 1)
}

// TestAnOnlyControlPlaneNodeIsReplacedOnlyWhereDowntimeIsAllowed rolls it from its snapshot to its successor's being back.
func TestAnOnlyControlPlaneNodeIsReplacedOnlyWhereDowntimeIsAllowed(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, single(small))
		first := n.instanceOf(masterIn("a"))

		n.commits(single(large), "large")
		for range 5 {
			n.reconcile()
			n.minute()
		}
		if n.last.Report.State() != apply.Failed || !strings.Contains(n.last.Report.Reason(), "It is the only control-plane node: set quorate.dev/allow-downtime") {
			t.Errorf("it is not refused: %s", n.last.Report.Reason())
		}
		if n.instanceOf(masterIn("a")) != first || n.tagsOf(first)[topology.TagLeaving] != "" {
			t.Error("it was touched")
		}

		n.commits(whereDowntimeIsAllowed(single(large)), "downtime")
		n.until("it is told to end", time.Hour, func() bool { return n.heard("instance " + first + "…is being replaced") })
		if states := n.targets(first); len(states) == 0 {
			t.Error("nobody answered for the pods that were moved from it")
		}
		n.until("its successor has recovered", time.Hour, n.well)
		if got := n.versions(masterIn("a")); !slices.Equal(got, []string{"2 [2]"}) {
			t.Errorf("the only control-plane node is %v", got)
		}
		n.sim.mu.Lock()
		defer n.sim.mu.Unlock()
		if len(n.sim.up) != 2 {
			t.Errorf("members are up: %v", n.sim.up)
		}
	})
}
