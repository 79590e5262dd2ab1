package findings

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// checkRepairs reports the Auto Scaling groups that need a repair, judged in the same way as by quorate run. A problem that only
// an operator can repair is a failure. One that AWS or Quorate is repairing is a warning.
func checkRepairs(f Facts) []Finding {
	if !f.Health.Known() {
		return []Finding{unknownFinding("", "what is wrong with the groups: "+f.Health.Unknown, "")}
	}

	var found []Finding
	for _, reason := range f.Repairs {
		_, group, _ := strings.Cut(reason.About, "/")
		text := reason.String()
		who := string(reason.Who)
		if since := reason.Since; !since.IsZero() {
			text += fmt.Sprintf(" (since %s)", printable.Age(f.At.Sub(since)))
		}

		if reason.IsUnobservable() {
			found = append(found, unknownFinding(group, text, "").withCondition(reason))
			continue
		}
		if reason.Who.IsPerson() {
			found = append(found, failureFinding(group, text, "this waits for the "+who).withCondition(reason))
			continue
		}

		action := "it is repaired by " + who
		switch left := reason.Until.Sub(f.At); {
		case reason.Code == condition.HealthPending && left > 0:
			action = "the rollout halts in " + printable.Age(left) + " unless this recovers"
		case left > 0:
			action += ", and no action is needed for " + printable.Age(left)
		}
		found = append(found, Finding{Severity: Warning, Subject: group, Message: text, Action: action, Code: reason.Code})
	}

	if len(found) == 0 {
		return okFindings("no roll has halted, and nothing waits to be repaired")
	}
	return found
}
