package rules

import (
	"slices"
	"time"
)

// A Window is a weekly period in which changes may begin. It follows the wall clock in Zone. When daylight saving time starts or
// ends, a window is therefore shorter if the clock skips part of it, and opens twice if the clock repeats part of it.
type Window struct {
	Days []time.Weekday
	// From and To are minutes since midnight. If To is not after From, the window ends on the next day. Days lists the days on
	// which the window opens.
	From, To int
	Zone     *time.Location
}

func (w Window) isOpen(t time.Time) bool {
	t = t.In(w.Zone)
	minute := t.Hour()*60 + t.Minute()
	openedToday := slices.Contains(w.Days, t.Weekday()) && w.From <= minute
	if w.From < w.To {
		return openedToday && minute < w.To
	}

	// The window spans midnight.
	yesterday := (t.Weekday() + 6) % 7
	openedYesterday := slices.Contains(w.Days, yesterday)
	return openedToday || (openedYesterday && minute < w.To)
}

// isAnyOpen reports whether any of the windows is open at t. It is always true for an empty list.
func isAnyOpen(windows []Window, t time.Time) bool {
	return len(windows) == 0 || slices.ContainsFunc(windows, func(w Window) bool { return w.isOpen(t) })
}

// nextOpening returns the first minute after t at which a window is open. Windows repeat weekly, so it searches eight days and
// returns the zero time if it finds none.
func nextOpening(windows []Window, t time.Time) time.Time {
	start := t.Truncate(time.Minute)
	end := start.AddDate(0, 0, 8)
	for at := start.Add(time.Minute); !at.After(end); at = at.Add(time.Minute) {
		if isAnyOpen(windows, at) {
			return at.In(windows[0].Zone)
		}
	}
	return time.Time{}
}

// A Freeze is a period in which no change may begin.
type Freeze struct {
	From, To time.Time // To is exclusive
	Reason   string
}

func (f Freeze) isActive(t time.Time) bool { return !t.Before(f.From) && t.Before(f.To) }
