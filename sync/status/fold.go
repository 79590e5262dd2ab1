package status

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
)

// maxFolded is how many entries [Status.Fold] leaves in a list.
const maxFolded = 2

// IsOutage reports whether the cluster is down or cannot be observed, and should not be. Most other findings then follow from that.
func (s Status) IsOutage() bool {
	return s.Health.NeedsAttention() && s.Health.State != health.Degraded
}

// Headlines returns the main condition, with those that must not hide behind it: an etcd restore that waits to begin, what else
// needs a person, and a service that is not running.
func (s Status) Headlines() []condition.Condition {
	var all []condition.Condition
	if s.Operation.Restore.Is(condition.RestoreWaits) {
		all = append(all, s.Operation.Restore)
	}

	main := s.MainCondition()
	if !main.IsSet() {
		return all
	}
	all = append(all, main)

	folded, _ := s.Fold()
	for _, c := range folded.Conditions {
		if lastsUntilPersonActs(c) {
			all = append(all, c)
		}
	}
	if i := slices.IndexFunc(s.Notices, func(c condition.Condition) bool { return c.Is(condition.ServiceNotRunning) }); i >= 0 {
		all = append(all, s.Notices[i])
	}
	return firstOfEachMessage(all, len(all))
}

func lastsUntilPersonActs(c condition.Condition) bool { return c.NeedsPerson() && c.Until.IsZero() }

// Fold returns the status with only its root causes, and the number of conditions that it has left out.
func (s Status) Fold() (folded Status, omitted int) {
	folded = s
	if s.IsOutage() {
		folded.Health.Findings = firstOfEachMessage(s.Health.Findings, 1)
		folded.Conditions = slices.DeleteFunc(slices.Clone(s.Conditions), s.isConsequence)
	}

	folded.Health.Findings = firstOfEachMessage(folded.Health.Findings, maxFolded)
	folded.Health.Pending = firstOfEachMessage(s.Health.Pending, 1)
	folded.Conditions = foldConditions(folded.Conditions)
	folded.Notices = firstOfEachMessage(s.Notices, maxFolded)
	return folded, s.countConditions() - folded.countConditions()
}

// foldConditions keeps the sync reason, and prefers among the others those that need a person.
func foldConditions(all []condition.Condition) []condition.Condition {
	if len(all) == 0 {
		return nil
	}

	needPerson := slices.DeleteFunc(slices.Clone(all), func(c condition.Condition) bool { return !lastsUntilPersonActs(c) })
	return firstOfEachMessage(slices.Concat(all[:1], needPerson, all), maxFolded)
}

// isConsequence reports whether a condition adds nothing that a person can do about an outage.
func (s Status) isConsequence(c condition.Condition) bool {
	repeatsCause := c.Is(s.Health.WorstFinding().MessageID)
	return c.IsUnobservable() || !lastsUntilPersonActs(c) || repeatsCause
}

func (s Status) countConditions() int {
	return len(s.Health.Findings) + len(s.Health.Pending) + len(s.Conditions) + len(s.Notices)
}

// firstOfEachMessage returns at most limit conditions, each with a different message.
func firstOfEachMessage(all []condition.Condition, limit int) (kept []condition.Condition) {
	for _, c := range all {
		if len(kept) < limit && !hasMessage(kept, c.MessageID) {
			kept = append(kept, c)
		}
	}
	return kept
}
