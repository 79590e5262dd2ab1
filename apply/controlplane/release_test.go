package controlplane

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/kube"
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

func TestATerminationHookIsCompletedOnlyForAnInstanceThatQuorateDrained(t *testing.T) {
	hook := func(name, letter, transition string, owner topology.Ownership) topology.Resource {
		return topology.LifecycleHook{Name: name, Group: groupIn(letter), Transition: transition, Ownership: owner}
	}
	have, err := topology.New(
		topology.AutoScalingGroup{Name: groupIn("a").Name}, topology.AutoScalingGroup{Name: groupIn("b").Name},
		hook("drain", "a", topology.Terminating, topology.Owned), hook("foreign", "a", topology.Terminating, topology.Shared),
		hook("launch", "a", topology.Launching, topology.Owned), hook("elsewhere", "b", topology.Terminating, topology.Owned),
	)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		but  func(*scene)
		want []string
	}{
		"it is drained":              {func(*scene) {}, []string{"drain i-1a"}},
		"it is not at the hook yet":  {func(s *scene) { s.aws = groupIs("a", func(g *Group) { g.Instances[0].Lifecycle = "Terminating" }) }, nil},
		"Quorate did not drain it":   {func(s *scene) { s.nodes = nil }, nil},
		"a pod is left":              {func(s *scene) { s.pods = budget }, nil},
		"its pods cannot be listed":  {func(s *scene) { s.fails = []string{"Drain"} }, nil},
		"Kubernetes does not answer": {func(s *scene) { s.fails = []string{"Nodes"} }, nil},
		"quorum needs its members":   {func(s *scene) { s.sites["b"].dead = true }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "1")
			s.aws = groupIs("a", func(g *Group) { g.Instances[0].Lifecycle = "Terminating:Wait" })
			s.nodes = func(n map[string]kube.Node) { n["i-1a"] = kube.Node{Name: "node-a", Ready: true, Draining: noon} }
			c.but(s)
			err := s.reconcile("1", s.wire, func(r *Run) { r.Have = have })
			if !slices.Equal(s.hooks, c.want) {
				t.Errorf("completed %v (%v), want %v", s.hooks, err, c.want)
			}
		})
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
