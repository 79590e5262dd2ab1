package rules

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// parseTimeZone returns the environment's time zone. It is required if there are weekly windows or freezes (periods without
// changes), whose times are ambiguous without it.
func (r *reader) parseTimeZone(at string, doc environmentDocument) *time.Location {
	if doc.TimeZone == "" {
		if len(doc.Windows) > 0 || len(doc.Freezes) > 0 {
			r.Errorf(at, "windows and freezes need a time zone; write one such as Europe/Berlin or UTC")
		}
		return time.UTC
	}

	const invalid = "%q is not a time zone; write one such as Europe/Berlin or UTC"
	if doc.TimeZone == "Local" { // it would depend on where the service runs
		r.Errorf(at, invalid, doc.TimeZone)
		return time.UTC
	}

	zone, err := time.LoadLocation(doc.TimeZone)
	if err != nil {
		r.Errorf(at, invalid, doc.TimeZone)
		return time.UTC
	}
	return zone
}

// parseOverrun parses whether a change stops or finishes when its time window closes. The default is to stop.
func (r *reader) parseOverrun(at, value string) Overrun {
	overrun := Overrun(cmp.Or(value, string(StopAtSafePoint)))
	if overrun != StopAtSafePoint && overrun != Finish {
		r.Errorf(at, "%q is neither stop nor finish", value)
	}
	return overrun
}

func (r *reader) parseWindow(at string, w windowDocument, zone *time.Location) Window {
	return Window{
		Days: r.parseWeekdays(at+".days", w.Days),
		From: r.parseTimeOfDay(at+".from", w.From),
		To:   r.parseTimeOfDay(at+".to", w.To),
		Zone: zone,
	}
}

// weekdays is indexed by [time.Weekday].
var weekdays = []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}

// parseWeekdays parses a list of days and ranges, such as "Mon-Thu, Sat". An empty value means every day.
func (r *reader) parseWeekdays(at, value string) []time.Weekday {
	value = cmp.Or(value, "Sun-Sat")
	var days []time.Weekday
	for part := range strings.SplitSeq(value, ",") {
		first, last, isRange := strings.Cut(strings.ToLower(strings.TrimSpace(part)), "-")
		if !isRange {
			last = first
		}

		from := slices.Index(weekdays, first)
		to := slices.Index(weekdays, last)
		if from < 0 || to < 0 {
			r.Errorf(at, `%q is not a list of days; write one such as "Mon-Thu" or "Mon, Wed"`, value)
			return nil
		}

		// A range such as Fri-Mon wraps around the end of the week.
		for day := from; day != to; day = (day + 1) % len(weekdays) {
			days = append(days, time.Weekday(day))
		}
		days = append(days, time.Weekday(to))
	}

	slices.Sort(days)
	return slices.Compact(days)
}

// parseTimeOfDay parses a time such as "09:00" and returns the minutes since midnight.
func (r *reader) parseTimeOfDay(at, value string) int {
	t, err := time.Parse("15:04", value)
	if err != nil {
		r.Errorf(at, `%q is not a time of day; write one such as "09:00"`, value)
		return 0
	}
	return t.Hour()*60 + t.Minute()
}

// parseFreeze parses a freeze. A date without a time includes that whole day, also as the end of the freeze.
func (r *reader) parseFreeze(at string, doc freezeDocument, zone *time.Location) Freeze {
	from, _ := r.parseDateTime(at+".from", doc.From, zone)
	to, isWholeDay := r.parseDateTime(at+".to", doc.To, zone)
	if isWholeDay {
		to = to.AddDate(0, 0, 1)
	}

	bothAreValid := !from.IsZero() && !to.IsZero()
	if bothAreValid && !from.Before(to) {
		r.Errorf(at+".to", "the freeze ends before it begins")
	}
	return Freeze{From: from, To: to, Reason: doc.Reason}
}

// parseDateTime parses "2006-01-02 15:04", or "2006-01-02" for a whole day, whose start it returns.
func (r *reader) parseDateTime(at, value string, zone *time.Location) (t time.Time, isWholeDay bool) {
	if day, err := time.ParseInLocation(time.DateOnly, value, zone); err == nil {
		return day, true
	}

	t, err := time.ParseInLocation("2006-01-02 15:04", value, zone)
	if err != nil {
		r.Errorf(at, `%q is not a valid time; write a day such as 2026-12-20, or a day with its time such as "2026-12-20 18:00"`, value)
		return time.Time{}, false
	}
	return t, false
}
