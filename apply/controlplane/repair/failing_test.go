package repair

import (
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
)

func TestTwoFailedChecksRejectANewTemplate(t *testing.T) {
	now := time.Date(2026, 12, 25, 3, 0, 0, 0, time.UTC)
	rolling := Group{Now: now, Desired: 1, Pinned: "2", Marks: Marks{RolledFrom: Mark{At: now, Version: "1"}}}
	halted := Group{Now: now, Desired: 1, Pinned: "1", Marks: Marks{Halt: Mark{At: now, Version: "2", LastGoodVersion: "1"}}}
	for name, c := range map[string]struct {
		group                   Group
		etcd, balancer, kubelet CheckResult
		want                    Verb
	}{
		"only etcd works: the roll halts":                       {rolling, Healthy, Unhealthy, Unhealthy, Halt},
		"only etcd works after the halt: the instance is ended": {halted, Healthy, Unhealthy, Unhealthy, Terminate},
		"only our way to etcd is cut: nothing halts":            {rolling, Unhealthy, Healthy, Healthy, Wait},
		"a late instance is not ready for a moment: it stays":   {halted, Healthy, Healthy, Unhealthy, Wait},
	} {
		n := Node{
			Group: c.group, Instances: []Instance{{ID: "i-1", Version: "2", Launched: now.Add(-time.Hour)}},
			Problems:     []condition.Condition{{Code: condition.TargetNotHealthy}},
			HealthChecks: []HealthCheck{{Result: c.etcd}, {Result: c.balancer}, {Result: c.kubelet}},
		}
		if got := n.NextAction(); got.Verb != c.want {
			t.Errorf("%s: unexpected action %s: %s", name, got.Verb, got.Reason)
		}
	}
}
