package repair_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func notReady() []condition.Condition {
	return []condition.Condition{condition.Of(condition.NoLongerBroken)}
}

// newBrokenNode returns a group whose instance must be terminated: it had been ready, and all its checks have failed for the whole limit.
func newBrokenNode() input.ControlPlaneGroup {
	g := input.ControlPlaneGroup{
		Group:        newGroup(),
		Zone:         "a",
		Instances:    []actual.Instance{{ID: "i-1", Version: "2", Launched: ago(24 * time.Hour), HasReadyAfterTag: true}},
		Problems:     notReady(),
		HealthChecks: checksWith(health.CheckFailed, health.CheckFailed),
		HasVolumes:   true,
		Members:      2,
		Unhealthy:    []health.UnhealthyMember{{Etcd: "main", Name: "a"}, {Etcd: "events", Name: "a"}},
	}
	g.Marks.Unhealthy = groupstatus.UnhealthyInstance{At: ago(limit), Instance: "i-1"}
	return g
}

// Each case changes the node of newBrokenNode in one respect, so a rule that is missing ends in a termination.
func TestNextForControlPlane(t *testing.T) {
	type group = input.ControlPlaneGroup
	type edits = []func(*group)

	ready := func(g *group) { g.Problems = nil }
	marked := func(g *group) { g.Marks.TagKeys = []string{topology.TagUnhealthy} }
	pending := func(g *group) { g.RolloutPending = true }
	rolling := func(g *group) { startRollout(&g.Group) }
	halted := func(g *group) { haltRollout(&g.Group) }
	empty := func(g *group) { g.Instances = nil }
	untimed := func(g *group) { g.Marks.Unhealthy = groupstatus.UnhealthyInstance{} }
	neverReady := func(g *group) { g.Instances[0].HasReadyAfterTag = false }
	inDoubt := func(g *group) { g.HealthChecks = checksWith(health.CheckFailed, health.CheckUnknown) }
	timedInDoubt := func(g *group) { g.Marks.Unhealthy.Inconclusive = true }
	oneMember := func(g *group) { g.Unhealthy = g.Unhealthy[:1] }
	silent := func(g *group) {
		g.Problems = []condition.Condition{condition.Of(condition.ControlPlaneNoAnswer, "why", "a timeout")}
		g.HealthChecks = checksWith(health.CheckUnknown, health.CheckUnknown)
	}
	aged := func(age time.Duration) func(*group) {
		return func(g *group) { g.Instances[0].Launched = ago(age) }
	}
	terminated := func(instance string) func(*group) {
		return func(g *group) { g.Marks.Terminated = groupstatus.Termination{At: ago(time.Hour), Instance: instance} }
	}
	volumeOn := func(state, attachment string) func(*group) {
		return func(g *group) {
			g.Volumes = []actual.EtcdVolume{{ID: "vol-1", AttachedTo: "i-0", InstanceState: state, Attachment: attachment}}
		}
	}
	predecessor := func(g *group) { g.Volumes = []actual.EtcdVolume{{AttachedTo: "i-0", InstanceTerminating: true}} }

	wait := func(instance string, reason condition.MessageID) outcome {
		return outcome{action.VerbWait, instance, reason}
	}
	terminate := outcome{action.VerbTerminate, "i-1", condition.NodeEnded}
	startTimer := outcome{action.VerbRecordUnhealthy, "i-1", condition.NodeUnhealthy}
	detach := outcome{action.VerbDetach, "i-0", condition.VolumeDetached}
	nothing := outcome{}

	for _, c := range []struct {
		name  string
		edits edits
		want  outcome
	}{
		{"broken", nil, terminate},

		{"ready", edits{ready}, nothing},
		{"ready after a repair", edits{ready, marked}, outcome{verb: action.VerbClearMarks}},
		{"ready before a rollout", edits{ready, marked, pending}, nothing},
		{"ready in a rollout", edits{ready, marked, func(g *group) { g.Marks.IsRolling = true }}, nothing},
		{"zone down", edits{func(g *group) { g.ZoneDown = true }}, wait("", condition.ZoneDown)},

		{"two instances", edits{func(g *group) { g.Instances = append(g.Instances, actual.Instance{ID: "i-2"}) }}, nothing},
		{"launching", edits{empty}, wait("", condition.GroupLaunches)},
		{"scaled to zero", edits{empty, func(g *group) { g.Desired = 0 }}, wait("", condition.GroupWantsNone)},
		{"suspended", edits{empty, func(g *group) { g.Suspended = true }}, wait("", condition.GroupSuspended)},
		{"launch fails", edits{empty, func(g *group) { g.Launch.Failure = "no capacity" }}, wait("", condition.GroupCannotLaunch)},
		{"no instance before a rollout", edits{empty, pending}, nothing},
		{"no instance in a rollout", edits{empty, rolling}, nothing},

		{"volume on a running instance", edits{volumeOn("running", "attached")}, wait("i-0", condition.VolumeInUse)},
		{"volume on a stopping instance", edits{volumeOn("stopping", "attached")}, detach},
		{"volume detaching", edits{volumeOn("stopping", "detaching")}, wait("i-0", condition.VolumeDetaching)},
		{"volume on a stopped instance", edits{volumeOn("stopped", "attached"), aged(2*actual.VolumeMoveLimit - time.Second)}, detach},
		{
			"volume on a stopped instance for too long",
			edits{volumeOn("stopped", "detaching"), aged(2 * actual.VolumeMoveLimit)},
			outcome{action.VerbForceDetach, "i-0", condition.VolumeDetached},
		},
		{"predecessor shuts down", edits{predecessor, aged(actual.VolumeMoveLimit - time.Second)}, nothing},
		{"predecessor is slow", edits{predecessor, aged(actual.VolumeMoveLimit)}, wait("i-0", condition.PredecessorHasVolumes)},

		{"corrupt member", edits{untimed, func(g *group) { g.Unhealthy[1].Corrupt = true }}, wait("i-1", condition.MemberDamaged)},
		{"one member fails", edits{oneMember}, wait("i-1", condition.MemberDamaged)},
		{"one member fails without its volume", edits{oneMember, func(g *group) { g.HasVolumes = false }}, terminate},
		{"no member is known to fail", edits{func(g *group) { g.Unhealthy = nil }}, terminate},

		{"canary of a halt", edits{halted, neverReady}, nothing},
		{"had been ready on the template of a halt", edits{rolling, halted}, terminate},
		{"older than the template of a halt", edits{halted, neverReady, func(g *group) { g.Instances[0].Version = "1" }}, terminate},
		{"left to a rollout", edits{pending}, nothing},
		{"waits for etcd-manager", edits{func(g *group) { g.WaitsToJoin = true }}, nothing},
		{"booting", edits{aged(time.Minute), neverReady, untimed}, nothing},
		{"booting after a repair", edits{aged(time.Minute), terminated("i-0")}, nothing},
		{"young and broken", edits{aged(time.Minute)}, terminate},
		{"young and in doubt", edits{aged(time.Minute), inDoubt, untimed}, startTimer},
		{"young, in doubt and timed", edits{aged(time.Minute), inDoubt, timedInDoubt}, nothing},
		{"young and silent", edits{aged(time.Minute), silent, untimed}, nothing},

		{"silent", edits{silent, untimed}, wait("i-1", condition.ControlPlaneNoAnswer)},
		{"silent after it was broken", edits{silent}, startTimer},
		{"silent after it was in doubt", edits{silent, timedInDoubt}, wait("i-1", condition.ControlPlaneNoAnswer)},

		{"just broken", edits{untimed}, startTimer},
		{"broken after it was in doubt", edits{timedInDoubt}, startTimer},
		{"may still recover", edits{func(g *group) { g.Marks.Unhealthy.At = ago(limit - time.Second) }}, wait("i-1", condition.NodeUnhealthy)},
		{"a canary has had its time", edits{rolling, untimed}, terminate},
		{"stays in doubt", edits{inDoubt, timedInDoubt}, wait("i-1", condition.NodeInDoubt)},

		{"termination was interrupted", edits{terminated("i-1")}, terminate},
		{"successor is broken too", edits{terminated("i-0"), untimed}, wait("i-1", condition.ReplacementsFailing)},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newBrokenNode()
			for _, edit := range c.edits {
				edit(&g)
			}
			c.want.check(t, repair.NextForControlPlane(g))
		})
	}
}

func TestANodeInDoubtIsNotCalledUnhealthy(t *testing.T) {
	g := newBrokenNode()
	g.HealthChecks = checksWith(health.CheckFailed, health.CheckUnknown)
	g.Marks.Unhealthy.Inconclusive = true

	got := repair.NextForControlPlane(g).Reason
	if !strings.Contains(got.String(), "may be unhealthy") {
		t.Errorf("got the reason %q, want it to say that the node may be unhealthy", got)
	}
	if !got.Since.Equal(ago(limit)) {
		t.Errorf("Since = %v, want when the node was first seen unhealthy", got.Since)
	}
}
