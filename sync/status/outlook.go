package status

import (
	"time"

	"github.com/quorate/quorate/sync/rules"
)

// An Outlook says what a pending change waits for, and when it can start. It is zero if no change waits.
type Outlook struct {
	rules.Outlook
	// Exempt is the part of the change that waits for no window, freeze or earlier environment, if there is one.
	Exempt ExemptPart `json:"exempt,omitempty"`
}

// An ExemptPart is a part of a change that may go ahead of the rest.
type ExemptPart string

// The values of [ExemptPart].
const (
	ExemptRevert  ExemptPart = "revert"
	ExemptRestore ExemptPart = "restore"
)

// Describe returns the outlook in whole sentences, or "" if no change waits. It leaves out an earliest start that has passed,
// because other clusters or a person then decide when the change starts.
func (o Outlook) Describe(now time.Time) string {
	if len(o.Waits) == 0 {
		return ""
	}

	text := "The change waits for " + o.DescribeWaits() + "."
	if o.Earliest.After(now) {
		text += " Earliest start: " + o.FormatEarliest() + "."
	}
	if o.Exempt != "" {
		text += " The " + string(o.Exempt) + " waits for no window, freeze or earlier environment."
	}
	return text
}

// describeOutlook returns the outlook, unless the change would not start after all its waits.
func (in Input) describeOutlook(s Status) Outlook {
	if len(in.Outlook.Waits) == 0 || s.NoUsablePlan || s.Operation.Halted {
		return Outlook{}
	}
	return in.Outlook
}
