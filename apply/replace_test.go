package apply

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testsize"
)

func TestARollTerminatesEachInstanceOnceWhicheverCallFails(t *testing.T) {
	injectAtEveryChange(t, "2", callFailures, func(s *scenario) {
		s.runUntil(s.convergedTo("2"))
		s.wantTerminated("i-1a", "i-2b", "i-3c")
	})
}

// The instance fails in the middle of a reconcile, so only the check right before a termination can detect the failure.
func TestARollKeepsQuorumWheneverAnOldInstanceDies(t *testing.T) {
	testsize.Large(t)
	failures := map[string]changeFault{}
	for _, l := range zoneLetters {
		failures["is followed by a failure in "+l] = func(s *scenario, change func()) error {
			change()
			s.zones[l].dead = s.zones[l].version == "1"
			return nil
		}
	}
	injectAtEveryChange(t, "2", failures, func(s *scenario) {
		s.runUntil(s.convergedTo("2"))
		slices.Sort(s.terminated)
		s.wantTerminated("i-1a", "i-2b", "i-3c")
	})
}

func TestARollTakesTheUnhealthyNodeFirstAndTheLeaderLast(t *testing.T) {
	for _, leader := range zoneLetters {
		for _, dead := range zoneLetters {
			if dead == leader {
				continue
			}
			s := newScenario(t, "2")
			s.leader, s.zones[dead].dead = leader, true
			s.runUntil(s.convergedTo("2"))
			if len(s.terminated) != 3 || letterOf(s.terminated[0]) != dead || letterOf(s.terminated[2]) != leader {
				t.Errorf("leader %s, dead node %s: terminated %v, want all three, the dead node first and the leader last", leader, dead, s.terminated)
			}
		}
	}
}

// Zone a has its new instance, i-4a, which has exactly one problem.
func TestNextZoneWaitsUntilThePreviousZoneIsFullyReady(t *testing.T) {
	for name, fault := range map[string]faults{
		"its group has no instance": {aws: modifyGroup("a", func(g *actual.Group) { g.Instances = nil })},
		"its group has two": {aws: modifyGroup("a", func(g *actual.Group) {
			g.Instances = append(g.Instances, actual.GroupInstance{ID: "i-9a", Lifecycle: "Pending", Health: "Healthy"})
		})},
		"it waits at a launch hook":       {aws: modifyGroup("a", func(g *actual.Group) { g.Instances[0].Lifecycle = "Pending:Wait" })},
		"its group is terminating it":     {aws: modifyGroup("a", func(g *actual.Group) { g.Instances[0].Lifecycle = "Terminating" })},
		"its group calls it unhealthy":    {aws: modifyGroup("a", func(g *actual.Group) { g.Instances[0].Health = "Unhealthy" })},
		"AWS omits its group":             {aws: func(f *actual.Resources) { delete(f.Groups, groupIn("a").Name) }},
		"AWS omits the instance":          {aws: func(f *actual.Resources) { delete(f.Instances, "i-4a") }},
		"AWS omits a volume":              {aws: func(f *actual.Resources) { delete(f.Volumes, mainVolume("a")) }},
		"a volume is still attaching":     {aws: func(f *actual.Resources) { f.Volumes[mainVolume("a")].Attachments[0].State = "attaching" }},
		"a volume is on the old instance": {aws: func(f *actual.Resources) { f.Volumes[mainVolume("a")].Attachments[0].Instance = "i-1a" }},
		"it is not in the load balancer":  {aws: func(f *actual.Resources) { delete(f.Targets[api], "i-4a") }},
		"its health check has not run":    {aws: func(f *actual.Resources) { f.Targets[api]["i-4a"] = "initial" }},
		"its member of events is down":    {etcd: setMemberHealth("events", "a", topology.MemberUnhealthy)},
		"its member of main is unknown":   {etcd: setMemberHealth("main", "a", topology.MemberUnknown)},
		"its members are learners":        {etcd: func(r *etcdstatus.Report) { r.Members[0].Learner = true }},
		"its node has not joined":         {kubernetesFaults: kubernetesFaults{missingNode: "i-4a"}},
		"its node is not ready":           {kubernetesFaults: kubernetesFaults{silentKubelet: "i-4a"}},
		"Kubernetes does not answer":      {failingCalls: []string{"Nodes"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "2")
			s.runUntil(s.anyTerminated)
			s.faults = fault
			if err := s.runMinutes(10); !strings.Contains(condition.WaitReason(err).String(), "1a") {
				t.Errorf("reconcile returned %v, want a wait for zone 1a", err)
			}
			if err := condition.WaitIdle(s.status(s.nextRun()).CheckReady()); !condition.WaitReason(err).Is(condition.WorkersFollow) {
				t.Errorf("CheckWorkersMayRoll() = %v, want a wait with WorkersFollow", err)
			}
			s.wantTerminated("i-1a")
			s.wantInService("b", "c")

			s.faults = faults{}
			s.runUntil(s.convergedTo("2"))
			if err := condition.WaitIdle(s.status(s.nextRun()).CheckReady()); err != nil {
				t.Errorf("CheckWorkersMayRoll() = %v after the rollout, want nil", err)
			}
		})
	}
}

