package desired

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/confirm"
)

// Annotations about differences that appear after a commit was applied to its end.
const (
	driftModes    = "drift"
	driftSchedule = "drift-schedule"
)

// A DriftMode is what is done about drift.
type DriftMode string

// The modes, from the one that does most.
const (
	// FixDrift puts back what the manifest says.
	FixDrift DriftMode = "fix"
	// ReportDrift changes nothing until the correction is confirmed.
	ReportDrift DriftMode = "report"
)

var driftModeNames = []string{string(FixDrift), string(ReportDrift)}

// DriftClasses are the risk classes of changes, as diff names them, that a mode can be given to.
var DriftClasses = []string{"metadata", "in place", "rolling", "quorum-affecting", "destructive"}

// A DriftPolicy is the value of quorate.dev/drift, such as "fix, rolling=report, destructive=report". The zero
// value fixes everything.
type DriftPolicy string

// Mode is what is done about drift whose correction is of the class. A class that is named nowhere, which a
// well-formed policy leaves to its one word without a class, is fixed if there is no such word.
func (p DriftPolicy) Mode(class string) DriftMode {
	modes, _ := parseDrift(string(p))
	return cmp.Or(modes[class], modes[""], FixDrift)
}

func isDriftPolicy(_ manifest, value string) string {
	_, complaint := parseDrift(value)
	return complaint
}

// parseDrift reads the modes by class, that of all others at the empty class; or it says what is wrong with
// the first bad word.
func parseDrift(value string) (modes map[string]DriftMode, complaint string) {
	modes = map[string]DriftMode{}
	if value == "" {
		return modes, `it says nothing; write fix or report, and if you like other modes for some classes: "fix, rolling=report"`
	}
	for entry := range strings.SplitSeq(value, ",") {
		class, mode, named := strings.Cut(entry, "=")
		if !named {
			class, mode = "", class
		}
		class = strings.TrimSpace(class)
		mode = strings.TrimSpace(mode)
		switch _, twice := modes[class]; {
		case named && !slices.Contains(DriftClasses, class):
			return nil, unknownWord("class of changes", class, DriftClasses)
		case mode == "ask":
			return nil, "ask was replaced by report, which prints an ID for " + confirm.Annotation + "; write report"
		case !slices.Contains(driftModeNames, mode):
			return nil, unknownWord("drift policy", mode, driftModeNames)
		case twice && named:
			return nil, strconv.Quote(class) + " is listed twice; keep one of the two"
		case twice:
			return nil, `two words are for all classes; keep one of the two, or write "class=` + mode + `" for one class`
		}
		modes[class] = DriftMode(mode)
	}
	return modes, ""
}

func unknownWord(what, word string, known []string) string {
	text := fmt.Sprintf("%q is not a %s", word, what)
	if meant, ok := kopsspec.Nearest(word, slices.Values(known)); ok {
		return text + "; did you mean " + meant + "?"
	}
	return text + "; use one of " + strings.Join(known, ", ")
}

// leastDriftPause is the shortest time between two checks for drift: each costs AWS some 45 calls.
const leastDriftPause = time.Minute

func isDriftSchedule(_ manifest, value string) string {
	// The parser of the library would not survive a time zone without anything behind it.
	if zone := strings.HasPrefix(value, "TZ=") || strings.HasPrefix(value, "CRON_TZ="); zone && !strings.Contains(value, " ") {
		return strconv.Quote(value) + ` has a time zone and no time; write both, such as "CRON_TZ=Europe/Berlin */30 6-20 * * *"`
	}
	times, err := cron.ParseStandard(value)
	if err != nil {
		return fmt.Sprintf(`%q is no cron line (%v); write minute, hour, day, month and weekday, such as "*/10 * * * *" or "CRON_TZ=Europe/Berlin */30 6-20 * * *"`, value, err)
	}
	first := times.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))
	switch {
	case first.IsZero():
		return strconv.Quote(value) + " matches no date, so drift would never be checked"
	case times.Next(first).Sub(first) < leastDriftPause:
		return strconv.Quote(value) + " is more often than once a minute; use a longer interval"
	}
	return ""
}
