package health

import (
	"testing"

	"github.com/quorate/quorate/internal/condition"
)

func TestOnlyASteadyOrStoppedClusterHasAGoodVerdict(t *testing.T) {
	finding := func(c condition.Condition) []condition.Condition { return []condition.Condition{c} }
	booting := finding(workerDownFinding(subject("i-1"), "it boots", ""))

	for name, c := range map[string]struct {
		report Report
		want   Verdict
		isGood bool
	}{
		"healthy":        {Report{State: Healthy}, VerdictHealthy, true},
		"stopped":        {Report{State: Down, Expected: true, Findings: finding(condition.Of(condition.ClusterStopped))}, VerdictStopped, true},
		"a node boots":   {Report{State: Healthy, Pending: booting}, VerdictNotReady, false},
		"a node is down": {Report{State: Degraded, Findings: booting}, VerdictDegraded, false},
		"not created":    {Report{State: Down, Expected: true, Findings: finding(condition.Of(condition.ControlPlaneMissing))}, VerdictDown, false},
		"no credentials": {Report{State: Unknown, Expected: true, Findings: finding(noAccessFinding("etcd"))}, VerdictUnknown, false},
		"never observed": {Report{}, VerdictUnknown, false},
	} {
		if got := c.report.Verdict(); got != c.want || got.IsGood() != c.isGood {
			t.Errorf("%s: verdict = %q (good: %t), want %q (good: %t)", name, got, got.IsGood(), c.want, c.isGood)
		}
	}
}
