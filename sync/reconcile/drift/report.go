package drift

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// A Finding is one field that is not as it was applied, or a resource that is missing or too many.
type Finding struct {
	Ref topology.Ref
	// Path is the field; empty for the whole resource.
	Path       string
	Have, Want string
	// Risk is the class of its correction.
	Risk diff.Risk
	// Mode is that of its class, or to report because correcting it does not last.
	Mode desired.DriftMode
	Occurrence
	// Conflicts is set if the manifests cannot be applied without overwriting it.
	Conflicts bool
	// Unmanaged is set for what is reported and never corrected, and Exposes for a rule among that: see [diff.Unmanaged].
	Unmanaged bool
	Exposes   string
	// Event is what made it; nil as long as that is not known.
	Event *Event

	part string
}

// key is what a finding is remembered by.
func (f Finding) key() string { return f.Ref.String() + " " + f.Path }

// hashValue is the same for any instances of a group: an autoscaler changes those faster than a pull request is merged.
func (f Finding) hashValue() string {
	if f.Path == diff.InstancesField || f.Path == diff.SurplusField {
		f.Have = ""
	}
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(f.Have)))
}

// Blocked reports that the finding is not corrected.
func (f Finding) Blocked() bool { return f.Mode != desired.FixDrift }

// AwaitsConfirmation reports that a confirmation would have the finding corrected.
func (f Finding) AwaitsConfirmation() bool { return f.Blocked() && !f.Unmanaged }

// missing is what a finding has that is a whole resource which is not there.
const missing = "missing"

// A Report is the drift in a plan.
type Report struct {
	// Known is set if the manifests had been fully applied before, and no correction is confirmed. The plan then has only
	// corrections and routine replacements.
	Known    bool
	Findings []Finding
	// Blocked are the corrections that are not made.
	Blocked []diff.Change
	// Correct confirms all of them, and Overwrite those that conflict with the manifests. Each is zero if there is nothing to confirm,
	// or if there is no record to tie an ID to.
	Correct, Overwrite confirm.Request
	// Refused reports that drift stands in the way of everything, because it must not be corrected.
	Refused bool
	// Paused reports that nothing is corrected until the cluster is resumed.
	Paused bool
	// SaveError is why the record could not be written; empty if it was.
	SaveError string

	// pending is [Applied.Pending] once the plan proceeds.
	pending Parts
}

// Fixing counts the findings that are corrected.
func (r Report) Fixing() int {
	n := 0
	for _, f := range r.Findings {
		if !f.Blocked() && !r.Refused {
			n++
		}
	}
	return n
}

// HasConflicts reports that the plan must not be carried out before [Report.Overwrite] is confirmed.
func (r Report) HasConflicts() bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Conflicts })
}

// ReportUnmanaged is a report with only the unmanaged items of a plan.
func ReportUnmanaged(plan diff.Plan, now time.Time) Report {
	var report Report
	report.addUnmanaged(plan.Unmanaged, History{}, now)
	return report
}

func (r *Report) addUnmanaged(unmanaged []diff.Unmanaged, history History, now time.Time) {
	for _, u := range unmanaged {
		if u.IsDrift() {
			f := Finding{Ref: u.Ref, Have: "there", Want: "gone", Risk: diff.RiskInPlace, Mode: desired.ReportDrift, Unmanaged: true, Exposes: u.Exposes}
			f.Occurrence = history.findOccurrence(f, now)
			r.Findings = append(r.Findings, f)
			r.Blocked = append(r.Blocked, diff.Change{Ref: u.Ref, Effect: diff.Delete})
		}
	}
}
