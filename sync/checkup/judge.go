package checkup

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/sync/status"
)

// Severity is how bad a finding is.
type Severity string

const (
	// OK was checked and is as it should be.
	OK Severity = "ok"
	// Warning works now and should not stay so.
	Warning Severity = "warning"
	// Failure does not work.
	Failure Severity = "failure"
	// Unknown could not be learned, which is never ok.
	Unknown Severity = "unknown"
)

// A Finding is one sentence of a [Report].
type Finding struct {
	Severity Severity `json:"severity"`
	// Check is the name of the check that found it; see [Checks].
	Check string `json:"check"`
	// Subject is what it is about: a group, an instance, an etcd cluster; empty for the whole cluster.
	Subject string `json:"subject,omitempty"`
	Message string `json:"message"`
	// Code is that of the condition behind it, if there is one.
	Code condition.Code `json:"code,omitempty"`
	// Action says what to do; empty where nothing is to be done.
	Action string `json:"action,omitempty"`
}

// A Report is all findings about a cluster, in the order of the checks.
type Report struct {
	Cluster string    `json:"cluster"`
	Region  string    `json:"region"`
	At      time.Time `json:"at"`
	// Status is nil in a report of quorate doctor.
	Status *status.Status `json:"status,omitempty"`
	// Healthy is true if nothing failed and nothing is unknown; warnings do not count.
	Healthy bool `json:"healthy"`
	// Stopped is true if the cluster is at zero, as its manifests ask. That is a healthy state.
	Stopped  bool      `json:"stopped,omitempty"`
	Findings []Finding `json:"findings"`
	// ZoneLoss is what the loss of each zone would cost. It has no effect on Healthy.
	ZoneLoss []zoneloss.Impact `json:"zoneLoss,omitempty"`
	// Without are the checks that were left out on request.
	Without []string `json:"without,omitempty"`
}

// withStatus adds the status. The zone table is about a cluster that has lost nothing yet.
func (r Report) withStatus(s status.Status) Report {
	s.Layout = status.Layout{}
	r.Status = &s
	if !s.Health.IsSteady() {
		r.ZoneLoss = nil
	}
	if s.Health.NeedsAttention() && len(r.Without) == 0 {
		r.Healthy = false
	}
	return r
}

// Count is how many findings have the severity.
func (r Report) Count(s Severity) int {
	n := 0
	for _, f := range r.Findings {
		if f.Severity == s {
			n++
		}
	}
	return n
}

// check is a function from facts to findings; it does not fill in its own name.
type check struct {
	name  string
	judge func(Facts) []Finding
}

var checks = []check{
	{"manifest", manifest},
	{"lease", leased},
	{"instances", instances},
	{"control-plane", controlPlane},
	{"etcd", etcd},
	{"repairs", repairs},
	{"templates", templates},
	{"launches", launches},
	{"dns", dns},
	{"kubernetes", kubernetes},
	{drainsCheck, checkDrains},
	{"backups", checkBackups},
	{"certificates", certificates},
}

func appliesWhenStopped(check string) bool { return check == "manifest" || check == "lease" }

// Checks are the names of all checks, in the order of a report.
func Checks() []string {
	names := make([]string, len(checks))
	for i, c := range checks {
		names[i] = c.name
	}
	return names
}

// Judge turns facts into a report, leaving out the checks named. Every check that is not left out has at least
// one finding.
func Judge(f Facts, without ...string) Report {
	r := Report{Cluster: f.Cluster.Name, Region: f.Cluster.Region, At: f.At, Stopped: f.Stopped, Without: without, ZoneLoss: f.ZoneLoss}
	for _, c := range checks {
		if slices.Contains(without, c.name) {
			continue
		}
		found := ok("not checked: the cluster is stopped")
		if !f.Stopped || appliesWhenStopped(c.name) {
			found = c.judge(f)
		}
		if len(found) == 0 { // a check that says nothing has not run
			found = []Finding{{Severity: Unknown, Message: "nothing was found to check"}}
		}
		for _, finding := range found {
			finding.Check = c.name
			r.Findings = append(r.Findings, finding)
		}
	}
	r.Healthy = r.Count(Failure)+r.Count(Unknown) == 0
	return r
}

// The findings that most checks make.

func ok(message string) []Finding { return []Finding{{Severity: OK, Message: message}} }

func unknown(subject, reason, action string) Finding {
	return Finding{Severity: Unknown, Subject: subject, Message: reason, Action: action}
}

func failure(subject, message, action string) Finding {
	return Finding{Severity: Failure, Subject: subject, Message: message, Action: action}
}

// of is a finding about a condition, which says what to do unless the action does.
func (f Finding) of(c condition.Condition) Finding {
	f.Code, f.Action = c.Code, cmp.Or(c.Remedy(), f.Action)
	return f
}

func warning(subject, message, action string) Finding {
	return Finding{Severity: Warning, Subject: subject, Message: message, Action: action}
}
