package findings

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// checkRepairs reports the Auto Scaling groups that need a repair, judged in the same way as by quorate run. A problem that only
// an operator can repair is a failure. One that AWS or Quorate is repairing is a warning.
func checkRepairs(f Facts) []Finding {
	if !f.Health.Known() {
		return []Finding{unknownFinding("", "it is unknown whether a group needs a repair: "+f.Health.Unknown, "")}
	}
	if len(f.Repairs) == 0 {
		return okFindings("no rollout has halted, and nothing needs a repair")
	}

	var found []Finding
	for _, reason := range f.Repairs {
		found = append(found, repairFinding(reason, f.At))
	}
	return found
}

// repairFinding returns the finding for one group's repair, with who must act and how much time is left.
func repairFinding(reason condition.Condition, now time.Time) Finding {
	_, group, _ := strings.Cut(reason.About, "/")
	text := reason.String()
	if !reason.Since.IsZero() {
		text += fmt.Sprintf(" (began %s ago)", printable.Age(now.Sub(reason.Since)))
	}

	who := string(reason.Who)
	if reason.IsUnobservable() {
		return unknownFinding(group, text, "").withCondition(reason)
	}
	if reason.Who.IsPerson() {
		return failureFinding(group, text, "the "+who+" must act").withCondition(reason)
	}

	action := who + " repairs it"
	left := reason.Until.Sub(now)
	switch {
	case reason.Is(condition.HealthPending) && left > 0:
		action = "the rollout halts in " + printable.Age(left) + " unless this recovers"
	case left > 0:
		action += ", and no action is needed for " + printable.Age(left)
	}
	return Finding{Severity: Warning, Subject: group, Message: text, Action: action, Code: reason.Code}
}
