package drift

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/confirm"
)

// requestConfirmations returns the findings whose correction is confirmed. If there are none, it adds the open requests to the
// report.
func (c *classifier) requestConfirmations(report *Report) (confirmed []Finding) {
	if c.Confirmations == nil || report.Refused {
		return nil
	}

	all := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool { return !f.NeedsConfirmation() })

	// A finding that is not recorded yet has no serial to derive an ID from.
	isUnrecorded := func(f Finding) bool { return f.Serial == 0 }
	if len(all) == 0 || slices.ContainsFunc(all, isUnrecorded) {
		return nil
	}

	conflicts := slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return !f.Conflicts })
	overwrite := c.newRequest("apply these manifests, and overwrite the drift that is in their way", conflicts)
	correct := c.newRequest("correct all of this drift", all)
	switch {
	case correct.Confirmed:
		c.Confirmations.Add(correct)
		return all
	case len(conflicts) > 0 && overwrite.Confirmed:
		c.Confirmations.Add(overwrite)
		return conflicts
	case len(conflicts) > 0:
		report.Overwrite = c.Confirmations.Add(overwrite)
	}
	report.Correct = c.Confirmations.Add(correct)
	return nil
}

// newRequest returns a confirmation request whose ID covers each finding's actual value, desired value and serial, a number that
// is new each time the drift appears. A field that drifts again later therefore needs a new ID.
func (c *classifier) newRequest(effect string, findings []Finding) confirm.Request {
	var facts []string
	for _, f := range findings {
		facts = append(facts, fmt.Sprintf("%s %q %q %d", f.key(), f.Value, f.Want, f.Serial))
	}
	slices.Sort(facts)
	return c.Confirmations.Request(confirm.CorrectDrift, effect, confirm.ListFact(facts))
}
