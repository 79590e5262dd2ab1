package apply_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/repair"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// The other tests check a single decision. These tests run a group through every sequence of observations, with its tags as the
// only persistent state. They check each action against what was observed.

// tick is the time between two reconciles. The third consecutive observation is the first after the 15-minute limit.
const tick = 8 * time.Minute

// observations are the states that a reconcile can observe, keyed by one character each.
var observations = map[byte]func(*input.ControlPlaneGroup){
	'w': nodeRecovered,                                          // healthy
	'x': func(*input.ControlPlaneGroup) {},                      // two checks fail
	'1': onlyEtcdFails,                                          // one check fails
	'?': unobservable,                                           // etcd is unreachable, and the load balancer reports healthy
	'z': func(n *input.ControlPlaneGroup) { n.ZoneDown = true }, // two checks fail, and the zone is down
	'p': extraCheck(health.CheckPassed),                         // two checks fail, and one succeeds
}

// A scenario is the state of a group, and the history of its observations.
type scenario struct {
	now      time.Time
	tags     topology.Tags
	pinned   string
	instance actual.Instance
	// history has all observations so far, and instanceHistory those of the current instance.
	history, instanceHistory string
	// terminations counts the instances terminated since the last healthy observation. halts counts all halts.
	terminations, halts int
}

func newScenario(pinned string, age time.Duration) scenario {
	return scenario{now: now, tags: topology.Tags{}, pinned: pinned, instance: actual.Instance{ID: "i-0", Version: pinned, Launched: now.Add(-age)}}
}

// observe advances the scenario by one reconcile. It returns the new state, the observed node and the remediation.
func (s scenario) observe(letter byte) (scenario, input.ControlPlaneGroup, action.Remediation) {
	s.now, s.history, s.instanceHistory = s.now.Add(tick), s.history+string(letter), s.instanceHistory+string(letter)
	n := failingNode(0, observations[letter])
	n.Now, n.Version, n.Instances, n.Volumes = s.now, s.pinned, []actual.Instance{s.instance}, nil
	n.Marks = groupstatus.ParseMarks(s.tags)
	if letter == 'w' {
		s.terminations = 0
	}
	return s, n, apply.Remediate(n)
}

// applyAdvice acts on the remediation as the executor does when the quorum gate is open.
func (s scenario) applyAdvice(n input.ControlPlaneGroup, a action.Remediation) scenario {
	s.tags = maps.Clone(s.tags)
	switch a.Verb {
	case action.VerbRecordUnhealthy:
		s.tags[topology.TagUnhealthy] = groupstatus.UnhealthyInstance{At: s.now, Instance: a.Instance, Inconclusive: a.Inconclusive}.String()
	case action.VerbClearMarks:
		for _, key := range n.Marks.TagKeys {
			delete(s.tags, key)
		}
	case action.VerbHalt:
		s.tags[topology.TagHalted] = rollout.Record{}.HaltMark(input.Cluster{}, n.Group, a.Instance).String()
		s.halts++
	case action.VerbRollBackGroup:
		s.pinned = n.Marks.Halt.LastGoodVersion
	case action.VerbTerminate:
		for _, mark := range repair.RecordTermination(n.Group, a.Instance).Actions {
			s.tags[topology.TagTerminated] = mark.(action.Mark).Value.String()
		}
		s.instance = actual.Instance{ID: fmt.Sprint("i-", len(s.history)), Version: s.pinned, Launched: s.now}
		s.instanceHistory, s.terminations = "", s.terminations+1
	default:
	}
	return s
}

// checkAllSequences checks the rules after each observation of each sequence of the given length. It returns the advised verbs.
func checkAllSequences(t *testing.T, s scenario, length int, rules func(scenario, input.ControlPlaneGroup, action.Remediation) []rule) map[action.Verb]bool {
	advised := map[action.Verb]bool{}
	var extend func(scenario)
	extend = func(before scenario) {
		for letter := range observations {
			s, n, a := before.observe(letter)
			advised[a.Verb] = true
			wantNoViolations(t, s.history, a, rules(s, n, a))
			if len(s.history) < length {
				extend(s.applyAdvice(n, a))
			}
		}
	}
	extend(s)
	return advised
}

