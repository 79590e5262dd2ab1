package repair

import (
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
)

// Workers are a group that carries no etcd members, and all that is known of it.
type Workers struct {
	Group
	Instances []Worker
	// Needed is how many instances have to be in service.
	Needed int
	// Judged reports that the whole control plane works: without it, no worker can join.
	Judged bool
	// LeftToOwner reports that Quorate does not terminate the group's old instances: drainAndTerminate is false.
	LeftToOwner bool
}

// A Worker is one instance of such a group, or one that it detached.
type Worker struct {
	ID       string
	Launched time.Time
	// New reports that it was made from the version that the group makes instances from now.
	New bool
	// Ready reports that it works: a Ready node, or in service where Kubernetes is not asked.
	Ready bool
	// Joined reports that it was ready once, whatever it is now.
	Joined bool
	// Why says what it lacks.
	Why      string
	Detached bool
	Leaving  bool
	Draining bool
	// Witnesses other than its node are heard only if it is a [Workers.Suspect].
	Witnesses []Witness
}

var workerRows = []row[Workers]{
	Workers.halted,
	Workers.fails,
	Workers.canary,
	Workers.healthy,
	Workers.waits,
	Workers.neverJoined,
}

// Judge says what is to be done about the group now.
func (w Workers) Judge() Advice {
	w.Limit = w.limit()
	return judge(w, w.Group, workerRows)
}

func (w Workers) where() string { return w.Ref.String() }

// halted brings the group back to the version that worked, then its instances.
func (w Workers) halted() Advice {
	h := w.Marks.Halt
	if !h.Set() {
		return Advice{}
	}
	if h.Good == "" {
		return w.haltAdvice(w.where(), "some of its instances stay on that version, because there is none to roll back to")
	}
	if w.Pinned != h.Good {
		return w.stepBack(w.where())
	}
	strayed := func(m Worker) bool { return !m.Leaving && (!m.New || m.Detached) }
	if w.Health.Instance != "" && !slices.ContainsFunc(w.Instances, func(m Worker) bool { return strayed(m) && m.Draining }) {
		return w.haltAdvice(w.where(), "new instances of version "+h.Good+" are not healthy either, so no more are replaced: "+w.Health.Overdue)
	}
	if slices.ContainsFunc(w.Instances, strayed) {
		reason := condition.Of(condition.WorkersStepBack, "story", w.describeHalt(w.where()), "version", h.Good)
		return Advice{Verb: Return, Reason: reason.Begun(h.At)}
	}
	return w.haltAdvice(w.where(), "the group runs version "+h.Good+" again")
}

func (w Workers) fails() Advice {
	if w.Launch.Failure == "" || len(w.attached()) >= max(w.Desired, 1) {
		return Advice{}
	}
	if w.unproven() && w.proves() && !w.canary().Nothing() {
		return Advice{}
	}
	if !w.Judged || w.proves() { // during an outage, or after one has succeeded, failed launches say nothing about a new template
		w.Marks.From = Mark{}
	}
	return w.launchFails(w.where())
}

// canary lets the first instances of a new template prove it, or halts.
func (w Workers) canary() Advice {
	if !w.unproven() {
		return Advice{}
	}
	attached := w.attached()
	if len(attached) == 0 && w.Desired == 0 {
		return Advice{Verb: Forget} // there is nothing to prove it by
	}
	if w.Health.Overdue != "" && w.Judged {
		return w.halt(Instance{ID: w.Health.Instance, Version: w.Pinned}, w.where(), w.Health.Since, w.Health.Overdue)
	}
	if w.proves() && w.isComplete() {
		return Advice{Verb: Forget}
	}
	if w.proves() {
		return Advice{}
	}
	for _, m := range attached {
		if m.New && w.Judged && w.Now.Sub(m.Launched) > w.Limit {
			return w.halt(Instance{ID: m.ID, Version: w.Pinned}, w.where(), m.Launched, "instance "+m.ID+" "+m.Why)
		}
	}
	return Advice{Verb: none}
}

// isComplete reports that the group need not be able to roll back any more. Harm can show at any node, not only at the first.
func (w Workers) isComplete() bool {
	old := func(m Worker) bool { return !m.New && !m.Leaving }
	return !w.Health.Unproven && (w.LeftToOwner || !slices.ContainsFunc(w.Instances, old))
}

// proves reports that an instance of the pinned version works.
func (w Workers) proves() bool {
	return slices.ContainsFunc(w.attached(), func(m Worker) bool { return m.New && m.Ready })
}

// attached are the instances that the group counts on.
func (w Workers) attached() []Worker {
	return slices.DeleteFunc(slices.Clone(w.Instances), func(m Worker) bool { return m.Detached || m.Leaving })
}

// healthy takes the marks away when all instances that the group wants have joined.
func (w Workers) healthy() Advice {
	attached := w.attached()
	if len(attached) < w.Needed || slices.ContainsFunc(attached, func(m Worker) bool { return !m.Joined }) {
		return Advice{}
	}
	if len(w.Marks.Old) > 0 && !w.Rolls && !w.unproven() {
		return Advice{Verb: Forget}
	}
	return Advice{Verb: none}
}

func (w Workers) waits() Advice { return noneIf(!w.Judged) }

// established is the age, in limits, at which an instance has probably worked. It may have pods that cannot be drained.
const established = 4

// Suspect reports that an instance has had its time to join, and is ended if its witnesses condemn it.
func (w Workers) Suspect(m Worker) bool {
	age := w.Now.Sub(m.Launched)
	return w.Judged && !m.Joined && age > w.limit() && (age <= established*w.limit() || w.Marks.Ended.Instance == m.ID)
}

// neverJoined ends one instance at a time, on the word of two witnesses, when no other is on its way, and only a few in a
// row: what keeps every new one from joining is not repaired by more of them.
func (w Workers) neverJoined() Advice {
	var late []Worker
	otherwise := Advice{Verb: none}
	for _, m := range w.attached() {
		switch {
		case m.Joined, w.Rolls && !m.New: // the roll replaces what does no work first
		case w.Now.Sub(m.Launched) <= w.Limit:
			return Advice{Verb: none} // it is on its way, and shows whether the next one may go
		case w.Suspect(m) && Condemned(m.Witnesses), w.Marks.Ended.Count >= endings && w.Marks.Ended.Instance != m.ID:
			late = append(late, m)
		default:
			otherwise = Advice{Verb: Wait, Instance: m.ID, Reason: condition.Of(condition.WorkerMissed, "instance", m.ID, "group", w.Ref, "why", m.Why, "doubt", doubt(m.Witnesses))}
		}
	}
	if len(late) == 0 {
		return otherwise
	}
	m := slices.MinFunc(late, func(a, b Worker) int { return a.Launched.Compare(b.Launched) })
	if w.Marks.Ended.Count >= endings && w.Marks.Ended.Instance != m.ID {
		reason := condition.Of(condition.WorkersNeverJoin, "instance", m.ID, "group", w.Ref, "why", m.Why, "count", w.Marks.Ended.Count)
		return Advice{Verb: Wait, Instance: m.ID, Reason: reason.Begun(m.Launched)}
	}
	reason := condition.Of(condition.WorkerEnded, "instance", m.ID, "group", w.Ref, "limit", w.Limit, "why", m.Why)
	return Advice{Verb: End, Instance: m.ID, Reason: reason.Begun(m.Launched)}
}
