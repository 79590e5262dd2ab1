package watch

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
)

// These say how long a pod or a target that has worked may fail where it is. One that is new or moving has quorate.dev/ready-within.
const (
	// relapseLimit outlasts a restart, and the checks that a network load balancer then needs to trust its target again.
	relapseLimit = 5 * time.Minute
	// outageLimit applies if the subject has nothing else. It is the time between two probes, so that one reading decides nothing.
	outageLimit = 30 * time.Second
)

// flapInterval is how long a recovery must last. Say a pod is ready for 20 seconds of every 100. None of its failures would be long enough.
const flapInterval = 2 * time.Minute

// unitsPerIsolatedFailure is the number of pods or targets among which one may fail after it has worked, and one may be moving when a
// change succeeds.
const unitsPerIsolatedFailure = 20

// A Subject is what the watch remembers of any load balancer or workload.
type Subject struct {
	// Best is the most ready pods or healthy targets that it has had.
	Best int `json:"best,omitempty"`
	// Proven is when the newest of them was created, as of the last observation in which it lacked nothing. Older ones have worked.
	Proven time.Time `json:"proven,omitzero"`

	// ShortSince is set while it has less than it should. Failing then says since when each pod or instance has not worked, by name.
	ShortSince time.Time            `json:"shortSince,omitzero"`
	Failing    map[string]time.Time `json:"failing,omitempty"`
	Problem    Problem              `json:"problem,omitzero"`
	// Commit is the one that the shortfall has followed.
	Commit string `json:"commit,omitempty"`
	// HasRelapsed is set once it has lacked something that had worked, and that no move explains.
	HasRelapsed bool `json:"relapsed,omitempty"`
	// RelapsedAt is when the time to recover began, if that has lasted or a new pod or target is broken. It is cleared when the subject
	// gains something back, and not when what fails is replaced.
	RelapsedAt time.Time `json:"relapsedAt,omitzero"`
	// RecoveredAt is when such a failure last ended, and FlappingSince its RelapsedAt. One that soon follows continues it.
	RecoveredAt   time.Time `json:"recoveredAt,omitzero"`
	FlappingSince time.Time `json:"flappingSince,omitzero"`
	// IsDamaged is set from when its time is up until it has recovered.
	IsDamaged bool `json:"damaged,omitempty"`

	// isFine is set if the latest observation has shown that it lacks nothing.
	isFine bool
}

// hasFailed reports whether what the subject lacks is more than a move. Deleting a pod or a node then mends nothing.
func (s Subject) hasFailed() bool { return s.IsDamaged || !s.RelapsedAt.IsZero() }

// isFlapping reports whether its failure continues an earlier one.
func (s Subject) isFlapping() bool {
	return !s.RelapsedAt.IsZero() && s.RelapsedAt.Before(s.ShortSince)
}

// A Problem says what a subject lacks.
type Problem struct {
	// Text is the full description, and Short the one for a commit status.
	Text  string `json:"text,omitempty"`
	Short string `json:"short,omitempty"`
	// Command shows more about it.
	Command string `json:"command,omitempty"`
	// Missing of the Needed pods or targets do not work.
	Missing int `json:"missing,omitempty"`
	Needed  int `json:"needed,omitempty"`
}

func (p Problem) long() condition.Long { return condition.Long{Whole: p.Text, Short: p.Short} }

// A unit is a pod or a target that should work, and does not.
type unit struct {
	// name is that of the pod or the instance. It is empty for a pod that has not been created.
	name    string
	created time.Time
	// isInPlace is set if its node is Ready and stays, so that no move explains the failure.
	isInPlace bool
	// isBroken is set for a pod in a crash loop, and for a target that still fails its checks minutes after its node became Ready.
	isBroken bool
	// isBetweenCrashes is set for a pod in a crash loop while it is ready.
	isBetweenCrashes bool
	problem          Problem
}

// A reading is the state of a subject in one observation.
type reading struct {
	// working is how many pods or targets work, and newest is when the newest of those was created.
	working int
	newest  time.Time
	// needed is how many should.
	needed  int
	failing []unit
	// downLimit is how long it may have none at all.
	downLimit time.Duration
}

// A verdict is what follows from a reading of a subject that is short.
type verdict struct {
	// due is when it becomes a finding if nothing changes.
	due time.Time
	// hasRelapsed is set if it lacks something that has worked, and that no move explains. isIsolated is set if it lacks hardly anything.
	hasRelapsed, isIsolated bool
}

