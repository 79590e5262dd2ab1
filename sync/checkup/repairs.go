package checkup

import (
	"fmt"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// checkRepairs reports the Auto Scaling groups that need a repair, judged in the same way as by quorate run. A problem that only
// an operator can repair is a failure. One that AWS or Quorate is repairing is a warning.
func checkRepairs(f Facts) []Finding {
	if !f.ControlPlane.Known() {
		return []Finding{unknownFinding("", "what is wrong with the groups: "+f.ControlPlane.Unknown, "")}
	}
	var found []Finding
	for _, a := range f.ControlPlane.Value.Advice {
		text := a.Reason.String()
		who := string(a.Reason.Who)
		if since := a.Reason.Since; !since.IsZero() {
			text += fmt.Sprintf(" (since %s)", printable.Age(f.At.Sub(since)))
		}
		if a.Reason.IsUnobservable() {
			found = append(found, unknownFinding(a.Group.Name, text, "").withCondition(a.Reason))
			continue
		}
		if a.Reason.Who.IsPerson() {
			found = append(found, failureFinding(a.Group.Name, text, "this waits for the "+who).withCondition(a.Reason))
			continue
		}
		action := "it is repaired by " + who
		switch left := a.Reason.Until.Sub(f.At); {
		case a.Reason.Code == condition.HealthPending && left > 0:
			action = "the rollout halts in " + printable.Age(left) + " unless this recovers"
		case left > 0:
			action += ", and no action is needed for " + printable.Age(left)
		}
		found = append(found, Finding{Severity: Warning, Subject: a.Group.Name, Message: text, Action: action, Code: a.Reason.Code})
	}
	if len(found) == 0 {
		return okFindings("no roll has halted, and nothing waits to be repaired")
	}
	return found
}
