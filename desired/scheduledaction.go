package desired

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the set of valid time zones must not depend on the host

	"github.com/robfig/cron/v3"

	"github.com/quorate/quorate/topology"
)

// scalingSchedule is the annotation that changes a group's size limits on a schedule. It has entries such as "0 6 * * MON-FRI
// min=3 max=10 tz=Europe/Berlin", one per line or separated by semicolons.
const scalingSchedule = "scaling-schedule"

// maxScheduledActions is AWS's limit for one group.
// https://docs.aws.amazon.com/autoscaling/ec2/userguide/ec2-auto-scaling-quotas.html
const maxScheduledActions = 125

// scheduledActions returns an Auto Scaling scheduled action for each entry of each group's quorate.dev/scaling-schedule.
func (m manifest) scheduledActions() []topology.Resource {
	if m.isStopped() {
		return nil // a schedule would start workers without a control plane
	}
	var actions []topology.Resource
	for _, g := range m.groups {
		entries, _ := parseSchedule(g.Metadata.Annotations[annotationPrefix+scalingSchedule])
		for _, entry := range entries {
			actions = append(actions, topology.ScheduledAction{
				Name: entry.actionName(), Group: m.groupRef(g), Recurrence: entry.recurrence, TimeZone: entry.timeZone,
				Min: entry.sizes["min"], Max: entry.sizes["max"], Desired: entry.sizes["desired"], Ownership: topology.Owned,
			})
		}
	}
	return actions
}

// A scheduleEntry is one entry of quorate.dev/scaling-schedule.
type scheduleEntry struct {
	recurrence, timeZone string
	sizes                map[string]int // min, max, desired
}

func (s scheduleEntry) actionName() string {
	return topology.ScheduledActionName(s.recurrence, s.timeZone)
}

func validateScalingSchedule(_ manifest, value string) string {
	_, problem := parseSchedule(value)
	return problem
}

// parseSchedule parses the value of quorate.dev/scaling-schedule. If it is invalid, the result is a message about the first
// problem.
func parseSchedule(value string) (entries []scheduleEntry, problem string) {
	for text := range strings.SplitSeq(strings.ReplaceAll(value, "\n", ";"), ";") {
		if strings.TrimSpace(text) == "" {
			continue
		}
		entry, problem := parseScheduleEntry(strings.Fields(text))
		if problem != "" {
			return nil, strconv.Quote(strings.TrimSpace(text)) + ": " + problem
		}
		if slices.ContainsFunc(entries, func(other scheduleEntry) bool { return other.actionName() == entry.actionName() }) {
			return nil, strconv.Quote(strings.TrimSpace(text)) + ": there is another entry for the same time; keep one of the two"
		}
		entries = append(entries, entry)
	}
	switch {
	case len(entries) > maxScheduledActions:
		return nil, fmt.Sprintf("AWS takes at most %d scheduled actions for one group, and these are %d", maxScheduledActions, len(entries))
	case len(entries) == 0 && value != "":
		return nil, `there is no entry in it; write entries such as "0 6 * * MON-FRI min=3 max=10", or remove the annotation`
	}
	return entries, ""
}

// cronFields is the number of fields in AWS's cron expressions: minute, hour, day of month, month and day of week.
const cronFields = 5

// parseScheduleEntry parses the words of one entry: a cron expression, then NAME=VALUE settings. problem is "" if the entry is
// valid.
func parseScheduleEntry(words []string) (entry scheduleEntry, problem string) {
	isSetting := func(w string) bool { return strings.Contains(w, "=") }
	firstSetting := slices.IndexFunc(words, isSetting)
	if firstSetting < 0 {
		firstSetting = len(words)
	}
	entry = scheduleEntry{recurrence: strings.Join(words[:firstSetting], " "), sizes: map[string]int{"desired": topology.KeepDesired}}
	if problem := checkCron(words[:firstSetting]); problem != "" {
		return entry, problem
	}
	for _, word := range words[firstSetting:] {
		if problem := entry.parseSetting(word); problem != "" {
			return entry, problem
		}
	}
	return entry, entry.checkSizes()
}

var (
	cronField = regexp.MustCompile(`^(\*|[0-9A-Za-z]+(-[0-9A-Za-z]+)?)(/[0-9]+)?(,(\*|[0-9A-Za-z]+(-[0-9A-Za-z]+)?)(/[0-9]+)?)*$`)
	// cronReferenceTime is a fixed start for checking that a cron expression matches any date.
	cronReferenceTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

// checkCron returns a message if AWS would reject the cron fields or they match no date, and otherwise "".
func checkCron(fields []string) string {
	const remedy = `write minute, hour, day of the month, month and day of the week, such as "0 6 * * MON-FRI"`
	if len(fields) != cronFields {
		return fmt.Sprintf("the time has %d fields and must have %d; %s", len(fields), cronFields, remedy)
	}
	for _, f := range fields {
		if !cronField.MatchString(f) {
			return fmt.Sprintf("%q is not a cron field that AWS accepts; %s", f, remedy)
		}
	}
	schedule, err := cron.ParseStandard(strings.Join(fields, " "))
	if err != nil {
		return fmt.Sprintf("the time is wrong: %v; %s", err, remedy)
	}
	if schedule.Next(cronReferenceTime).IsZero() {
		return "this schedule matches no date; correct the day or the month"
	}
	return ""
}

// parseSetting stores one NAME=VALUE setting in the entry. It returns a message if the setting is invalid, or else "".
func (s *scheduleEntry) parseSetting(word string) string {
	key, value, _ := strings.Cut(word, "=")
	switch key {
	case "tz":
		if _, err := time.LoadLocation(value); err != nil || value == "" || value == "Local" {
			return fmt.Sprintf("there is no time zone %q; write a name such as tz=Europe/Berlin, or leave it out for UTC", value)
		}
		if value != "UTC" && value != "Etc/UTC" {
			s.timeZone = value
		}
	case "min", "max", "desired":
		size, err := strconv.ParseInt(value, 10, 32)
		if err != nil || size < 0 {
			return fmt.Sprintf("%s=%s is not a number of instances", key, value)
		}
		s.sizes[key] = int(size)
	default:
		return fmt.Sprintf("%q is not known; the schedule must be followed by min= and max=, and optionally desired= and tz=", word)
	}
	return ""
}

// checkSizes returns a message if min or max is missing, or if the sizes contradict each other. Otherwise it returns "".
func (s scheduleEntry) checkSizes() string {
	minSize, hasMin := s.sizes["min"]
	maxSize, hasMax := s.sizes["max"]
	desired := s.sizes["desired"]
	switch {
	case !hasMin || !hasMax:
		return "it needs both min= and max="
	case minSize > maxSize:
		return fmt.Sprintf("min %d is above max %d", minSize, maxSize)
	case desired != topology.KeepDesired && (desired < minSize || desired > maxSize):
		return fmt.Sprintf("desired %d is not between min %d and max %d", desired, minSize, maxSize)
	}
	return ""
}
