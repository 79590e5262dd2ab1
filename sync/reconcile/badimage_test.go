package reconcile_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/view/statustext"
)

// explained is the status that quorate check prints.
func (n *scenario) explained() string {
	n.Helper()
	var text strings.Builder
	n.must(statustext.WriteDetails(&text, access.New(n.life.access(&n.life.world)).Status(n.Context(), n.want), time.Now()))
	return text.String()
}

// wantExplained compares what is explained with a pattern, in which … stands for ids and times.
func (n *scenario) wantExplained(when, pattern string) {
	n.Helper()
	text := n.explained()
	matched, err := regexp.MatchString("^"+strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", "[^ ;)\n]+")+"$", text)
	n.must(err)
	if !matched {
		n.Errorf("%s it is explained:\n%s\nwant:\n%s", when, text, pattern)
	}
}

// TestABadImageIsExplainedUntilTheNextCommitRepairsIt asks at every turn what an operator at night would ask.
func TestABadImageIsExplainedUntilTheNextCommitRepairsIt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBoots(notVersion(2))
		n.commits(newer, "newer")
		n.until("the first zone is in progress", time.Hour, func() bool { return n.heard("is being replaced") })
		n.minute()
		if text := n.explained(); !strings.Contains(text, "no action needed before ") {
			t.Errorf("while the first zone has its time it is explained:\n%s", text)
		}

		n.until("the roll halts and steps back", 2*time.Hour, n.stopped)
		halted := "halted: us-east-1a did not recover within 15 min with template version 2 (image …): instance … has no node in Kubernetes; the group runs version 1 again, us-east-1b runs version 1, us-east-1c runs version 1; no other instance is replaced: fix it, or set quorate.dev/confirm: retry-…"
		n.wantHeard(halted)
		n.wantExplained("halted,", `Cluster:    ha.example.com
Operation:  rollout, halted
Health:     Healthy (observed 0s ago)
Sync:       Blocked
  `+strings.TrimSuffix(halted, ": fix it, or set quorate.dev/confirm: retry-…")+`
    since … (… min)
    who must act: author
    next: fix it, or set quorate.dev/confirm: retry-…
    code: RollHalted
`)

		n.commits(newest, "newest")
		n.reconcile()
		if text := n.explained(); strings.Contains(text, "halted") || !strings.Contains(text, "control plane: 0 of 3 instances are up to date") {
			t.Errorf("with the next commit it is explained:\n%s", text)
		}
		n.until("the next commit rolls", 3*time.Hour, n.well)
		n.wantExplained("in the end", "Cluster:    ha.example.com\nHealth:     Healthy (observed 0s ago)\nSync:       Synced\n")
		n.wantVersions("3 [3]", "3 [3]", "3 [3]", "3 [3 3 3]")
		n.wantQuorum()
	})
}

func TestALostQuorumIsExplainedAsTheOperatorsToRestore(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		for range 20 {
			n.minute()
		}
		n.sim.region.SetBoots(notVersion(1))
		for i, zone := range []string{"a", "b"} {
			n.terminate(n.instanceOf(masterIn(zone)))
			for range 4 {
				n.minute()
			}
			if text := n.explained(); strings.Contains(text, "code: QuorumLost") != (i == 1) {
				t.Errorf("with %d zones down it is explained:\n%s", i+1, text)
			}
		}
	})
}
