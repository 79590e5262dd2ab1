package apply_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// nodeRules returns the invariants for control-plane groups; see workerRules.
func nodeRules(n input.ControlPlaneGroup, a action.Remediation, age time.Duration) []rule {
	halted, unproven := n.Marks.IsHalted, n.Marks.RolledFrom.IsSet() && n.Version == "7"
	recovered, current := len(n.Problems) == 0, n.Instances[0].Version == n.Version
	confirmed := len(n.HealthChecks) == 2 && n.HealthChecks[1].Result == health.CheckFailed
	repairs := a.Verb == action.VerbTerminate && !halted
	return []rule{
		{"a node that has recovered stays", recovered && (a.Verb == action.VerbTerminate || a.Verb == action.VerbHalt)},
		{"a repair takes two witnesses, and none that disagrees", repairs && !confirmed},
		{"an instance gets time to boot", (repairs || a.Verb == action.VerbHalt) && age < 15*time.Minute},
		{"an outage is recorded before it is repaired", repairs && !n.Marks.Unhealthy.IsSet()},
		{"a successor is not terminated too", repairs && n.Marks.Terminated.IsSet()},
		{"an instance that a roll replaces is left to the roll", repairs && n.RolloutPending},
		{"an outage of the zone is not blamed on instance or template", (repairs || a.Verb == action.VerbHalt) && n.ZoneDown},
		{"no instance is replaced while its volume is elsewhere", repairs && n.Volumes[0].AttachedTo != "i-new"},
		{"an unproven template is not tried twice", repairs && unproven && current},
		{"only an instance of an unproven template halts a roll, once", a.Verb == action.VerbHalt && (!unproven || !current || halted)},
		{"the template goes back after a halt, and only then", (a.Verb == action.VerbRollBackGroup) != (halted && n.Version == "7")},
		{"only a repair terminates an instance of the good version", a.Verb == action.VerbTerminate && halted && current && !a.Reason.Is(condition.NodeEnded)},
		{"a halt is reported until it ends", halted && !a.Reason.IsSet()},
		{"a halt outlives the marks of a repair", halted && slices.Contains(repair.ListObsoleteMarks(n.Group), topology.TagHalted)},
		{"the rollback point stays until the new instance has recovered", a.Verb == action.VerbClearMarks && !halted && (!recovered || !current)},
		{"a running instance keeps its volume", a.Verb == action.VerbDetach || a.Verb == action.VerbForceDetach},
	}
}

func TestNodeAdviceSatisfiesAllInvariants(t *testing.T) {
	zoneDown := func(n *input.ControlPlaneGroup) { n.ZoneDown = true }
	advised := map[action.Verb]bool{}
	for _, changes := range subsets(
		nodeRecovered, onlyEtcdFails, extraCheck(health.CheckPassed), zoneDown, volumeOnOldInstance("running", "attached"), rolloutPending,
		rolledFrom6, haltedAt7, launches6, instanceOf6, predecessorTerminated, markedUnhealthy(time.Hour, "i-new"),
	) {
		for _, age := range []time.Duration{14 * time.Minute, 2 * time.Hour} {
			n := failingNode(age, changes...)
			a := apply.Remediate(n)
			advised[a.Verb] = true
			wantNoViolations(t, n, a, nodeRules(n, a, age))
		}
	}
	wantAllAdvised(t, advised, action.VerbTerminate, action.VerbHalt, action.VerbRollBackGroup, action.VerbClearMarks)
}

func TestTerminationsAreCountedByInstance(t *testing.T) {
	tags := topology.Tags{}
	for _, step := range []struct {
		instance string
		count    int
	}{
		{"i-1", 1},
		{"i-1", 1}, // the call is repeated
		{"i-2", 2},
		{"i-3", 3},
	} {
		g := input.Group{Now: now, Marks: groupstatus.ParseMarks(tags)}
		for _, mark := range repair.RecordTermination(g, step.instance).Actions {
			tags[topology.TagTerminated] = mark.(action.Mark).Value.String()
		}
		if got := groupstatus.ParseMarks(tags).Terminated; got.Count != step.count || got.Instance != step.instance {
			t.Errorf("after step %+v the tag is %q, want the step's instance and count", step, got)
		}
	}
}

// Auto Scaling backs off, so its newest attempt can be older than the commit that fixes the launches.
func TestANewTemplateIsNotBlamedForTheFailedLaunchesOfTheOldOne(t *testing.T) {
	for pinned, want := range map[time.Duration]action.Verb{time.Minute: action.VerbWait, 14 * time.Minute: action.VerbWait, 16 * time.Minute: action.VerbHalt} {
		n := failingNode(0, rolledFrom6, launchFails(time.Hour, noCapacityMessage))
		n.Marks.RolledFrom.At = now.Add(-pinned)
		a := apply.Remediate(n)
		if a.Verb != want || want == action.VerbWait && !a.Reason.Until.Equal(now.Add(15*time.Minute-pinned)) {
			t.Errorf("%s after the group was updated: got %q until %s, want %q", pinned, a.Verb, a.Reason.Until, want)
		}
	}
}

func TestAGroupBetweenTwoInstancesKeepsItsTagsAndNeedsNoAction(t *testing.T) {
	another := func(n *input.ControlPlaneGroup) {
		n.Instances = append(n.Instances, actual.Instance{ID: "i-other", Version: "7", Launched: now})
	}
	for name, n := range map[string]input.ControlPlaneGroup{
		"it has two instances for a moment":                   failingNode(time.Hour, markedUnhealthy(time.Hour, "i-new"), another),
		"the rollback point is recorded, and the pin is next": failingNode(time.Hour, nodeRecovered, rolledFrom6, launches6, instanceOf6, rolloutPending),
	} {
		if a := apply.Remediate(n); !a.IsEmpty() {
			t.Errorf("%s: got %q: %s; want no action", name, a.Verb, a.Reason)
		}
	}
}

// A second halt would overwrite the time and the instance in the tag of the first.
func TestAHaltedGroupThatCannotLaunchIsNotHaltedAgain(t *testing.T) {
	for _, change := range []func(*input.ControlPlaneGroup){launches6, noLastGoodVersion} {
		a := apply.Remediate(failingNode(0, rolledFrom6, haltedAt7, change, launchFails(time.Hour, noCapacityMessage)))
		if a.Verb != action.VerbWait || !a.Reason.Until.IsZero() {
			t.Errorf("got %q until %s: %s; want a wait without a deadline", a.Verb, a.Reason.Until, a.Reason)
		}
	}
}
