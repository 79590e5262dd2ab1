package controlplane

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
)

func TestARollTerminatesEachInstanceOnceWhicheverCallFails(t *testing.T) {
	atEveryChange(t, "2", mishaps, func(s *scene) {
		s.reach(s.all("2"))
		s.wantEnded("i-1a", "i-2b", "i-3c")
	})
}

// The instance dies in the middle of a reconcile, so only the check right before a termination can notice it.
func TestARollKeepsQuorumWheneverAnOldInstanceDies(t *testing.T) {
	deaths := map[string]mishap{}
	for _, l := range letters {
		deaths["is followed by a failure in "+l] = func(s *scene, change func()) error {
			change()
			s.sites[l].dead = s.sites[l].version == "1"
			return nil
		}
	}
	atEveryChange(t, "2", deaths, func(s *scene) {
		s.reach(s.all("2"))
		slices.Sort(s.ended)
		s.wantEnded("i-1a", "i-2b", "i-3c")
	})
}

func TestARollTakesTheUnhealthyNodeFirstAndTheLeaderLast(t *testing.T) {
	for _, leader := range letters {
		for _, dead := range letters {
			if dead == leader {
				continue
			}
			s := newScene(t, "2")
			s.leader, s.sites[dead].dead = leader, true
			s.reach(s.all("2"))
			if len(s.ended) != 3 || letterOf(s.ended[0]) != dead || letterOf(s.ended[2]) != leader {
				t.Errorf("%s leads and %s is down: terminated %v", leader, dead, s.ended)
			}
		}
	}
}

// Zone a has its new instance, i-4a, and is healthy but for one thing.
func TestTheNextZoneStaysInServiceUntilTheLastOneLacksNothing(t *testing.T) {
	for name, lack := range map[string]trouble{
		"its group has no instance":       {aws: groupIs("a", func(g *Group) { g.Instances = nil })},
		"its group has two":               {aws: groupIs("a", func(g *Group) { g.Instances = append(g.Instances, GroupInstance{"i-9a", "Pending", "Healthy"}) })},
		"it waits at a launch hook":       {aws: groupIs("a", func(g *Group) { g.Instances[0].Lifecycle = "Pending:Wait" })},
		"its group is terminating it":     {aws: groupIs("a", func(g *Group) { g.Instances[0].Lifecycle = "Terminating" })},
		"its group calls it unhealthy":    {aws: groupIs("a", func(g *Group) { g.Instances[0].Health = "Unhealthy" })},
		"AWS omits its group":             {aws: func(f *Facts) { delete(f.Groups, groupIn("a").Name) }},
		"AWS omits the instance":          {aws: func(f *Facts) { delete(f.Instances, "i-4a") }},
		"AWS omits a volume":              {aws: func(f *Facts) { delete(f.Volumes, mainVolume("a")) }},
		"a volume is still attaching":     {aws: func(f *Facts) { f.Volumes[mainVolume("a")].Attachments[0].State = "attaching" }},
		"a volume is on the old instance": {aws: func(f *Facts) { f.Volumes[mainVolume("a")].Attachments[0].Instance = "i-1a" }},
		"it is not in the load balancer":  {aws: func(f *Facts) { delete(f.Targets[api], "i-4a") }},
		"its health check has not run":    {aws: func(f *Facts) { f.Targets[api]["i-4a"] = "initial" }},
		"its member of events is down":    {etcd: memberIs("events", "a", quorum.Unhealthy)},
		"its member of main is unknown":   {etcd: memberIs("main", "a", quorum.Unknown)},
		"its members are learners":        {etcd: func(r *etcdclient.Report) { r.Members[0].Learner = true }},
		"its node has not joined":         {nodes: func(n map[string]kube.Node) { delete(n, "i-4a") }},
		"its node is not ready":           {nodes: func(n map[string]kube.Node) { n["i-4a"] = kube.Node{Name: "node-a"} }},
		"Kubernetes does not answer":      {fails: []string{"Nodes"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "2")
			s.reach(s.oneEnded)
			s.trouble = lack
			if err := s.minutes(10); !strings.Contains(reasonOf(err).String(), "1a") {
				t.Errorf("the roll does not say that it waits for zone 1a: %v", err)
			}
			if err := s.status(s.next()).CheckWorkersMayRoll(s.now); reasonOf(err).Code != condition.WorkersFollow {
				t.Errorf("workers do not wait: %v", err)
			}
			s.wantEnded("i-1a")
			s.wantInService("b", "c")

			s.trouble = trouble{}
			s.reach(s.all("2"))
			if err := s.status(s.next()).CheckWorkersMayRoll(s.now); err != nil {
				t.Errorf("workers still wait: %v", err)
			}
		})
	}
}

