package desired

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the set of valid time zones must not depend on the host

	"github.com/robfig/cron/v3"

	"github.com/quorate/quorate/desired/kopsspec"
)

// Annotations about drift: changes to AWS that appear after a commit was fully applied.
const (
	driftModes    = "drift"
	driftSchedule = "drift-schedule"
)

// A DriftMode says how Quorate handles drift.
type DriftMode string

// The drift modes.
const (
	// FixDrift restores what the manifests specify.
	FixDrift DriftMode = "fix"
	// ReportDrift changes nothing until a user confirms the correction.
	ReportDrift DriftMode = "report"
)

var driftModeNames = []string{string(FixDrift), string(ReportDrift)}

// DriftClasses are the risk classes for which a [DriftPolicy] can set a mode. They rate how disruptive a change is, from least to
// most. "rolling" replaces instances, and "quorum-affecting" touches etcd members.
var DriftClasses = []string{"metadata", "in place", "rolling", "quorum-affecting", "destructive"}

// A DriftPolicy is the value of quorate.dev/drift, such as "fix, rolling=report, destructive=report". The zero
// value leaves every class to the default.
type DriftPolicy string

// Mode returns the mode for drift whose correction has the given risk class. A class without its own entry gets the policy's
// default entry (the one without "class="), or [FixDrift] if there is none.
func (p DriftPolicy) Mode(class string) DriftMode {
	modes, _ := parseDrift(string(p)) // annotationRule rejects an invalid policy; an empty one has no modes
	return cmp.Or(modes[class], modes[""], FixDrift)
}

// Covers reports whether the policy states a mode for the risk class, in an entry of its own or in the default entry.
func (p DriftPolicy) Covers(class string) bool {
	modes, _ := parseDrift(string(p))
	return modes[class] != "" || modes[""] != ""
}

func validateDriftPolicy(_ manifest, value string) string {
	_, problem := parseDrift(value)
	return problem
}

// parseDrift returns the modes by risk class, with the default mode under the key "". If an entry is invalid, it returns a
// message about the first such entry instead.
func parseDrift(value string) (modes map[string]DriftMode, problem string) {
	modes = map[string]DriftMode{}
	if value == "" {
		return modes, `it is empty; write fix or report, optionally with other modes for some classes: "fix, rolling=report"`
	}

	for entry := range strings.SplitSeq(value, ",") {
		class, mode, hasClass := strings.Cut(entry, "=")
		if !hasClass {
			class, mode = "", class
		}
		class = strings.TrimSpace(class)
		mode = strings.TrimSpace(mode)

		_, isDuplicate := modes[class]
		switch {
		case hasClass && !slices.Contains(DriftClasses, class):
			return nil, unknownValueMessage("risk class", class, DriftClasses)
		case !slices.Contains(driftModeNames, mode):
			return nil, unknownValueMessage("drift policy", mode, driftModeNames)
		case isDuplicate && hasClass:
			return nil, strconv.Quote(class) + " is listed twice; keep one of the two"
		case isDuplicate:
			return nil, `there are two default modes; keep one of the two, or write "class=` + mode + `" for one class`
		}
		modes[class] = DriftMode(mode)
	}
	return modes, ""
}

// unknownValueMessage returns the message `"VALUE" is not a NOUN`, followed by the closest known value, or else by a list of
// all known values.
func unknownValueMessage(noun, value string, known []string) string {
	text := fmt.Sprintf("%q is not a %s", value, noun)
	if suggestion, ok := kopsspec.SuggestName(value, slices.Values(known)); ok {
		return text + "; did you mean " + suggestion + "?"
	}
	return text + "; use one of " + strings.Join(known, ", ")
}

// minDriftInterval is the shortest time between two drift checks. Each check makes about 75 AWS calls.
const minDriftInterval = time.Minute

// scheduleProbeTime is the time from which a cron expression is tried. It is fixed, so that validation needs no clock.
var scheduleProbeTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func validateDriftSchedule(_ manifest, value string) string {
	// The cron library panics on a time zone with nothing after it.
	hasTimeZone := strings.HasPrefix(value, "TZ=") || strings.HasPrefix(value, "CRON_TZ=")
	if hasTimeZone && !strings.Contains(value, " ") {
		return strconv.Quote(value) + ` has a time zone and no time; write both, such as "CRON_TZ=Europe/Berlin */30 6-20 * * *"`
	}

	schedule, err := cron.ParseStandard(value)
	if err != nil {
		return fmt.Sprintf(`%q is not a cron expression (%v); write minute, hour, day, month and weekday, `+
			`such as "*/10 * * * *" or "CRON_TZ=Europe/Berlin */30 6-20 * * *"`, value, err)
	}

	first := schedule.Next(scheduleProbeTime)
	switch {
	case first.IsZero():
		return strconv.Quote(value) + " matches no date, so drift would never be checked"
	case schedule.Next(first).Sub(first) < minDriftInterval:
		return strconv.Quote(value) + " is more often than once a minute; use a longer interval"
	}
	return ""
}