func TestInstanceIsTerminatedOnlyIfBrokenForTheWholeGracePeriod(t *testing.T) {
	advised := checkAllSequences(t, newScenario("7", time.Hour), 6, func(s scenario, n input.ControlPlaneGroup, a action.Remediation) []rule {
		terminates, last := a.Verb == action.VerbTerminate, s.instanceHistory[len(s.instanceHistory)-1]
		// A zone outage does not count as a recovery, and does not allow a termination.
		outage := s.instanceHistory[strings.LastIndexAny(s.instanceHistory, "w1p?")+1:]
		due := last == 'x' && len(strings.TrimLeft(outage, "z")) >= 3
		return []rule{
			{"it is ended only if it was broken 15 minutes ago, is now, and was not in doubt in between", terminates && !due},
			{"a successor that never was well is not ended", terminates && s.terminations > 0},
			{"an instance that stays broken is ended", !terminates && s.terminations == 0 && strings.HasSuffix(s.instanceHistory, "xxx") && s.instance.ID == "i-0"},
			{"an operator is called for a successor that stays broken", s.terminations > 0 && strings.HasSuffix(s.instanceHistory, "xx") && a.Reason.Who != condition.Operator},
			{"only the instance that was observed is ended", terminates && a.Instance != s.instance.ID},
			{"the marks go as soon as it is well, and only then", (a.Verb == action.VerbClearMarks) != (last == 'w' && len(s.tags) > 0)},
			{"without a roll nothing halts", a.Verb == action.VerbHalt || a.Verb == action.VerbRollBackGroup},
			{"an outage is reported once the instance had its time to boot", last != 'w' && s.now.Sub(s.instance.Launched) > 15*time.Minute && !a.Reason.IsSet()},
			{"an advice names its group", !a.IsEmpty() && (a.Group != group || a.Reason.About != group.String())},
		}
	})
	wantAllAdvised(t, advised, action.VerbRecordUnhealthy, action.VerbWait, action.VerbTerminate, action.VerbClearMarks)
}

func TestRolloutHaltsOnceAndRollsBackOnce(t *testing.T) {
	started := newScenario("7", 0)
	started.tags[topology.TagRolledFrom] = groupstatus.RollbackPoint{At: now, Version: "6"}.String()
	advised := checkAllSequences(t, started, 5, func(s scenario, n input.ControlPlaneGroup, a action.Remediation) []rule {
		last := s.instanceHistory[len(s.instanceHistory)-1]
		failing, unverified := last == 'x' || last == 'p', s.halts == 0 && !strings.Contains(s.history, "w")
		halt := groupstatus.Halt{At: n.Marks.Halt.At, Instance: "i-0", Version: "7", LastGoodVersion: "6", Launch: topology.LaunchSettings{}.Digest()}
		return []rule{
			{"a template that never worked halts as soon as its time is over and two witnesses agree", (a.Verb == action.VerbHalt) != (unverified && failing && len(s.history) > 1)},
			{"no instance is ended while its template is unproven", a.Verb == action.VerbTerminate && unverified},
			{"the halt records the instance, the bad version and the good one", s.halts > 0 && n.Marks.Halt != halt},
			{"the group steps back right after the halt, whatever is observed", (a.Verb == action.VerbRollBackGroup) != (s.halts > 0 && s.pinned == "7")},
			{"then the instance of the bad version is ended if two witnesses agree, and no other",
				s.pinned == "6" && (a.Verb == action.VerbTerminate) != (s.instance.Version == "7" && (failing || last == 'z'))},
			{"a halt is always reported, and never forgotten", s.halts > 0 && (!a.Reason.IsSet() || a.Verb == action.VerbClearMarks)},
			{"a template that worked once leaves no rollback point", s.halts == 0 && strings.Contains(s.history[:len(s.history)-1], "w") && n.Marks.RolledFrom.IsSet()},
		}
	})
	wantAllAdvised(t, advised, action.VerbHalt, action.VerbRollBackGroup, action.VerbTerminate, action.VerbClearMarks)
}