func TestNothingIsTouchedWithoutAFreshSnapshotOfEachEtcdCluster(t *testing.T) {
	stays := func(etcd string, state BackupState) trouble {
		return trouble{snapshots: func(all Backups) {
			for i := range all {
				if all[i].Etcd == etcd {
					all[i].State = state
				}
			}
		}}
	}
	for name, c := range map[string]struct {
		trouble
		waits condition.Code // empty for a failure
	}{
		"that of main does not complete":   {stays("main", BackupPending), condition.WaitingForSnapshot},
		"that of events does not complete": {stays("events", BackupPending), condition.WaitingForSnapshot},
		"that of main fails":               {stays("main", BackupFailed), condition.SnapshotImpossible},
		"the role may not take snapshots":  {trouble{fails: []string{"BackUp"}}, ""},
		"the role may not list snapshots":  {trouble{fails: []string{"Backups"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "2")
			s.trouble = c.trouble
			if err := s.minutes(18); reasonOf(err).Code != c.waits || errors.Is(err, errRefused) != (c.waits == "") {
				t.Errorf("the outcome is %v, want %q", err, c.waits)
			}
			if !s.all("1")() || s.sites["a"].pinned != "1" {
				t.Errorf("the roll began:\n%s", s.world)
			}
			s.trouble = trouble{}
			s.reach(s.all("2"))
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
		s := newScene(t, "2")
		recent, taken := s.now, s.now.Add(time.Minute-c.age)
		s.pace.SnapshotMaxAge, s.backups["main"], s.backups["events"] = c.maxAge, taken, recent
		s.minutes(1)
		if again := s.backups["main"].After(taken); again != c.again || s.sites["a"].out == again || !s.backups["events"].Equal(recent) {
			t.Errorf("%+v: the snapshots are %v\n%s", c, s.backups, s.world)
		}
	}
}

func TestAnInstanceIsNotTerminatedWhileItIsInUse(t *testing.T) {
	draining := func(state TargetState) trouble {
		return trouble{aws: func(f *Facts) { f.Targets[api]["i-1a"] = state }}
	}
	for name, c := range map[string]struct {
		trouble
		waits condition.Code
	}{
		"a budget blocks a pod":       {trouble{pods: budget}, condition.InstanceDraining},
		"a pod is shutting down":      {trouble{pods: kube.Progress{Terminating: []string{"shop/web-1"}}}, condition.InstanceDraining},
		"connections are open":        {draining(TargetDraining), condition.ConnectionsDraining},
		"they outlast a failed check": {draining(TargetUnhealthyDraining), condition.ConnectionsDraining},
		"it is registered again":      {draining(TargetHealthy), condition.ConnectionsDraining},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "2")
			s.halfway()
			began := s.now
			s.trouble = c.trouble
			reason := reasonOf(s.minutes(45)) // longer than a snapshot is fresh, and than a node may be unhealthy
			if reason.Code != c.waits {
				t.Errorf("it waits with %s (%s), want %s", reason.Code, reason, c.waits)
			}
			if len(c.pods.Blocked) > 0 && (reason.Who != "StatefulSet/db" || !reason.Since.Equal(began)) {
				t.Errorf("it waits for %s since %s, want the pod's owner since %s", reason.Who, reason.Since, began)
			}
			s.wantEnded()
			s.wantInService("b", "c")
			s.trouble = trouble{}
			s.reach(s.all("2"))
		})
	}
}

func TestAnOldVerdictTakesNoInstanceOutOfItsLoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, "2")
		s.minutes(1) // begins the snapshots
		s.snapshots = func(Backups) {
			time.Sleep(awsapi.PermitTTL) // AWS throttles, after the gate has answered
			s.sites["b"].dead = true
		}
		if err := s.minutes(1); reasonOf(err).Code != condition.GivenBack {
			t.Errorf("the outcome is %v", err)
		}
		s.wantEnded()
		s.wantInService("a")
	})
}

