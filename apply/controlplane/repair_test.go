package controlplane

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
)

// wantAdvice reconciles once more, and expects one repair with this reason.
func (s *scene) wantAdvice(code condition.Code) Repair {
	s.t.Helper()
	got := s.repairs(s.next())
	if len(got) != 1 || got[0].Reason.Code != code {
		s.t.Fatalf("the repairs are %+v, want one with %s", got, code)
	}
	return got[0]
}

func TestAHealthyControlPlaneIsObservedOnceAndNotChanged(t *testing.T) {
	s, observed := newScene(t, "1"), 0
	s.aws = func(*Facts) { observed++ }
	s.fails = []string{"ZoneDown", "LastLaunch", "DescribeState", "Backups"}
	s.around = func(func()) error { t.Error("something is changed"); return nil }
	if got := s.repairs(s.next()); len(got) > 0 || observed != 1 {
		t.Errorf("%d observations, and the repairs %+v", observed, got)
	}
}

func TestARepairTerminatesOneInstanceWhicheverCallFails(t *testing.T) {
	atEveryChange(t, "1", mishaps, func(s *scene) {
		s.sites["c"].dead = true // the leader
		s.reach(s.all("1"))
		s.wantEnded("i-3c")
	})
}

func TestASuccessorThatFailsTooIsLeftToTheOperatorUntilTheNextCommit(t *testing.T) {
	atEveryChange(t, "1", mishaps, func(s *scene) {
		s.sites["b"].dead = true
		s.reach(s.oneEnded)
		s.sites["b"].dead = true
		s.minutes(14)
		s.wantEnded("i-2b")
		s.wantAdvice(condition.ReplacementsFailing)

		s.digest = "second"
		s.reach(s.all("1"))
		s.wantEnded("i-2b", "i-4b")
	})
}

func TestAHealthyNodeIsNeverTerminatedOnTheWordOfOneWitness(t *testing.T) {
	for name, witness := range map[string]trouble{
		"the route to its members is cut": {etcd: func(r *etcdclient.Report) { r.Members[1].Health, r.Unresponsive["b"] = quorum.Unhealthy, true }},
		"its members report an error":     {etcd: func(r *etcdclient.Report) { r.Members[1].Health = quorum.Unhealthy }},
		"the load balancer misses it":     {aws: func(f *Facts) { f.Targets[api]["i-2b"] = TargetUnhealthy }},
		"AWS lists no volumes":            {aws: func(f *Facts) { clear(f.Volumes) }},
		"AWS lists no instances":          {aws: func(f *Facts) { clear(f.Instances) }},
		"its kubelet is silent":           {nodes: func(n map[string]kube.Node) { n["i-2b"] = kube.Node{Name: "node-b"} }},
		"Kubernetes does not answer":      {fails: []string{"Nodes"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "1")
			s.trouble = witness
			s.minutes(25)
			s.wantInService(letters...)
			if len(s.repairs(s.next())) == 0 {
				t.Error("the operator is not told")
			}
			s.trouble = trouble{}
			s.reach(s.all("1"))
			s.wantEnded()
		})
	}
}

