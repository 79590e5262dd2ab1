package repair

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// The other tests judge one moment. These follow a group through every sequence of observations, with its tags as the
// only memory, and judge what was done by what was observed.

// tick is the time between two reconciles. The third observation in a row is the first beyond the limit.
const tick = 8 * time.Minute

// observations are what a reconcile can find, by a letter each.
var observations = map[byte]func(*Node){
	'w': back,                                // well
	'x': func(*Node) {},                      // two witnesses are against it
	'1': alone,                               // one is
	'?': unseen,                              // etcd cannot be asked, and the load balancer calls it healthy
	'z': func(n *Node) { n.ZoneDown = true }, // two are against it, and its zone is down
	'p': heard(Healthy),                      // two are against it, and one is for it
}

// A story is a group, and what became of it.
type story struct {
	now      time.Time
	tags     topology.Tags
	pinned   string
	instance Instance
	// all are the observations so far, and seen those of the present instance.
	all, seen string
	// ended counts the instances that were ended since one was last well, and halts all halts.
	ended, halts int
}

func newStory(pinned string, age time.Duration) story {
	return story{now: now, tags: topology.Tags{}, pinned: pinned, instance: Instance{ID: "i-0", Version: pinned, Launched: now.Add(-age)}}
}

// observe is the story one reconcile later, with the advice.
func (s story) observe(letter byte) (story, Node, Advice) {
	s.now, s.all, s.seen = s.now.Add(tick), s.all+string(letter), s.seen+string(letter)
	n := master(0, observations[letter])
	n.Now, n.Pinned, n.Instances, n.Volumes = s.now, s.pinned, []Instance{s.instance}, nil
	n.Marks = ParseMarks(s.tags)
	if letter == 'w' {
		s.ended = 0
	}
	return s, n, n.NextAction()
}

// follow does what package controlplane does with an advice, where the gate is open.
func (s story) follow(n Node, a Advice) story {
	s.tags = maps.Clone(s.tags)
	switch a.Verb {
	case RecordUnhealthy:
		s.tags[topology.TagUnhealthy] = Mark{At: s.now, Instance: a.Instance, Inconclusive: a.Inconclusive}.String()
	case ClearMarks:
		for _, key := range n.Marks.TagKeys {
			delete(s.tags, key)
		}
	case Halt:
		s.tags[topology.TagHalted] = n.HaltMark(a, "ami-7").String()
		s.halts++
	case RollBackGroup:
		s.pinned = n.Marks.Halt.LastGoodVersion
	case Terminate:
		if !n.Marks.Halt.IsSet() {
			s.tags[topology.TagTerminated] = n.TerminationMark(a.Instance).String()
		}
		s.instance = Instance{ID: fmt.Sprint("i-", len(s.all)), Version: s.pinned, Launched: s.now}
		s.seen, s.ended = "", s.ended+1
	default:
	}
	return s
}

// everyStory checks the rules after each observation of each sequence of that length, and returns what was advised.
func everyStory(t *testing.T, s story, length int, rules func(story, Node, Advice) []rule) map[Verb]bool {
	advised := map[Verb]bool{}
	var goOn func(story)
	goOn = func(before story) {
		for letter := range observations {
			s, n, a := before.observe(letter)
			advised[a.Verb] = true
			wantRulesKept(t, s.all, a, rules(s, n, a))
			if len(s.all) < length {
				goOn(s.follow(n, a))
			}
		}
	}
	goOn(s)
	return advised
}

func TestAnInstanceIsEndedOnlyAfterItWasBrokenForItsWholeTime(t *testing.T) {
	advised := everyStory(t, newStory("7", time.Hour), 6, func(s story, n Node, a Advice) []rule {
		ends, last := a.Verb == Terminate, s.seen[len(s.seen)-1]
		// An outage of the zone neither speaks for an instance, nor lets it be ended.
		outage := s.seen[strings.LastIndexAny(s.seen, "w1p?")+1:]
		due := last == 'x' && len(strings.TrimLeft(outage, "z")) >= 3
		return []rule{
			{"it is ended only if it was broken 15 minutes ago, is now, and was not in doubt in between", ends && !due},
			{"a successor that never was well is not ended", ends && s.ended > 0},
			{"an instance that stays broken is ended", !ends && s.ended == 0 && strings.HasSuffix(s.seen, "xxx") && s.instance.ID == "i-0"},
			{"an operator is called for a successor that stays broken", s.ended > 0 && strings.HasSuffix(s.seen, "xx") && a.Reason.Who != condition.Operator},
			{"only the instance that was observed is ended", ends && a.Instance != s.instance.ID},
			{"the marks go as soon as it is well, and only then", (a.Verb == ClearMarks) != (last == 'w' && len(s.tags) > 0)},
			{"without a roll nothing halts", a.Verb == Halt || a.Verb == RollBackGroup},
			{"an outage is reported once the instance had its time to boot", last != 'w' && s.now.Sub(s.instance.Launched) > 15*time.Minute && a.Reason.Code == ""},
			{"an advice names its group", !a.IsEmpty() && (a.Group != group || a.Reason.About != group.String())},
		}
	})
	wantAllAdvised(t, advised, RecordUnhealthy, Wait, Terminate, ClearMarks)
}

func TestARollHaltsOnceAndGoesBackOnce(t *testing.T) {
	begun := newStory("7", 0)
	begun.tags[topology.TagRolledFrom] = Mark{At: now, Version: "6"}.String()
	advised := everyStory(t, begun, 5, func(s story, n Node, a Advice) []rule {
		last := s.seen[len(s.seen)-1]
		failing, onTrial := last == 'x' || last == 'p', s.halts == 0 && !strings.Contains(s.all, "w")
		halt := Mark{At: n.Marks.Halt.At, Instance: "i-0", Version: "7", LastGoodVersion: "6", Image: "ami-7"}
		return []rule{
			{"a template that never worked halts as soon as its time is over and two witnesses agree", (a.Verb == Halt) != (onTrial && failing && len(s.all) > 1)},
			{"no instance is ended while its template is on trial", a.Verb == Terminate && onTrial},
			{"the halt records the instance, the bad version and the good one", s.halts > 0 && n.Marks.Halt != halt},
			{"the group steps back right after the halt, whatever is observed", (a.Verb == RollBackGroup) != (s.halts > 0 && s.pinned == "7")},
			{"then the instance of the bad version is ended if two witnesses agree, and no other",
				s.pinned == "6" && (a.Verb == Terminate) != (s.instance.Version == "7" && (failing || last == 'z'))},
			{"a halt is always reported, and never forgotten", s.halts > 0 && (a.Reason.Code == "" || a.Verb == ClearMarks)},
			{"a template that worked once leaves no way back", s.halts == 0 && strings.Contains(s.all[:len(s.all)-1], "w") && n.Marks.RolledFrom.IsSet()},
		}
	})
	wantAllAdvised(t, advised, Halt, RollBackGroup, Terminate, ClearMarks)
}
