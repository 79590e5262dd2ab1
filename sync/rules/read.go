package rules

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/pathpattern"
)

const stateStoreScheme = "s3://"

// Read decodes and validates quorate.yaml. If there is any problem, the caller must not decide by the result: a misspelled rule
// would silently be a missing rule. The result then has only StateStore, without which the one mistake would also make every
// manifest without configBase invalid.
func Read(data []byte) (Rules, []desired.Problem) {
	r := &reader{}
	var doc document
	r.Source, r.Problems = kopsspec.DecodeStrict(File, data, &doc)

	if len(r.Problems) == 0 {
		r.parseDocument(doc)
	}
	if len(r.Problems) > 0 {
		return Rules{StateStore: findStateStore(r.Source, data)}, r.Problems
	}
	return r.rules, nil
}

// findStateStore returns the state store that an invalid file names, even under a misspelled key, or "".
func findStateStore(source kopsspec.Source, data []byte) string {
	// The source has no root if the file is not YAML, or exceeds the limits for untrusted input.
	if !source.Has("") {
		return ""
	}

	var fields map[string]yaml.Node
	if err := yaml.Unmarshal(data, &fields); err != nil {
		return ""
	}

	key, _ := kopsspec.SuggestName("stateStore", maps.Keys(fields))
	if store := fields[key].Value; strings.HasPrefix(store, stateStoreScheme) {
		return store
	}
	return ""
}

// A reader converts a document to Rules and collects the problems. In its methods, the parameter at is the YAML path that a
// problem is reported for.
type reader struct {
	kopsspec.Report
	rules Rules
}

func (r *reader) parseDocument(doc document) {
	r.ExpectKind("Rules", doc.APIVersion, doc.Kind)

	r.rules.MaxConcurrent = r.parseLimit("atOnce", doc.AtOnce)
	r.rules.MaxConcurrentQuorum = r.parseLimit("quorumAtOnce", doc.QuorumAtOnce)
	r.rules.Adopt = doc.Adopt
	r.rules.StateStore = doc.StateStore
	if doc.StateStore != "" && !strings.HasPrefix(doc.StateStore, stateStoreScheme) {
		r.Errorf("stateStore", "%q is not a state store; write s3://BUCKET", doc.StateStore)
	}

	for i, envDoc := range doc.Environments {
		env := r.parseEnvironment(itemPath("environments", i), envDoc)
		r.rules.Environments = append(r.rules.Environments, env)
	}
}

// itemPath returns the YAML path of an item in a list.
func itemPath(list string, i int) string { return fmt.Sprintf("%s[%d]", list, i) }

// hasEnvironment reports whether an environment that has been parsed so far has this name.
func (r *reader) hasEnvironment(name string) bool {
	return slices.ContainsFunc(r.rules.Environments, func(env Environment) bool { return env.Name == name })
}

func (r *reader) parseLimit(at string, n int) int {
	if n < 0 {
		r.Errorf(at, "%d is not a number of clusters; write 1 or more, or omit it for no limit", n)
	}
	return n
}

// checkPlacement checks the fields that place an environment among the others: its name, its paths, and what it comes after.
func (r *reader) checkPlacement(at string, doc environmentDocument) {
	if doc.Name == "" || r.hasEnvironment(doc.Name) {
		r.Errorf(at+".name", "%q is not a unique name; give each environment a name of its own", doc.Name)
	}

	if len(doc.Paths) == 0 {
		r.Errorf(at+".paths", "the environment has no paths; write patterns such as clusters/%s/**", doc.Name)
	}
	for i, pattern := range doc.Paths {
		if err := pathpattern.Check(pattern); err != nil {
			r.Errorf(itemPath(at+".paths", i), "%q %v", pattern, err)
		}
	}

	for i, name := range doc.After {
		if !r.hasEnvironment(name) {
			r.Errorf(itemPath(at+".after", i), "no environment above is named %q; name one that is listed before this one", name)
		}
	}
}

