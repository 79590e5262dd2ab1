package apply_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
)

func TestTwoFailedChecksRejectANewTemplate(t *testing.T) {
	now := time.Date(2026, 12, 25, 3, 0, 0, 0, time.UTC)
	rolling := input.Group{Now: now, Desired: 1, Version: "2", Marks: groupstatus.Marks{RolledFrom: groupstatus.RollbackPoint{At: now, Version: "1"}}}
	halted := input.Group{Now: now, Desired: 1, Version: "1", Marks: groupstatus.Marks{}.WithHalt(groupstatus.Halt{At: now, Version: "2", LastGoodVersion: "1"})}
	for name, c := range map[string]struct {
		group                   input.Group
		etcd, balancer, kubelet health.CheckResult
		want                    action.Verb
	}{
		"only etcd works: the roll halts":                       {rolling, health.CheckPassed, health.CheckFailed, health.CheckFailed, action.VerbHalt},
		"only etcd works after the halt: the instance is ended": {halted, health.CheckPassed, health.CheckFailed, health.CheckFailed, action.VerbTerminate},
		"only our way to etcd is cut: nothing halts":            {rolling, health.CheckFailed, health.CheckPassed, health.CheckPassed, action.VerbWait},
		"a late instance is not ready for a moment: it stays":   {halted, health.CheckPassed, health.CheckPassed, health.CheckFailed, action.VerbWait},
	} {
		n := input.ControlPlaneGroup{
			Group: c.group, Instances: []actual.Instance{{ID: "i-1", Version: "2", Launched: now.Add(-time.Hour)}},
			Problems:     []condition.Condition{{MessageID: condition.TargetNotHealthy}},
			HealthChecks: []health.Check{{Result: c.etcd}, {Result: c.balancer}, {Result: c.kubelet}},
		}
		if got := apply.Remediate(n); got.Verb != c.want {
			t.Errorf("%s: unexpected action %s: %s", name, got.Verb, got.Reason)
		}
	}
}