func TestRolloutRequiresAFreshSnapshotOfEachEtcdCluster(t *testing.T) {
	snapshotStuckIn := func(etcd string, state actual.SnapshotState) faults {
		return faults{snapshots: func(all actual.Snapshots) {
			for i := range all {
				if all[i].Etcd == etcd {
					all[i].State = state
				}
			}
		}}
	}
	for name, c := range map[string]struct {
		faults
		wantWait condition.MessageID // empty for a failure
	}{
		"that of main does not complete":   {snapshotStuckIn("main", actual.SnapshotPending), condition.WaitingForSnapshot},
		"that of events does not complete": {snapshotStuckIn("events", actual.SnapshotPending), condition.WaitingForSnapshot},
		"that of main fails":               {snapshotStuckIn("main", actual.SnapshotFailed), condition.SnapshotImpossible},
		"the role may not take snapshots":  {faults{failingCalls: []string{"BackUp"}}, ""},
		"the role may not list snapshots":  {faults{failingCalls: []string{"Backups"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "2")
			s.faults = c.faults
			if err := s.runMinutes(18); condition.WaitReason(err).MessageID != c.wantWait || errors.Is(err, errRefused) != (c.wantWait == "") {
				t.Errorf("reconcile returned %v, want wait code %q (empty for errRefused)", err, c.wantWait)
			}
			if !s.convergedTo("1")() || s.zones["a"].pinned != "1" {
				t.Errorf("the rollout started without snapshots:\n%s", s.world)
			}
			s.faults = faults{}
			s.runUntil(s.convergedTo("2"))
		})
	}
}

func TestASnapshotIsTakenAgainOnlyWhenItIsTooOld(t *testing.T) {
	for _, c := range []struct {
		maxAge, age time.Duration
		again       bool
	}{
		{0, 29 * time.Minute, false},
		{0, 31 * time.Minute, true},
		{5 * time.Minute, 4 * time.Minute, false},
		{5 * time.Minute, 6 * time.Minute, true},
	} {
		s := newScenario(t, "2")
		recent, taken := s.now, s.now.Add(time.Minute-c.age)
		s.rollingUpdate.SnapshotMaxAge, s.backups["main"], s.backups["events"] = c.maxAge, taken, recent
		s.runMinutes(1)
		if again := s.backups["main"].After(taken); again != c.again || s.zones["a"].deregistered == again || !s.backups["events"].Equal(recent) {
			t.Errorf("%+v: snapshots = %v, want only an expired one retaken, before zone a is deregistered\n%s", c, s.backups, s.world)
		}
	}
}

func TestAnInstanceIsNotTerminatedWhileItIsInUse(t *testing.T) {
	withPods := func(pods podFault) faults { return faults{kubernetesFaults: kubernetesFaults{pods: pods}} }
	draining := func(state actual.TargetState) faults {
		return faults{aws: func(f *actual.Resources) { f.Targets[api]["i-1a"] = state }}
	}
	for name, c := range map[string]struct {
		faults
		wantWait condition.MessageID
	}{
		"a budget blocks a pod":  {withPods(blockedByPDB), condition.InstanceDraining},
		"a pod is shutting down": {withPods(slowShutdown), condition.InstanceDraining},
		"connections are open":   {draining(actual.TargetDraining), condition.ConnectionsDraining},
		"it fails its checks":    {draining(actual.TargetUnhealthy), condition.ConnectionsDraining},
		"it is registered again": {draining(actual.TargetHealthy), condition.ConnectionsDraining},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "2")
			s.blockMidDrain()
			began := s.now
			s.faults = c.faults
			reason := condition.WaitReason(s.runMinutes(45)) // longer than both SnapshotMaxAge and ReadyWithin
			if reason.MessageID != c.wantWait {
				t.Errorf("wait code = %s (%s), want %s", reason.MessageID, reason, c.wantWait)
			}
			if c.pods == blockedByPDB && (reason.Who != "StatefulSet/db" || !reason.Since.Equal(began)) {
				t.Errorf("waiting for %s since %s, want the pod's owner since %s", reason.Who, reason.Since, began)
			}
			s.wantTerminated()
			s.wantInService("b", "c")
			s.faults = faults{}
			s.runUntil(s.convergedTo("2"))
		})
	}
}