func (r *reader) parseEnvironment(at string, doc environmentDocument) Environment {
	r.checkPlacement(at, doc)

	zone := r.parseTimeZone(at+".timeZone", doc)
	env := Environment{
		Name:          doc.Name,
		Paths:         doc.Paths,
		After:         doc.After,
		Soak:          r.parseSoak(at+".soak", doc),
		TimeZone:      zone,
		Overrun:       r.parseOverrun(at+".overrun", doc.Overrun),
		MaxConcurrent: r.parseLimit(at+".atOnce", doc.AtOnce),
		Destroy:       r.parsePercent(at+".destroy", doc.Destroy),
		Health:        r.parseHealthChecks(at, doc),
	}

	for i, window := range doc.Windows {
		env.Windows = append(env.Windows, r.parseWindow(itemPath(at+".windows", i), window, zone))
	}
	for i, freeze := range doc.Freezes {
		env.Freezes = append(env.Freezes, r.parseFreeze(itemPath(at+".freezes", i), freeze, zone))
	}

	for i, approval := range doc.Approvals {
		env.Approvals = append(env.Approvals, r.parseApproval(itemPath(at+".approvals", i), approval))
	}
	applyToSecurityRisk(env.Approvals)
	return env
}

// parseSoak parses how long the earlier environments must be healthy with a change before this one gets it.
func (r *reader) parseSoak(at string, doc environmentDocument) time.Duration {
	soak := r.parseDuration(at, doc.Soak, "2h")
	if doc.Soak != "" && len(doc.After) == 0 {
		r.Errorf(at, "soak needs an earlier environment in which the change can soak; add after: [NAME]")
	}
	return soak
}

// parseDuration parses an optional duration. example is a valid value, for the message.
func (r *reader) parseDuration(at, value, example string) time.Duration {
	if value == "" {
		return 0
	}

	duration, err := time.ParseDuration(value)
	if err != nil {
		r.Errorf(at, "%q is not a duration; write one such as %s", value, example)
		return 0
	}
	if duration < 0 {
		r.Errorf(at, "%q is negative; write a duration such as %s", value, example)
		return 0
	}
	return duration
}

// percentPattern matches the percentages from 1% to 100%. Like strconv.Atoi, it allows a plus sign and leading zeros.
var percentPattern = regexp.MustCompile(`^\+?0*([1-9][0-9]?|100)%$`)

func (r *reader) parsePercent(at, value string) int {
	if value == "" {
		return 0
	}

	if !percentPattern.MatchString(value) {
		r.Errorf(at, "%q is not a percentage; write one from 1%% to 100%%", value)
		return 0
	}

	percent, _ := strconv.Atoi(strings.TrimSuffix(value, "%")) // the pattern has checked the digits
	return percent
}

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

func (r *reader) parseApproval(at string, doc approvalDocument) Approval {
	approval := Approval{Count: doc.Count}
	for i, name := range doc.From {
		approval.From = append(approval.From, r.parseReviewer(itemPath(at+".from", i), name))
	}

	if doc.Count < 1 {
		r.Errorf(at+".count", "the rule must require at least one approval; write a count of 1 or more")
	}

	if len(doc.Risks) == 0 {
		r.Errorf(at+".risks", "the rule has no risks; write a list such as [quorum-affecting, destructive]")
	}
	for i, name := range doc.Risks {
		risk, err := diff.ParseRisk(name)
		if err != nil {
			r.Errorf(itemPath(at+".risks", i), "%v", err)
			continue
		}
		approval.Risks = append(approval.Risks, risk)
	}
	return approval
}

// reviewerPattern matches the names of users and the paths of teams on all Git hosts.
var reviewerPattern = regexp.MustCompile(`^\w[\w.-]*(/\w[\w.-]*)*$`)

// parseReviewer returns the name of a user or a team without its leading @.
func (r *reader) parseReviewer(at, value string) string {
	name := strings.TrimPrefix(value, "@")

	switch {
	case strings.EqualFold(name, "codeowners"):
		r.Errorf(at, "Quorate does not read CODEOWNERS; name users or teams (@org/team) here, "+
			"and have your Git host require the code owners")
	case !reviewerPattern.MatchString(name):
		r.Errorf(at, "%q is not a user or a team; write a login such as ann, or a team such as @acme/sre", value)
	}
	return name
}

// applyToSecurityRisk makes the approval rules for destructive changes also apply to security changes, unless some rule names the
// security risk itself. Otherwise rules that protect a cluster from deletion would let an author grant access to it unreviewed.
func applyToSecurityRisk(approvals []Approval) {
	if slices.ContainsFunc(approvals, func(a Approval) bool { return a.appliesTo(diff.RiskSecurity) }) {
		return
	}

	for i, a := range approvals {
		if a.appliesTo(diff.RiskDestructive) {
			approvals[i].Risks = append(a.Risks, diff.RiskSecurity)
		}
	}
}
