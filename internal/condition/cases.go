package condition

import (
	"fmt"
	"time"
)

// A Case is one of the things that a condition counts, such as one of 50 workers that are not ready.
type Case struct {
	// About identifies it from one observation to the next. The missing instances of a group all have the group's.
	About string
	// Instance is the ID of the EC2 instance concerned, or empty.
	Instance string
	Since    time.Time
}

// ListCases returns what the condition counts, oldest first. A condition without [Condition.Cases] is its own only case.
func (c Condition) ListCases() []Case {
	if len(c.Cases) == 0 {
		return []Case{{About: c.About, Since: c.Since}}
	}
	return c.Cases
}

// Count returns the number of cases, which is at least 1.
func (c Condition) Count() int { return max(1, len(c.Cases)) }

// maxAlike is how many conditions with one message are worth reading one by one.
const maxAlike = 3

// Fold returns the conditions in their order. Of more than three with the same message it keeps only the first. Their number
// comes before its text, because a commit status is truncated.
func Fold(all []Condition) []Condition {
	counts := map[MessageID]int{}
	for _, c := range all {
		counts[c.MessageID]++
	}

	var kept []Condition
	isFolded := map[MessageID]bool{}
	for _, c := range all {
		count := counts[c.MessageID]
		if count <= maxAlike {
			kept = append(kept, c)
		} else if !isFolded[c.MessageID] {
			isFolded[c.MessageID] = true
			kept = append(kept, c.Prefix(fmt.Sprintf("%d like this: ", count)))
		}
	}
	return kept
}
