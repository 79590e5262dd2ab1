package topology

import "strings"

// ScheduledAction changes the size of a group on a recurring schedule. Actions have no tags, so one belongs to the cluster if its
// group does and its name starts with "quorate-".
type ScheduledAction struct {
	// Name is derived from the schedule; see [ScheduledActionName].
	Name  string `json:"name"`
	Group Ref    `json:"group"`
	// Recurrence is the schedule as a five-field cron expression.
	Recurrence string `json:"recurrence"`
	// TimeZone is an IANA name; empty for UTC.
	TimeZone string `json:"timeZone,omitempty"`
	Min      int    `json:"min"`
	Max      int    `json:"max"`
	// Desired is the desired capacity to set. With [KeepDesired], AWS only clamps the current capacity to Min and Max.
	Desired int `json:"desired"`
	// End is when the schedule expires (RFC 3339), or empty if it never does.
	End       string    `json:"end,omitempty"`
	Ownership Ownership `json:"ownership"`
}

// KeepDesired means that a scheduled action does not set the desired capacity.
const KeepDesired = -1

// ScheduledActionName returns the name of the action for a schedule and time zone. AWS rejects two actions of a group at the
// same time, so the schedule identifies the action: new sizes update the action, and a new schedule replaces it.
func ScheduledActionName(recurrence, zone string) string {
	name := scalingPrefix + strings.ReplaceAll(recurrence, " ", "_")
	if zone != "" {
		name += "_" + zone
	}
	return name
}

func (a ScheduledAction) Ref() Ref { return Ref{KindScheduledAction, a.Group.Name + "/" + a.Name} }
