//go:build integration

package scenario

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/status/statustext"
)

// statusText returns the status that quorate check prints.
func (n *scenario) statusText() string {
	n.Helper()
	return n.statusTextOf(n.want)
}

// observedStatusText is like statusText, in a checkout with an edit that the service has not seen. quorate check then relies on
// its own observation, rather than on the status that the service has published.
func (n *scenario) observedStatusText() string {
	n.Helper()
	return n.statusTextOf(clusterOf(n, annotateCluster(n.manifest, "drift-schedule", "0 * * * *")))
}

func (n *scenario) statusTextOf(c desired.Cluster) string {
	n.Helper()
	var text strings.Builder
	n.must(statustext.WriteDetails(&text, (access.Inspector{Provider: access.New(n.process.accessConfig(&n.process.deps))}).Status(n.Context(), c), time.Now()))
	return text.String()
}

// wantStatusText compares the status text with a pattern, in which … matches an ID or a time.
func (n *scenario) wantStatusText(when, pattern string) {
	n.Helper()
	text := n.statusText()
	matched, err := regexp.MatchString("^"+strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", "[^ ;)\n]+")+"$", text)
	n.must(err)
	if !matched {
		n.Errorf("%s the status is:\n%s\nwant:\n%s", when, text, pattern)
	}
}

// TestStatusExplainsABadImageUntilACommitFixesIt checks the status that an on-call operator would read at each stage.
func TestStatusExplainsABadImageUntilACommitFixesIt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(newerImage, "newer")
		n.until("the first zone is in progress", time.Hour, func() bool { return n.hasReported("is being replaced") })
		n.advanceMinute()
		if text := n.statusText(); !strings.Contains(text, "code: InstanceReplaced") || strings.Contains(text, "who must act") {
			t.Errorf("while the first zone is being replaced, want the service's status to ask for no action, got:\n%s", text)
		}
		if text := n.observedStatusText(); !strings.Contains(text, "no action needed before ") {
			t.Errorf("while the first zone is being replaced, want a status that needs no action, got:\n%s", text)
		}

		n.until("the roll halts and steps back", 2*time.Hour, n.isHalted)
		halted := "halted: the control plane in us-east-1a did not recover within 15 min with template version 2: instance … has no node in Kubernetes; the group runs version 1 again, us-east-1b runs version 1, us-east-1c runs version 1; no other instance is replaced: revert the change, fix it, or set quorate.dev/confirm: retry-…"
		n.wantReported(halted)
		n.wantStatusText("halted,", `Cluster:    ha.example.com
Operation:  rollout, halted by the change of commit …
Health:     Healthy (observed 0s ago)
Sync:       Blocked
  halted: the control plane in us-east-1a did not recover within 15 min with template version 2
    who must act: author; since … (… min); code: RollHalted
    next: revert the change, fix it, or set quorate.dev/confirm: retry-… (an annotation of the Cluster in Git)
    to revert: git revert …
    details: instance … has no node in Kubernetes; the group runs version 1 again, us-east-1b runs version 1, us-east-1c runs version 1; no other instance is replaced
`)

		n.commitManifest(newestImage, "newest")
		n.reconcile() // writes the templates
		n.reconcile()
		if text := n.statusText(); strings.Contains(text, "halted") || !strings.Contains(text, "control plane 0/3: ") {
			t.Errorf("after the next commit, want the service to report a rollout that has restarted, got:\n%s", text)
		}
		if text := n.observedStatusText(); strings.Contains(text, "halted") || !strings.Contains(text, "control plane: 0 of 3 instances are up to date") {
			t.Errorf("after the next commit, want a rollout that has restarted, got:\n%s", text)
		}
		n.until("the next commit rolls", 3*time.Hour, n.isConverged)
		n.wantStatusText("in the end", "Cluster:    ha.example.com\nHealth:     Healthy (observed 0s ago)\nSync:       Synced\n")
		n.wantVersions("4 [4]", "2 [2]", "2 [2]", "2 [2 2 2]")
		n.wantQuorum()
	})
}

func TestStatusReportsQuorumLostWhenTwoZonesAreDown(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		for range 20 {
			n.advanceMinute()
		}
		n.sim.region.SetBootHook(failBootsOfVersion(1, controlPlaneGroup("a"), controlPlaneGroup("b")))
		for i, zone := range []string{"a", "b"} {
			n.terminate(n.instanceOf(controlPlaneGroup(zone)))
			for range 4 {
				n.advanceMinute()
			}
			if text := n.statusText(); strings.Contains(text, "code: QuorumLost") != (i == 1) {
				t.Errorf("with %d zones down, want QuorumLost only for two zones, got:\n%s", i+1, text)
			}
		}
	})
}
