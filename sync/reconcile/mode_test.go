package reconcile_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile"
)

// Whatever keeps a plan from proceeding, a drained node is brought to a safe point, no other zone is started, and health
// is still reported.
func TestAHeldRolloutFinishesOnlyWhatIsInFlight(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hold func(*scenario)
		code condition.Code
	}{
		"paused":       {func(n *scenario) { n.want.Policy.Paused = "incident" }, condition.Paused},
		"not approved": {func(n *scenario) { n.unapproved = true }, ""},
		"a forbidden change": {func(n *scenario) {
			n.commits(strings.ReplaceAll(large, "172.20.", "172.21."), "another range")
		}, ""},
		"a manifest that kops refuses": {func(n *scenario) { n.commitsUnrendered(strings.ReplaceAll(large, "m5.large", "m5large")) }, condition.ManifestRefused},
		"an image that does not exist": {func(n *scenario) {
			n.commits(regexp.MustCompile(`image: .*`).ReplaceAllString(large, "image: ami-00000000000000000"), "another image")
		}, ""},
		"a full audit log": {func(n *scenario) { n.auditError = errors.New("no space left on device") }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.commits(large, "larger")
				n.sim.budget = true
				n.until("a node is being drained", time.Hour, func() bool { return n.cordoned() > 0 })
				n.failing, n.sim.budget = true, false
				c.hold(n)
				n.reconciles(30)
				if got := n.last; got.Mode != reconcile.FinishInFlight || got.Hold.Code == "" || c.code != "" && got.Hold.Code != c.code || got.Report.Status == nil {
					t.Errorf("mode %s, health known: %v, held by %s: %s", got.Mode, (got.Report.Status != nil), got.Hold.Code, got.Hold)
				}
				for _, etcd := range n.last.Report.Etcd {
					if etcd.Margin.HealthyNow != 3 {
						t.Errorf("etcd %s: %+v", etcd.Cluster, etcd.Margin)
					}
				}
				if n.terminations() > 1 || n.cordoned() > n.terminations() {
					t.Errorf("%d instances were terminated, and %d nodes cordoned", n.terminations(), n.cordoned())
				}
				n.wantQuorum()
			})
		})
	}
}

// commitsUnrendered commits a manifest that parses, without asking kops about it first.
func (n *scenario) commitsUnrendered(manifest string) {
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 {
		n.Fatal(problems)
	}
	n.want, n.commit = clusters[0], "typo"
}

func TestNothingIsChangedWithoutAnAuditRecord(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.failing, n.auditError = true, errors.New("no space left on device")
		n.commits(moreWorkers(small), "more workers")
		before := n.changes()
		if n.reconciles(3); n.changes() != before || !strings.Contains(n.last.Status.SyncReason().String(), "cannot write the audit record") {
			t.Errorf("%d calls were made: %s", n.changes()-before, n.last.Status.SyncReason().String())
		}
	})
}
