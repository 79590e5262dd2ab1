//go:build integration

package scenario

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
)

// Whatever blocks a plan, a node that is being drained reaches a safe point, no other zone is started, and health is still
// reported.
func TestBlockedRolloutFinishesOnlyWhatIsInFlight(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hold func(*scenario)
		code condition.MessageID
	}{
		"paused":   {func(n *scenario) { n.annotate("paused", "incident") }, condition.Paused},
		"a freeze": {func(n *scenario) { n.frozen = true }, condition.EnvironmentFrozen},
		"a forbidden change": {func(n *scenario) {
			n.commitManifest(strings.ReplaceAll(large, "172.20.", "172.21."), "another range")
		}, ""},
		"a manifest that kops refuses": {func(n *scenario) { n.manifest = strings.ReplaceAll(large, "m5.large", "m5large") }, condition.ManifestRefused},
		"an image that does not exist": {func(n *scenario) {
			n.commitManifest(regexp.MustCompile(`image: .*`).ReplaceAllString(large, "image: ami-00000000000000000"), "another image")
		}, ""},
		"no audit record": {func(n *scenario) { n.process.refusesAudit.Store(true) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.commitManifest(large, "larger")
				n.sim.blockDrains()
				n.until("a node is being drained", time.Hour, func() bool { return n.countCordoned() > 0 })
				n.toleratesErrors = true
				n.sim.unblockDrains()
				c.hold(n)
				n.reconcileForMinutes(30)
				if got := n.last; got.Mode != input.ModeFinishInFlight || !got.Blocker.IsSet() || c.code != "" && got.Blocker.MessageID != c.code || got.Report.ControlPlane == nil {
					t.Errorf("got mode %s, health known: %v, hold %s: %s; want FinishInFlight with known health and the expected hold", got.Mode, (got.Report.ControlPlane != nil), got.Blocker.MessageID, got.Blocker)
				}
				for _, etcd := range n.last.Health.Etcd {
					if etcd.Healthy != 3 {
						t.Errorf("margin of etcd %s = %+v, want 3 healthy members", etcd.Name, etcd.Margin())
					}
				}
				if n.countTerminations() > 1 || n.countCordoned() > 0 {
					t.Errorf("%d instances were terminated and %d nodes cordoned, want at most one termination and no other node cordoned", n.countTerminations(), n.countCordoned())
				}
				n.wantQuorum()
			})
		})
	}
}

func TestNothingIsChangedWithoutAnAuditRecord(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.toleratesErrors = true
		n.process.refusesAudit.Store(true)
		n.commitManifest(moreWorkers(small), "more workers")
		before := n.countMutations()
		if n.reconcileForMinutes(3); n.countMutations() != before {
			t.Errorf("got %d mutating calls, want 0", n.countMutations()-before)
		}
		if err := n.last.Err; err == nil || !strings.Contains(err.Error(), "cannot write the audit record") {
			t.Errorf("error = %v, want one about the audit record", err)
		}
		if why := n.last.Status.SyncReason().String(); !strings.Contains(why, "AWS denied s3:PutObject") {
			t.Errorf("reason = %q, want the denied action", why)
		}
	})
}
