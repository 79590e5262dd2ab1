package rules

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/pathpattern"
)

// Read decodes and validates quorate.yaml. If there is any problem, it returns the zero Rules, which the caller must not use: a
// misspelled rule would silently be a missing rule.
func Read(data []byte) (Rules, []desired.Problem) {
	r := &reader{}
	var doc document
	r.Source, r.Problems = kopsspec.DecodeStrict(File, data, &doc)
	for i, problem := range r.Problems {
		if problem.Path == "override" {
			r.Problems[i].Message = "this key was replaced by quorate.dev/confirm; remove it, and use approvals to limit who may confirm"
		}
	}

	if len(r.Problems) == 0 {
		r.parseDocument(doc)
	}
	if len(r.Problems) > 0 {
		return Rules{}, r.Problems
	}
	return r.rules, nil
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
	if doc.StateStore != "" && !strings.HasPrefix(doc.StateStore, "s3://") {
		r.Errorf("stateStore", "%q is not a state store; write s3://BUCKET", doc.StateStore)
	}

	for i, e := range doc.Environments {
		r.rules.Environments = append(r.rules.Environments, r.parseEnvironment(fmt.Sprintf("environments[%d]", i), e, r.rules.Environments))
	}
}

func (r *reader) parseLimit(at string, n int) int {
	if n < 0 {
		r.Errorf(at, "%d is no number of clusters; write 1 or more, or leave it out for no bound", n)
	}
	return n
}

func (r *reader) parseEnvironment(at string, doc environmentDocument, earlier []Environment) Environment {
	if doc.Name == "" || slices.ContainsFunc(earlier, func(other Environment) bool { return other.Name == doc.Name }) {
		r.Errorf(at+".name", "%q is no name of its own; give every environment one", doc.Name)
	}
	if len(doc.Paths) == 0 {
		r.Errorf(at+".paths", "no manifest belongs to it; write patterns such as clusters/%s/**", doc.Name)
	}
	for i, pattern := range doc.Paths {
		if err := pathpattern.Check(pattern); err != nil {
			r.Errorf(fmt.Sprintf("%s.paths[%d]", at, i), "%q %v", pattern, err)
		}
	}
	for i, name := range doc.After {
		if !slices.ContainsFunc(earlier, func(other Environment) bool { return other.Name == name }) {
			r.Errorf(fmt.Sprintf("%s.after[%d]", at, i),
				"no environment above is named %q; an environment comes after ones that stand before it", name)
		}
	}

	zone := r.parseTimeZone(at+".timeZone", doc)
	env := Environment{
		Name:          doc.Name,
		Paths:         doc.Paths,
		After:         doc.After,
		Soak:          r.parseSoak(at+".soak", doc),
		Overrun:       r.parseOverrun(at+".overrun", doc.Overrun),
		MaxConcurrent: r.parseLimit(at+".atOnce", doc.AtOnce),
		Destroy:       r.parsePercent(at+".destroy", doc.Destroy),
	}
	env.Health = r.parseHealthChecks(at, doc)
	for i, w := range doc.Windows {
		env.Windows = append(env.Windows, r.parseWindow(fmt.Sprintf("%s.windows[%d]", at, i), w, zone))
	}
	for i, f := range doc.Freezes {
		env.Freezes = append(env.Freezes, r.parseFreeze(fmt.Sprintf("%s.freezes[%d]", at, i), f, zone))
	}

	for i, a := range doc.Approvals {
		env.Approvals = append(env.Approvals, r.parseApproval(fmt.Sprintf("%s.approvals[%d]", at, i), a))
	}
	applyToSecurityRisk(env.Approvals)
	return env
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

// parseTimeZone returns the environment's time zone. It is required if there are weekly windows or freezes (periods without
// changes), whose times are ambiguous without it.
func (r *reader) parseTimeZone(at string, e environmentDocument) *time.Location {
	if e.TimeZone == "" && len(e.Windows)+len(e.Freezes) == 0 {
		return time.UTC
	}

	zone, err := time.LoadLocation(e.TimeZone)
	if err != nil || e.TimeZone == "" || e.TimeZone == "Local" {
		r.Errorf(at, "%q is no time zone; windows and freezes need one such as Europe/Berlin or UTC", e.TimeZone)
		return time.UTC
	}
	return zone
}

// parseSoak parses how long the earlier environments must be healthy with a change before this one gets it.
func (r *reader) parseSoak(at string, e environmentDocument) time.Duration {
	if e.Soak == "" {
		return 0
	}

	d, err := time.ParseDuration(e.Soak)
	if err != nil || d < 0 {
		r.Errorf(at, "%q is no time; write one such as 2h", e.Soak)
	}
	if len(e.After) == 0 {
		r.Errorf(at, "it soaks in the environments that it comes after, and there are none; write after: [name]")
	}
	return d
}

// parseOverrun parses whether a change stops or finishes when its time window closes. The default is to stop.
func (r *reader) parseOverrun(at, value string) Overrun {
	o := Overrun(cmp.Or(value, string(StopAtSafePoint)))
	if o != StopAtSafePoint && o != Finish {
		r.Errorf(at, "%q is neither stop nor finish", value)
	}
	return o
}

func (r *reader) parsePercent(at, value string) int {
	if value == "" {
		return 0
	}

	digits, hasPercentSign := strings.CutSuffix(value, "%")
	n, err := strconv.Atoi(digits)
	inRange := 1 <= n && n <= 100
	if err != nil || !inRange || !hasPercentSign {
		r.Errorf(at, "%q is no share; write one from 1%% to 100%%", value)
	}
	return n
}

func (r *reader) parseWindow(at string, w windowDocument, zone *time.Location) Window {
	return Window{
		Days: r.parseWeekdays(at+".days", w.Days),
		From: r.parseTimeOfDay(at+".from", w.From),
		To:   r.parseTimeOfDay(at+".to", w.To),
		Zone: zone,
	}
}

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
			r.Errorf(at, "%q are no days; write them as Mon-Thu or Mon, Wed", value)
			return nil
		}

		for d := from; ; d = (d + 1) % len(weekdays) {
			days = append(days, time.Weekday(d))
			if d == to {
				break
			}
		}
	}

	slices.Sort(days)
	return slices.Compact(days)
}