func TestADeadNodeStaysWhileItsTerminationIsUnsafeOrUseless(t *testing.T) {
	for name, c := range map[string]struct {
		trouble
		says condition.Code
	}{
		"its zone is down":                 {trouble{zoneDown: true}, condition.ZoneDown},
		"the state of its zone is unknown": {trouble{fails: []string{"ZoneDown"}}, condition.GroupNotJudged},
		"its data is corrupt":              {trouble{etcd: func(r *etcdclient.Report) { r.Corrupt = []string{"b"} }}, condition.MemberDamaged},
		"one of its members works":         {trouble{etcd: memberIs("events", "b", quorum.Healthy)}, condition.MemberDamaged},
		"no snapshot can be taken":         {trouble{fails: []string{"BackUp"}}, condition.NodeEnded},
		"another member is unknown":        {trouble{etcd: memberIs("main", "c", quorum.Unknown)}, condition.ZoneInProgress},
		"another member is down":           {trouble{etcd: memberIs("events", "c", quorum.Unhealthy)}, condition.ZoneInProgress},
		"another member is a learner":      {trouble{etcd: func(r *etcdclient.Report) { r.Members[2].Learner = true }}, condition.EtcdLearnerPresent},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "1")
			s.trouble, s.sites["b"].dead = c.trouble, true
			s.minutes(25)
			got := s.repairs(s.next())
			if len(got) == 0 || got[0].Reason.Code != c.says || errors.Is(got[0].Err, errRefused) != (len(c.fails) > 0) {
				t.Errorf("the repairs are %+v, want %s first", got, c.says)
			}
			s.wantEnded()
			s.wantInService(letters...)
			s.trouble = trouble{}
			s.reach(s.all("1"))
			s.wantEnded("i-2b")
		})
	}
}

func TestANodeThatEtcdManagerHasNotAddedYetIsNotBroken(t *testing.T) {
	s := newScene(t, "1")
	s.sites["b"].dead = true
	s.etcd = func(r *etcdclient.Report) { r.Listed = []string{"a", "c"} }
	s.minutes(25)
	s.wantEnded()
}

func TestEachOutageGetsTheWholeLimit(t *testing.T) {
	for _, limit := range []time.Duration{5 * time.Minute, 40 * time.Minute} {
		s := newScene(t, "1")
		s.pace.ReadyWithin = limit
		s.sites["b"].dead = true
		s.minutes(int(limit.Minutes()) - 1)
		s.sites["b"].dead = false
		s.minutes(1)
		s.sites["b"].dead = true
		// One reconcile notices the outage, and one waits for the snapshots.
		if took := s.reach(s.oneEnded); took < limit || took > limit+2*time.Minute {
			t.Errorf("with a limit of %s it is terminated after %s", limit, took)
		}
	}
}

func TestANodeThatRecoversAtTheLastMomentStays(t *testing.T) {
	s := newScene(t, "1")
	b := s.sites["b"]
	b.dead = true
	s.around = func(change func()) error {
		change()
		b.dead = b.dead && b.leaving == ""
		return nil
	}
	s.reach(s.all("1"))
	s.wantEnded()
	s.wantInService("b")
}

func TestAPauseLetsARepairGoOnWithTheOldTemplate(t *testing.T) {
	s := newScene(t, "2")
	s.paused, s.sites["b"].dead = "freeze", true
	s.reach(s.all("1"))
	if err := s.minutes(30); reasonOf(err).Code != condition.Paused {
		t.Errorf("the outcome is %v", err)
	}
	s.wantEnded("i-2b")
}

func TestNothingRollsInTheReconcileThatTerminatesABrokenNode(t *testing.T) {
	s := newScene(t, "1")
	s.sites["b"].dead = true
	s.reach(func() bool { return len(s.backups) > 0 })
	r := s.next()
	if got := s.repairs(r); len(got) != 1 || got[0].Verb != repair.Terminate || !got[0].Acted {
		t.Errorf("the repairs are %+v", got)
	}
	s.wantEnded("i-2b")
	if err := r.CheckRolloutAllowed(); err == nil || r.Halted() {
		t.Errorf("rolls wait with %v, halted %t; want a wait and no halt", err, r.Halted())
	}
	if got := s.status(r).Nodes[1].Instance; got != "i-4b" {
		t.Errorf("later steps still see %s", got)
	}
}

