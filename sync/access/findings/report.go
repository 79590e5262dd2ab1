package findings

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/sync/status"
)

// Severity is how bad a finding is.
type Severity string

const (
	// OK means that the check found no problem.
	OK Severity = "ok"
	// Warning means that the subject works now, but needs attention.
	Warning Severity = "warning"
	// Failure means that the subject does not work.
	Failure Severity = "failure"
	// Unknown means that the subject could not be checked.
	Unknown Severity = "unknown"
)

// A Finding is one result of a check.
type Finding struct {
	Severity Severity `json:"severity"`
	// Check is the name of the check that found it; see [Checks].
	Check string `json:"check"`
	// Subject is the group, instance or etcd cluster that the finding is about. It is empty for the whole cluster.
	Subject string `json:"subject,omitempty"`
	Message string `json:"message"`
	// Code is the code of the underlying condition, if there is one.
	Code condition.Code `json:"code,omitempty"`
	// Action says what to do. It is empty if no action is needed.
	Action string `json:"action,omitempty"`
}

// A Report has all findings about a cluster, in the order of the checks.
type Report struct {
	Cluster string    `json:"cluster"`
	Region  string    `json:"region"`
	At      time.Time `json:"at"`
	// Status is the cluster's health and whether it matches its manifests. It is nil in a report of quorate doctor.
	Status *status.Status `json:"status,omitempty"`
	// Healthy is true if the exit code is 0. For quorate check, that takes a good verdict of Status, and no failure.
	Healthy bool `json:"healthy"`
	// Stopped is true if the cluster is scaled to zero, as its manifests ask. That is a healthy state.
	Stopped  bool      `json:"stopped,omitempty"`
	Findings []Finding `json:"findings"`
	// ZoneLoss is what the loss of each zone would cost. It has no effect on Healthy.
	ZoneLoss []zoneloss.Impact `json:"zoneLoss,omitempty"`
	// SkippedChecks are the checks that were left out on request.
	SkippedChecks []string `json:"without,omitempty"`
}

// NewReport returns the report of quorate check for a status, without findings. That is all that --server shows.
func NewReport(s status.Status, at time.Time) Report {
	return Report{Cluster: s.Name, Region: s.Region, At: at, Findings: []Finding{}}.AddStatus(s)
}

// AddStatus returns the report with the cluster's status, and the verdict of its health.
func (r Report) AddStatus(s status.Status) Report {
	s.Layout = s.OnlyCounts()
	r.Status = &s

	verdict := s.Health.Verdict()
	r.Healthy = verdict.IsGood() && r.Count(Failure) == 0
	r.Stopped = verdict == health.VerdictStopped

	// The table assumes that nothing has failed yet.
	if !s.Health.IsSteady() {
		r.ZoneLoss = nil
	}
	return r
}

// ExitCode returns the exit code of the command that prints the report.
func (r Report) ExitCode() int {
	if r.Healthy {
		return 0
	}
	return 1
}

// Count returns the number of findings with the severity.
func (r Report) Count(s Severity) int {
	n := 0
	for _, f := range r.Findings {
		if f.Severity == s {
			n++
		}
	}
	return n
}

// A check is a named function from facts to findings. The caller sets [Finding.Check] to the name.
type check struct {
	name string
	run  func(Facts) []Finding
}

var checks = []check{
	{"manifest", checkManifest},
	{"lease", checkLease},
	{"instances", checkInstances},
	{"control-plane", checkControlPlane},
	{"etcd", checkEtcd},
	{"repairs", checkRepairs},
	{"templates", checkTemplates},
	{"launches", checkLaunches},
	{"dns", checkDNS},
	{"kubernetes", checkKubernetes},
	{"drains", checkDrains},
	{"backups", checkBackups},
	{"certificates", checkCertificates},
}

func appliesWhenStopped(check string) bool { return check == "manifest" || check == "lease" }

// Checks returns the names of all checks, in the order of a report.
func Checks() []string {
	names := make([]string, len(checks))
	for i, c := range checks {
		names[i] = c.name
	}
	return names
}

// RunChecks runs all checks on the facts, except those named in without. Every check that runs has at least one finding. The
// report has no verdict until [Report.AddStatus] is called.
func RunChecks(f Facts, without ...string) Report {
	report := Report{
		Cluster:       f.Cluster.Name,
		Region:        f.Cluster.Region,
		At:            f.At,
		SkippedChecks: without,
		ZoneLoss:      f.ZoneLoss,
	}

	for _, c := range checks {
		if slices.Contains(without, c.name) {
			continue
		}

		found := okFindings("not checked: the cluster is stopped")
		if !f.Stopped || appliesWhenStopped(c.name) {
			found = c.run(f)
		}
		if len(found) == 0 { // a check without findings has verified nothing
			found = []Finding{{Severity: Unknown, Message: "nothing was found to check"}}
		}

		for _, finding := range found {
			finding.Check = c.name
			report.Findings = append(report.Findings, finding)
		}
	}
	return report
}

// okFindings returns the result of a check that found no problem.
func okFindings(message string) []Finding { return []Finding{{Severity: OK, Message: message}} }

func unknownFinding(subject, reason, action string) Finding {
	return Finding{Severity: Unknown, Subject: subject, Message: reason, Action: action}
}

func failureFinding(subject, message, action string) Finding {
	return Finding{Severity: Failure, Subject: subject, Message: message, Action: action}
}

func warningFinding(subject, message, action string) Finding {
	return Finding{Severity: Warning, Subject: subject, Message: message, Action: action}
}

// conditionFinding returns a finding with the condition's cause, code and remedy.
func conditionFinding(severity Severity, subject string, c condition.Condition) Finding {
	return Finding{Severity: severity, Subject: subject, Message: c.Cause()}.withCondition(c)
}

// withCondition returns the finding with the condition's code. The condition's remedy, if it has one, replaces the action.
func (f Finding) withCondition(c condition.Condition) Finding {
	f.Code = c.Code
	f.Action = cmp.Or(c.Remedy(), f.Action)
	return f
}