func TestStaleQuorumCheckDoesNotDeregisterAnInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(t, "2")
		s.runMinutes(1) // starts the snapshots
		s.snapshots = func(actual.Snapshots) {
			time.Sleep(awscall.PermitTTL) // AWS throttles a call after the quorum check
			s.zones["b"].dead = true
		}
		if err := s.runMinutes(1); !condition.WaitReason(err).Is(condition.GivenBack) {
			t.Errorf("reconcile returned %v, want a wait with GivenBack", err)
		}
		s.wantTerminated()
		s.wantInService("a")
	})
}

func TestNoInstanceIsTerminatedIfTheLastCheckFails(t *testing.T) {
	for name, injectFault := range map[string]func(*scenario){
		"AWS stops answering":        func(s *scenario) { s.failingCalls = []string{"Facts"} },
		"Kubernetes stops answering": func(s *scenario) { s.failingCalls = []string{"Nodes"} },
		"a member stops answering":   func(s *scenario) { s.etcd = setMemberHealth("events", "c", topology.MemberUnknown) },
		"AWS replaces the instance":  func(s *scenario) { s.launch("a") },
		"another zone begins":        func(s *scenario) { s.zones["b"].leaving = s.now.Format(time.RFC3339) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "2")
			s.blockMidDrain()
			s.faults = faults{snapshots: func(actual.Snapshots) { injectFault(s) }} // snapshots are listed after the first check
			if err := s.runMinutes(1); err == nil {
				t.Error("reconcile returned nil, want an error")
			}
			s.wantTerminated()
		})
	}
}

func TestStalePlanDoesNotReplaceTheNewInstance(t *testing.T) {
	s := newScenario(t, "2")
	outdated := s.nextRun()
	s.runUntil(s.convergedTo("2"))
	if err := s.roll(outdated, outdated.Plan.Change(groupIn("a"))); !condition.WaitReason(err).Is(condition.InstanceLeft) {
		t.Errorf("the outdated step returned %v, want a wait with InstanceLeft", err)
	}
	s.wantTerminated("i-1a", "i-2b", "i-3c")
	s.wantInService(zoneLetters...)
}

// The quorum gate alone is sufficient, whatever the order of the steps (docs/development/design.md#quorum).
func TestStepsThatIgnoreTheOrderStillRollOneZoneAtATime(t *testing.T) {
	for _, zones := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
		s := newScenario(t, "2")
		for minute := range 25 {
			r := s.nextRun()
			s.repairs(r)
			for l := range strings.SplitSeq(zones, "") {
				if s.zones[l].version == "2" {
					continue
				}
				s.roll(r, r.Plan.Change(groupIn(l)))
				serving := slices.DeleteFunc(slices.Clone(zoneLetters), func(l string) bool { return s.zones[l].deregistered || !s.isUp(l) })
				if len(serving) < 2 {
					t.Fatalf("order %s, minute %d: only zones %v serve clients, want at least two", zones, minute, serving)
				}
			}
		}
	}
}

func TestWaitForAnotherZoneReportsProgressAndDeadline(t *testing.T) {
	s := newScenario(t, "2")
	s.rollingUpdate.ReadyWithin = 20 * time.Minute
	s.runUntil(func() bool { return len(s.terminated) == 2 })
	launched := s.zones["b"].launched
	reason := condition.WaitReason(s.runMinutes(1))
	if !reason.Since.Equal(launched) || !reason.Until.Equal(launched.Add(20*time.Minute)) || !strings.Contains(reason.String(), "1/3") {
		t.Errorf("wait from %s to %s: %s; want 20 minutes from the launch in zone b, and progress 1/3", reason.Since, reason.Until, reason)
	}
	if got := s.status(s.nextRun()).NotReadyConditions(); len(got) != 1 || !strings.Contains(got[0].String(), "i-5b") {
		t.Errorf("NotReadyConditions() = %v, want one that names i-5b", got)
	}
}

func TestWithoutAccessToKubernetesARollSkipsOnlyTheDrain(t *testing.T) {
	s := newScenario(t, "2")
	s.pods = blockedByPDB
	s.drainsItself = true
	for range 30 {
		s.reconcile("2", s.configureRun, func(r *run) { r.cfg.Kubernetes = nil })
	}
	s.wantTerminated("i-1a", "i-2b", "i-3c")
	s.wantVersions("2", "2", "2")
}

func TestTemplateUpdateWithoutReplacementRequiresTheQuorumCheck(t *testing.T) {
	for otherDown, want := range map[bool]string{false: "2", true: "1"} {
		s := newScenario(t, "2")
		s.zones["b"].dead = otherDown
		r := s.nextRun()
		r.Plan.Changes[0].Old = nil
		if err := s.roll(r, r.Plan.Changes[0]); s.zones["a"].pinned != want || (err != nil) != otherDown || len(s.backups) > 0 {
			t.Errorf("outcome %v, snapshots %v; want version %s pinned:\n%s", err, s.backups, want, s.world)
		}
		s.wantInService(zoneLetters...)
	}
}
