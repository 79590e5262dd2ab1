package apply

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func TestAHalfDrainedNodeReturnsToServiceWhicheverCallFails(t *testing.T) {
	for name, cause := range map[string]func(*scenario){
		"the commit is reverted": func(s *scenario) { s.version = "1" },
		"another node dies":      func(s *scenario) { s.zones["b"].dead = true },
		"another group halts": func(s *scenario) {
			s.zones["c"].marks[topology.TagHalted] = groupstatus.Halt{At: s.now, Digest: s.digest}.String()
		},
		"a node that is up to date dies": func(s *scenario) { s.zones["b"].version, s.zones["b"].dead = "2", true },
	} {
		t.Run(name, func(t *testing.T) {
			injectAtEveryChange(t, "2", callFailures, func(s *scenario) {
				s.blockMidDrain()
				cause(s)
				s.runMinutes(2)
				s.wantInService("a")
				if slices.Contains(s.terminated, "i-1a") {
					s.t.Error("i-1a was terminated, want it returned to service")
				}
			})
		})
	}
}

func TestANodeWhoseConnectionsStillDrainIsRegisteredAgain(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.version, s.aws = "1", func(f *actual.Resources) { f.Targets[api]["i-1a"] = actual.TargetDraining }
	s.runMinutes(1)
	s.wantInService("a")
}

// With one API server deregistered and another dead, the Kubernetes API is likely to be unreachable.
func TestNodeReturnsToServiceForARepairWhileKubernetesIsDown(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.zones["b"].dead, s.failingCalls = true, []string{"Nodes"}
	s.runUntil(s.anyTerminated)
	s.wantTerminated("i-2b")
	s.faults = faults{}
	s.runUntil(s.convergedTo("2"))
}

func TestANodeThatCannotReturnToServiceIsReported(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.version, s.intercept = "1", func(func()) error { return errRefused }
	if got := s.wantAdvice(condition.NodeNotGivenBack); !errors.Is(got.Err, errRefused) {
		t.Errorf("repair error = %v, want errRefused", got.Err)
	}
}

func TestATerminationHookIsCompletedOnlyIfQuorumDoesNotNeedTheInstance(t *testing.T) {
	for otherDead, want := range map[bool][]string{false: {"i-1a"}, true: nil} {
		s := newScenario(t, "1")
		s.aws = modifyGroup("a", func(g *actual.Group) { g.Instances[0].Lifecycle = "Terminating:Wait" })
		s.zones["b"].dead = otherDead
		if err := s.reconcile("1", s.configureRun); !slices.Equal(s.completedHooks, want) {
			t.Errorf("other node dead = %t: completed the hooks of %v (error %v), want %v", otherDead, s.completedHooks, err, want)
		}
	}
}

func TestTimeToReadyIsRecordedOnceAndOnlyIfObserved(t *testing.T) {
	for gap, want := range map[time.Duration]string{0: "3m0s", time.Hour: ""} {
		s := newScenario(t, "1")
		s.launch("a")
		s.now = s.now.Add(gap)
		if s.runMinutes(10); s.zones["a"].readyAfter != want {
			t.Errorf("after %s without a reconcile the tag is %q, want %q", gap, s.zones["a"].readyAfter, want)
		}
	}
}

func TestABrokenNodeStaysOutOfServiceWhileItsConnectionsDrain(t *testing.T) {
	s := newScenario(t, "1")
	b := s.zones["b"]
	b.dead = true
	s.runUntil(func() bool { return len(s.backups) > 0 })
	b.deregistered, s.aws = true, func(f *actual.Resources) { f.Targets[api]["i-2b"] = actual.TargetDraining }
	if s.runMinutes(4); !b.deregistered || b.leaving == "" {
		t.Errorf("zone b was returned to service while its connections drain:\n%s", s.world)
	}
	s.wantTerminated()
	s.aws = nil
	s.runMinutes(1)
	s.wantTerminated("i-2b")
}
