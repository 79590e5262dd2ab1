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
		folded.Health.Findings = firstOfEachCode(s.Health.Findings, 1)
		folded.Conditions = slices.DeleteFunc(slices.Clone(s.Conditions), s.isConsequence)
	}

	folded.Health.Findings = firstOfEachCode(folded.Health.Findings, maxFolded)
	folded.Health.Pending = firstOfEachCode(s.Health.Pending, 1)
	folded.Conditions = firstOfEachCode(folded.Conditions, maxFolded)
	folded.Notices = firstOfEachCode(s.Notices, maxFolded)
	return folded, s.countConditions() - folded.countConditions()
}

// isConsequence reports whether a condition adds nothing that a person can do about an outage.
func (s Status) isConsequence(c condition.Condition) bool {
	endsByItself := !c.NeedsPerson() || !c.Until.IsZero()
	repeatsCause := c.Code == s.Health.WorstFinding().Code
	return c.IsUnobservable() || endsByItself || repeatsCause
}

func (s Status) countConditions() int {
	return len(s.Health.Findings) + len(s.Health.Pending) + len(s.Conditions) + len(s.Notices)
}

func firstOfEachCode(all []condition.Condition, limit int) (kept []condition.Condition) {
	for _, c := range all {
		if len(kept) < limit && !slices.ContainsFunc(kept, func(other condition.Condition) bool { return other.Code == c.Code }) {
			kept = append(kept, c)
		}
	}
	return kept
}
