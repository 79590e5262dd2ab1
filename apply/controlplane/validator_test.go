package controlplane

import (
	"testing"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// crashingPod is the validator of a cluster in which a critical pod crashes on i-4a, the first new node. etcd stays healthy.
type crashingPod struct {
	noWorkloads
	scenario *scenario
	overdue  bool
}

func (v crashingPod) isCrashing() bool { return v.scenario.zones["a"].id == "i-4a" }

func (v crashingPod) MayReplace(topology.Ref, string, bool) condition.Condition {
	if !v.isCrashing() {
		return condition.Condition{}
	}
	return condition.Of(condition.HealthPending, "why", "kube-controller-manager crashes")
}

func (v crashingPod) Health(group topology.Ref) repair.Health {
	if !v.isCrashing() || group != groupIn("a") {
		return repair.Health{}
	}
	health := repair.Health{Unvalidated: true}
	if v.overdue {
		health.Overdue = "kube-controller-manager crashes"
		health.Instance = "i-4a"
		health.RollsBack = true
	}
	return health
}

func TestANodeThatFailsValidationStopsTheRolloutAtItsZone(t *testing.T) {
	for name, c := range map[string]struct {
		overdue    bool
		version    string // of zone a in the end
		terminated []string
	}{
		"within the time limit, the next zone waits": {false, "2", []string{"i-1a"}},
		"after it, the zone rolls back":              {true, "1", []string{"i-1a", "i-4a"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "2")
			s.adjust = func(r *Run) {
				r.Validator = crashingPod{scenario: s, overdue: c.overdue}
				if s.marks("a").Halt.IsSet() {
					r.Plan.Changes = nil // in a real plan, the other zones wait behind the halted group's own step
				}
			}
			s.runMinutes(30)
			s.wantVersions(c.version, "1", "1")
			s.wantTerminated(c.terminated...)
			s.wantInService("b", "c")
		})
	}
}