func TestNoInstanceIsTerminatedIfTheLastCheckFails(t *testing.T) {
	for name, meanwhile := range map[string]func(*scene){
		"AWS stops answering":        func(s *scene) { s.fails = []string{"Facts"} },
		"Kubernetes stops answering": func(s *scene) { s.fails = []string{"Nodes"} },
		"a member stops answering":   func(s *scene) { s.etcd = memberIs("events", "c", quorum.Unknown) },
		"AWS replaces the instance":  func(s *scene) { s.launch("a") },
		"another zone begins":        func(s *scene) { s.sites["b"].leaving = s.now.Format(time.RFC3339) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "2")
			s.halfway()
			s.trouble = trouble{snapshots: func(Backups) { meanwhile(s) }} // they are listed after the first check
			if err := s.minutes(1); err == nil {
				t.Error("the step is reported as done")
			}
			s.wantEnded()
		})
	}
}

func TestAnOutdatedPlanLeavesTheSuccessorAlone(t *testing.T) {
	s := newScene(t, "2")
	outdated := s.next()
	s.reach(s.all("2"))
	if err := s.roll(outdated, outdated.Plan.Change(groupIn("a"))); reasonOf(err).Code != condition.InstanceLeft {
		t.Errorf("the outcome is %v", err)
	}
	s.wantEnded("i-1a", "i-2b", "i-3c")
	s.wantInService(letters...)
}

// ADR 3: the gate is sufficient without the order.
func TestStepsThatIgnoreTheOrderStillRollOneZoneAtATime(t *testing.T) {
	for _, zones := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
		s := newScene(t, "2")
		for minute := range 25 {
			r := s.next()
			s.repairs(r)
			for l := range strings.SplitSeq(zones, "") {
				if s.sites[l].version == "2" {
					continue
				}
				s.roll(r, r.Plan.Change(groupIn(l)))
				serving := slices.DeleteFunc(slices.Clone(letters), func(l string) bool { return s.sites[l].out || !s.up(l) })
				if len(serving) < 2 {
					t.Fatalf("order %s, minute %d: only %v serve", zones, minute, serving)
				}
			}
		}
	}
}

func TestAWaitForAnotherZoneTellsItsProgressAndItsDeadline(t *testing.T) {
	s := newScene(t, "2")
	s.pace.ReadyWithin = 20 * time.Minute
	s.reach(func() bool { return len(s.ended) == 2 })
	launched := s.sites["b"].launched
	reason := reasonOf(s.minutes(1))
	if !reason.Since.Equal(launched) || !reason.Until.Equal(launched.Add(20*time.Minute)) || !strings.Contains(reason.String(), "1/3") {
		t.Errorf("from %s to %s: %s", reason.Since, reason.Until, reason)
	}
	if got := s.status(s.next()).NotReadyConditions(s.now); len(got) != 1 || !strings.Contains(got[0].String(), "i-5b") {
		t.Errorf("recovering: %v", got)
	}
}

func TestWithoutAccessToKubernetesARollSkipsOnlyTheDrain(t *testing.T) {
	s := newScene(t, "2")
	s.pods = budget
	for _, site := range s.sites {
		site.drained = true // the node termination handler does that
	}
	for range 30 {
		s.reconcile("2", s.wire, func(r *Run) { r.Nodes = nil })
	}
	s.wantEnded("i-1a", "i-2b", "i-3c")
	s.wantVersions("2", "2", "2")
}

func TestAGroupWithNoInstanceToReplaceGetsItsTemplateBehindTheGate(t *testing.T) {
	for otherDown, want := range map[bool]string{false: "2", true: "1"} {
		s := newScene(t, "2")
		s.sites["b"].dead = otherDown
		r := s.next()
		r.Plan.Changes[0].Old = nil
		if err := s.roll(r, r.Plan.Changes[0]); s.sites["a"].pinned != want || (err != nil) != otherDown || len(s.backups) > 0 {
			t.Errorf("outcome %v, snapshots %v; want version %s pinned:\n%s", err, s.backups, want, s.world)
		}
		s.wantInService(letters...)
	}
}