func TestAVolumeIsTakenOnlyFromAnInstanceThatCannotWrite(t *testing.T) {
	for name, c := range map[string]struct {
		trouble
		inGroup bool
		want    []repair.Verb
	}{
		"terminated":               {trouble{holder: "terminated"}, false, []repair.Verb{repair.Detach, repair.ForceDetach}},
		"shutting down":            {trouble{holder: "shutting-down"}, false, []repair.Verb{repair.Detach}},
		"running":                  {trouble{holder: "running"}, false, nil},
		"EC2 fails to answer":      {trouble{holder: "terminated", fails: []string{"DescribeState"}}, false, nil},
		"its group is removing it": {trouble{holder: "shutting-down"}, true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "1")
			s.launch("b")
			s.trouble, s.sites["b"].dead = c.trouble, true
			s.aws = func(f *Facts) {
				f.Volumes[mainVolume("b")].Attachments[0].Instance = "i-2b"
				if c.inGroup {
					groupIs("b", func(g *Group) { g.Instances = append(g.Instances, GroupInstance{ID: "i-2b", Lifecycle: "Terminating"}) })(f)
				}
			}
			s.minutes(14)
			var verbs []repair.Verb
			for _, a := range s.detached {
				if verbs = append(verbs, a.Verb); a.Volume != "vol-bmain" || a.Instance != "i-2b" {
					t.Errorf("%s is detached from %s", a.Volume, a.Instance)
				}
			}
			if verbs = slices.Compact(verbs); !slices.Equal(verbs, c.want) {
				t.Errorf("got %v, want %v", verbs, c.want)
			}
		})
	}
}

func TestAGroupWithoutAnInstanceSaysWhy(t *testing.T) {
	for code, cause := range map[condition.Code]func(*scene, *Group){
		condition.GroupLaunches:     func(*scene, *Group) {},
		condition.GroupWantsNone:    func(_ *scene, g *Group) { g.Desired = 0 },
		condition.GroupSuspended:    func(_ *scene, g *Group) { g.Suspended = true },
		condition.GroupCannotLaunch: func(s *scene, _ *Group) { s.lastLaunch = repair.Launch{Failure: "no capacity", Since: noon} },
		condition.GroupNotJudged:    func(s *scene, _ *Group) { s.fails = []string{"LastLaunch"} },
	} {
		s := newScene(t, "1")
		empty := Group{Desired: 1}
		cause(s, &empty) // not in the hook: AWS and Kubernetes are asked side by side
		s.aws = groupIs("b", func(g *Group) { g.Instances, g.Desired, g.Suspended = nil, empty.Desired, empty.Suspended })
		if got := s.wantAdvice(code); got.Acted || got.Group != groupIn("b") {
			t.Errorf("%s: %+v", code, got)
		}
	}
}

func TestOnlyARefusalMakesARepairFail(t *testing.T) {
	for says, c := range map[string]struct{ err, want error }{
		"snapshot pending": {condition.Wait(worded("snapshot pending")), nil},
		"DetachVolume":     {&awsapi.ExpiredPermitError{Operation: "DetachVolume"}, nil},
		"access denied":    {errRefused, errRefused},
	} {
		got := Repair{Advice: repair.Advice{Reason: worded("b is down")}}.WithError(c.err)
		if text := got.Reason.String(); !errors.Is(got.Err, c.want) || !strings.Contains(text, "b is down") || !strings.Contains(text, says) {
			t.Errorf("after %q: error %v, reason %q", c.err, got.Err, text)
		}
	}
}

func TestNothingIsTerminatedAfterQuorumIsLost(t *testing.T) {
	for _, version := range []string{"1", "2"} {
		for _, dead := range [][]string{{"a", "b"}, {"b", "c"}, letters} {
			s := newScene(t, version)
			for _, l := range dead {
				s.sites[l].dead = true
			}
			s.minutes(25)
			s.wantEnded()
			s.wantInService(letters...)
		}
	}
}

func TestAPartialAnswerOfAWSRepairsNothing(t *testing.T) {
	s := newScene(t, "1")
	s.sites["b"].dead = true
	s.reach(func() bool { return len(s.backups) > 0 })
	s.fails = []string{"Facts"}
	if err := s.minutes(5); !errors.Is(err, errRefused) {
		t.Errorf("the outcome is %v", err)
	}
	s.wantEnded()
}
