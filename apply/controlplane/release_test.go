package controlplane

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

func TestAHalfDrainedNodeReturnsToServiceWhicheverCallFails(t *testing.T) {
	for name, cause := range map[string]func(*scene){
		"the commit is reverted": func(s *scene) { s.version = "1" },
		"another node dies":      func(s *scene) { s.sites["b"].dead = true },
		"another group halts": func(s *scene) {
			s.sites["c"].marks[topology.TagHalted] = repair.Mark{At: s.now, Digest: s.digest}.String()
		},
		"a node that is up to date dies": func(s *scene) { s.sites["b"].version, s.sites["b"].dead = "2", true },
	} {
		t.Run(name, func(t *testing.T) {
			atEveryChange(t, "2", mishaps, func(s *scene) {
				s.halfway()
				cause(s)
				s.minutes(2)
				s.wantInService("a")
				if slices.Contains(s.ended, "i-1a") {
					s.t.Error("it was terminated")
				}
			})
		})
	}
}

func TestANodeWhoseConnectionsStillDrainIsRegisteredAgain(t *testing.T) {
	s := newScene(t, "2")
	s.halfway()
	s.version, s.aws = "1", func(f *Facts) { f.Targets[api]["i-1a"] = TargetDraining }
	s.minutes(1)
	s.wantInService("a")
}

// With one API server out of the load balancer and another dead, Kubernetes may well not answer.
func TestANodeMakesWayForARepairAlthoughKubernetesDoesNotAnswer(t *testing.T) {
	s := newScene(t, "2")
	s.halfway()
	s.sites["b"].dead, s.fails = true, []string{"Nodes"}
	s.reach(s.oneEnded)
	s.wantEnded("i-2b")
	s.trouble = trouble{}
	s.reach(s.all("2"))
}

func TestANodeThatCannotReturnToServiceIsReported(t *testing.T) {
	s := newScene(t, "2")
	s.halfway()
	s.version, s.around = "1", func(func()) error { return errRefused }
	if got := s.wantAdvice(condition.NodeNotGivenBack); !errors.Is(got.Err, errRefused) {
		t.Errorf("the error is %v", got.Err)
	}
}

func TestATerminationHookIsCompletedOnlyIfQuorumDoesNotNeedTheInstance(t *testing.T) {
	for otherDead, want := range map[bool][]string{false: {"i-1a"}, true: nil} {
		s := newScene(t, "1")
		s.aws = groupIs("a", func(g *Group) { g.Instances[0].Lifecycle = "Terminating:Wait" })
		s.sites["b"].dead = otherDead
		if err := s.reconcile("1", s.wire); !slices.Equal(s.hooks, want) {
			t.Errorf("another node is dead: %t: completed %v (%v), want %v", otherDead, s.hooks, err, want)
		}
	}
}

func TestTheBootTimeIsRecordedOnceAndOnlyIfItWasWatched(t *testing.T) {
	for unwatched, want := range map[time.Duration]string{0: "3m0s", time.Hour: ""} {
		s := newScene(t, "1")
		s.launch("a")
		s.now = s.now.Add(unwatched)
		if s.minutes(10); s.sites["a"].timed != want {
			t.Errorf("after %s without a reconcile the tag is %q, want %q", unwatched, s.sites["a"].timed, want)
		}
	}
}

func TestABrokenNodeStaysOutOfServiceWhileItsConnectionsDrain(t *testing.T) {
	s := newScene(t, "1")
	b := s.sites["b"]
	b.dead = true
	s.reach(func() bool { return len(s.backups) > 0 })
	b.out, s.aws = true, func(f *Facts) { f.Targets[api]["i-2b"] = TargetUnhealthyDraining }
	if s.minutes(4); !b.out || b.leaving == "" {
		t.Errorf("it was returned to service:\n%s", s.world)
	}
	s.wantEnded()
	s.aws = nil
	s.minutes(1)
	s.wantEnded("i-2b")
}
