package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// withProgressDeadline makes a status Blocked once its work has exceeded the progress deadline. A status that already says why
// nothing moves stays as it is.
func (in Input) withProgressDeadline(s Status) Status {
	if in.Report.StalledFor == 0 {
		return s
	}

	// A resource that has reached a limit does not explain why the others wait.
	var wait condition.Condition
	if i := slices.IndexFunc(s.Conditions, func(c condition.Condition) bool { return !c.IsLimit() }); i >= 0 {
		wait = s.Conditions[i]
	}
	isOnlyLimited := s.Sync == Blocked && s.SyncReason().IsLimit() && wait.IsSet() && !in.isBlocking(wait)
	if s.Sync != Progressing && !isOnlyLimited {
		return s
	}

	cause := "each reconcile finds the same changes to make"
	if wait.IsSet() {
		cause = wait.Cause()
	}
	remedy := cmp.Or(wait.Remedy(), "remove the cause of that wait; quorate check lists what fails")

	exceeded := condition.Of(condition.ProgressDeadlineExceeded,
		"time", in.Report.StalledFor.Truncate(time.Minute),
		"wait", cause,
		"remedy", remedy,
	)
	s.Conditions = slices.Insert(s.Conditions, 0, exceeded.WithSince(in.Report.QuietSince))
	s.Sync = Blocked
	return s
}
