package repair_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// limit is the time that an instance has to become ready.
const limit = 15 * time.Minute

var now = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func ago(d time.Duration) time.Time { return now.Add(-d) }

// newGroup returns a group without marks, whose launch template is at version 2.
func newGroup() input.Group {
	ref := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "group"}
	return input.Group{Ref: ref, Now: now, ReadyWithin: limit, Desired: 1, Version: "2"}
}

// startRollout makes version 2 a template that no instance has proven.
func startRollout(g *input.Group) {
	g.Marks.RolledFrom = groupstatus.RollbackPoint{At: ago(time.Minute), Version: "1"}
}

// haltRollout makes version 2 a template that has failed.
func haltRollout(g *input.Group) {
	g.Marks.IsHalted = true
	g.Marks.Halt = groupstatus.Halt{Version: "2", LastGoodVersion: "1"}
}

func checksWith(results ...health.CheckResult) (checks []health.Check) {
	for i, result := range results {
		checks = append(checks, health.Check{Name: []string{"Kubernetes", "load balancer", "etcd"}[i], Result: result})
	}
	return checks
}

// An outcome is the part of a remediation that a rule decides. The zero value is no remediation.
type outcome struct {
	verb     action.Verb
	instance string
	reason   condition.MessageID
}

func (want outcome) check(t *testing.T, got action.Remediation) {
	t.Helper()
	if got.Verb != want.verb || got.Instance != want.instance {
		t.Errorf("got %q of %q (%s), want %q of %q", got.Verb, got.Instance, got.Reason, want.verb, want.instance)
	}
	if want.reason != (outcome{}).reason && !got.Reason.Is(want.reason) {
		t.Errorf("got the reason %q, want %v", got.Reason, want.reason)
	}
}

func TestOnlyARolloutThatCanHaltGivesAFailedLaunchADeadline(t *testing.T) {
	failing := newGroup()
	failing.Desired = 2
	failing.Launch.Failure, failing.Launch.Since = "no capacity", now
	rolling := failing
	startRollout(&rolling)
	halted := rolling
	haltRollout(&halted)
	proven := []health.Worker{{New: true, Ready: true, Joined: true}}

	forWorkers := func(g input.WorkerGroup) action.Remediation { return repair.NextForWorkers(g, false) }
	for name, c := range map[string]struct {
		got  action.Remediation
		want time.Time
	}{
		"no rollout":            {got: repair.NextForControlPlane(input.ControlPlaneGroup{Group: failing, Problems: notReady()})},
		"a rollout":             {repair.NextForControlPlane(input.ControlPlaneGroup{Group: rolling, Problems: notReady()}), now.Add(limit)},
		"a halted rollout":      {got: repair.NextForControlPlane(input.ControlPlaneGroup{Group: halted, Problems: notReady()})},
		"a rollout of workers":  {forWorkers(input.WorkerGroup{Group: rolling, ControlPlaneHealthy: true}), now.Add(limit)},
		"no control plane":      {got: forWorkers(input.WorkerGroup{Group: rolling})},
		"a new worker is ready": {got: forWorkers(input.WorkerGroup{Group: rolling, ControlPlaneHealthy: true, Instances: proven})},
	} {
		if reason := c.got.Reason; !reason.Is(condition.GroupCannotLaunch) || !reason.Until.Equal(c.want) {
			t.Errorf("%s: got %q until %v, want a failed launch until %v", name, reason, reason.Until, c.want)
		}
	}
}

func TestTheGateHoldsBackATermination(t *testing.T) {
	terminate := repair.NextForControlPlane(newBrokenNode())
	member := health.Member{Etcd: "main", Name: "a"}
	open := health.ControlPlane{Nodes: []health.Node{{Group: terminate.Group, Zone: "a", Members: []health.Member{member}}}}
	open.Etcd = []etcdstatus.Report{{EtcdCluster: topology.EtcdCluster{Name: "main", Members: []topology.EtcdMember{
		{Name: "a", Zone: "a", Health: topology.MemberUnhealthy},
		{Name: "b", Zone: "b", Health: topology.MemberHealthy},
		{Name: "c", Zone: "c", Health: topology.MemberHealthy},
	}}}}

	for name, c := range map[string]struct {
		status               health.ControlPlane
		isTerminatingAnother bool
		verb                 action.Verb
		text                 string
	}{
		"open":               {status: open, verb: action.VerbTerminate},
		"closed":             {verb: action.VerbWait, text: "a repair waits for that"},
		"another node first": {open, true, action.VerbWait, "just terminated has recovered"},
	} {
		got := repair.ApplyGate(c.status, terminate, c.isTerminatingAnother)
		if got.Verb != c.verb || !got.Broken || !strings.Contains(got.Reason.String(), c.text) {
			t.Errorf("%s: got %q (broken: %t; %s), want %q of a broken node (%s)", name, got.Verb, got.Broken, got.Reason, c.verb, c.text)
		}
	}

	detach := action.Remediation{Verb: action.VerbDetach}
	if got := repair.ApplyGate(health.ControlPlane{}, detach, true); got.Verb != action.VerbDetach || got.Broken {
		t.Errorf("got %+v, want the gate to leave a detachment alone", got)
	}
}

func TestATerminationIsCountedOnce(t *testing.T) {
	group := newGroup()
	group.Digest = "digest"
	group.Marks.Terminated = groupstatus.Termination{At: ago(time.Hour), Instance: "i-counted", Count: 1}
	group.Marks.Halt.Instance = "i-canary"

	mark := groupstatus.Termination{At: now, Instance: "i-next", Count: 2, Digest: "digest"}
	for instance, want := range map[string]action.Decision{
		"i-counted": {},
		"i-canary":  {},
		"i-next":    action.Do(action.Mark{Group: "group", Key: topology.TagTerminated, Value: mark}),
	} {
		if diff := cmp.Diff(want.Actions, repair.RemoveWorker(group, instance).Before); diff != "" {
			t.Errorf("%s: the actions before the termination (-want +got):\n%s", instance, diff)
		}
	}
}

func TestAHaltKeepsTheMarksOfItsRollout(t *testing.T) {
	group := newGroup()
	group.Marks.TagKeys = []string{topology.TagHalted, topology.TagRolledFrom, topology.TagTerminated}

	for isHalted, want := range map[bool][]string{false: group.Marks.TagKeys, true: {topology.TagTerminated}} {
		group.Marks.IsHalted = isHalted
		if diff := cmp.Diff(want, repair.ListObsoleteMarks(group)); diff != "" {
			t.Errorf("halted: %t (-want +got):\n%s", isHalted, diff)
		}
	}
}
