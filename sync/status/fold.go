package status

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
)

// maxFolded is how many entries [Status.Fold] leaves in a list.
const maxFolded = 2

// IsOutage reports whether the cluster is down or cannot be observed, and should not be. Most other findings then follow from that.
func (s Status) IsOutage() bool {
	return s.Health.NeedsAttention() && s.Health.State != health.Degraded
}

// Fold returns the status with only its root causes, and the number of conditions that it has left out.
func (s Status) Fold() (folded Status, omitted int) {
	folded = s
	if s.IsOutage() {
		folded.Health.Findings = firstOfEachMessage(s.Health.Findings, 1)
		folded.Conditions = slices.DeleteFunc(slices.Clone(s.Conditions), s.isConsequence)
	}

	folded.Health.Findings = firstOfEachMessage(folded.Health.Findings, maxFolded)
	folded.Health.Pending = firstOfEachMessage(s.Health.Pending, 1)
	folded.Conditions = firstOfEachMessage(folded.Conditions, maxFolded)
	folded.Notices = firstOfEachMessage(s.Notices, maxFolded)
	return folded, s.countConditions() - folded.countConditions()
}

// isConsequence reports whether a condition adds nothing that a person can do about an outage.
func (s Status) isConsequence(c condition.Condition) bool {
	endsByItself := !c.NeedsPerson() || !c.Until.IsZero()
	repeatsCause := c.Is(s.Health.WorstFinding().MessageID)
	return c.IsUnobservable() || endsByItself || repeatsCause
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