// judge returns a subject after a reading.
//
// Each pod and target has a clock of its own. Say a group of 200 Spot workers loses one every two minutes, and a new target needs three
// to become healthy. Its load balancer is never complete, although nothing is wrong with it.
func (p *pass) judge(s Subject, now reading) (Subject, verdict) {
	hasRelapsed := func(each unit) bool {
		return each.isInPlace && !each.created.After(s.Proven) && !each.isBetweenCrashes
	}
	missing := now.needed - now.working

	// Among hundreds of pods, one is always broken for a reason of its own.
	if relapsed, others := lists.Partition(now.failing, hasRelapsed); len(relapsed) <= now.needed/unitsPerIsolatedFailure {
		missing -= len(relapsed)
		now.failing = others
	}
	if missing <= 0 {
		if !s.RelapsedAt.IsZero() && s.Problem.Missing > 0 {
			s.RecoveredAt, s.FlappingSince = p.At, s.RelapsedAt
		}
		if s.IsDamaged && s.isFlapping() && p.At.Sub(s.RecoveredAt) < flapInterval {
			s.Problem.Missing = 0
			return s, verdict{}
		}

		fine := Subject{Best: s.Best, Proven: later(s.Proven, now.newest), isFine: true}
		fine.RecoveredAt, fine.FlappingSince = s.RecoveredAt, s.FlappingSince
		return fine, verdict{}
	}
	if s.ShortSince.IsZero() && !s.IsDamaged && !p.isAfterWrite {
		return Subject{Best: now.working, Proven: now.newest, isFine: true}, verdict{}
	}

	// Find when the time of each unit is up.
	if s.ShortSince.IsZero() {
		s.ShortSince, s.Commit = p.At, p.findCause()
	}
	failing := map[string]time.Time{}
	var deadlines []time.Time
	moving, starting := 0, 0
	for _, each := range now.failing {
		since := cmp.Or(s.Failing[each.name], p.At)
		if s.Failing == nil {
			since = s.ShortSince
		}
		failing[each.name] = since

		limit := p.Limit
		switch {
		case !hasRelapsed(each):
			moving++
			if !each.isBroken {
				starting++
			}
		case now.working == 0:
			limit = outageLimit
		default:
			limit = min(limit, relapseLimit)
		}
		deadlines = append(deadlines, since.Add(limit))
	}

	// It is damaged once the units that still have time could not make up for what it lacks. The others have failed throughout.
	slices.SortFunc(deadlines, func(a, b time.Time) int { return b.Compare(a) })
	due := s.ShortSince.Add(p.Limit)
	if missing <= len(deadlines) {
		due = deadlines[missing-1]
	}

	// Auto Scaling may replace each unhealthy target before its time is up, and on call may delete each failing pod.
	if missing < s.Problem.Missing {
		s.RelapsedAt = time.Time{}
	}
	if missing > starting && p.At.Sub(s.RecoveredAt) < flapInterval {
		s.RelapsedAt = s.FlappingSince
	}
	if missing > starting && (s.HasRelapsed || starting < moving) && p.At.Sub(s.ShortSince) >= outageLimit {
		// Its time has run since it fell short. If that was a long series of moves, it still has that of a relapse.
		s.RelapsedAt = cmp.Or(s.RelapsedAt, later(s.ShortSince, p.At.Add(min(0, relapseLimit-p.Limit))))
	}
	if end := s.RelapsedAt.Add(p.Limit); !s.RelapsedAt.IsZero() && end.Before(due) {
		due = end
	}
	if down := s.ShortSince.Add(now.downLimit); now.working == 0 && down.Before(due) {
		due = down
	}

	s.Failing = failing
	s.HasRelapsed = s.HasRelapsed || missing > moving
	s.IsDamaged = s.IsDamaged || !p.At.Before(due)
	s.Problem = Problem{}
	if len(now.failing) > 0 {
		s.Problem = now.failing[0].problem
	}
	s.Problem.Missing, s.Problem.Needed = missing, now.needed

	// A pod that has crashed a few times while it waited for its database would otherwise delay the success by ten minutes.
	running, _ := lists.Partition(now.failing, func(each unit) bool { return each.isBetweenCrashes })
	isIsolated := missing-len(running) <= now.needed/unitsPerIsolatedFailure
	return s, verdict{due: due, hasRelapsed: missing > moving || !s.RelapsedAt.IsZero(), isIsolated: isIsolated}
}

// later returns the later of two times.
func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