// parseTimeOfDay parses a time such as "09:00" and returns the minutes since midnight.
func (r *reader) parseTimeOfDay(at, value string) int {
	t, err := time.Parse("15:04", value)
	if err != nil {
		r.Errorf(at, "%q is no time of day; write one such as \"09:00\"", value)
	}
	return t.Hour()*60 + t.Minute()
}

// parseFreeze parses a freeze. A date without a time includes that whole day, also as the end of the freeze.
func (r *reader) parseFreeze(at string, f freezeDocument, zone *time.Location) Freeze {
	out := Freeze{
		From:   r.parseDateTime(at+".from", f.From, zone, 0),
		To:     r.parseDateTime(at+".to", f.To, zone, 1),
		Reason: f.Reason,
	}
	if !out.From.IsZero() && !out.To.IsZero() && !out.From.Before(out.To) {
		r.Errorf(at+".to", "it ends before it begins")
	}
	return out
}

// parseDateTime parses "2006-01-02 15:04" or "2006-01-02". A date without a time yields midnight, addDays days later.
func (r *reader) parseDateTime(at, value string, zone *time.Location, addDays int) time.Time {
	if t, err := time.ParseInLocation("2006-01-02", value, zone); err == nil {
		return t.AddDate(0, 0, addDays)
	}
	t, err := time.ParseInLocation("2006-01-02 15:04", value, zone)
	if err != nil {
		r.Errorf(at, "%q is not a valid time; write a day such as 2026-12-20, or a day with its time such as \"2026-12-20 18:00\"", value)
	}
	return t
}

func (r *reader) parseApproval(at string, doc approvalDocument) Approval {
	approval := Approval{Count: doc.Count}
	for i, name := range doc.From {
		approval.From = append(approval.From, r.parseReviewer(fmt.Sprintf("%s.from[%d]", at, i), name))
	}

	if doc.Count < 1 {
		r.Errorf(at+".count", "%d approvals are no rule; write 1 or more", doc.Count)
	}
	if len(doc.Risks) == 0 {
		r.Errorf(at+".risks", "it applies to nothing; write risks such as [quorum-affecting, destructive]")
	}
	for i, name := range doc.Risks {
		risk, err := diff.ParseRisk(name)
		if err != nil {
			r.Errorf(fmt.Sprintf("%s.risks[%d]", at, i), "%v", err)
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
		r.Errorf(at, "Quorate does not read CODEOWNERS; name users or teams (@org/team) here, and have your Git host require the code owners")
	case !reviewerPattern.MatchString(name):
		r.Errorf(at, "%q is not a user or a team; write a login such as ann, or a team such as @acme/sre", value)
	}
	return name
}
