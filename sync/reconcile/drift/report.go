package drift

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// A Finding is a field that differs from what was applied, or a resource that is missing or unwanted.
type Finding struct {
	Ref topology.Ref
	// Path is the field. It is empty for the whole resource.
	Path       string
	Have, Want string
	// Risk is how disruptive the correction is, such as a tag change or a replacement of instances.
	Risk diff.Risk
	// Mode says whether the drift is corrected or only reported. The cluster's policy sets it for each risk, but some drift is
	// never corrected automatically.
	Mode desired.DriftMode
	Occurrence
	// Conflicts is set if the manifests cannot be applied without overwriting this drift.
	Conflicts bool
	// Unmanaged is set for a resource that was added outside Quorate, which reports it but never corrects it. If that is a
	// security group rule, Exposes lists the services that it opens.
	Unmanaged bool
	Exposes   string
	// removalEntry is [diff.Unmanaged.RemovalEntry].
	removalEntry string
	// Event is the call that caused the drift, or nil if that is not known.
	Event *Event

	// part is the element of [Parts] that the field belongs to, or wholeResource.
	part string
	// setting is [diff.FieldChange.Setting]. keepingEdit is the edit of the manifests that would keep the drift, if one is known.
	setting, keepingEdit string
	// sparesWorkers is set if the drift is only reported because correcting its resource would end workers. letsAWSTerminate
	// is set if Auto Scaling would do that, and not Quorate.
	sparesWorkers, letsAWSTerminate bool

	counting counting
	// isRepeat is set if a correction now would not count as a new one.
	isRepeat bool
}

// key identifies the finding in the [History]: its resource, a space, and its field, which may be empty.
func (f Finding) key() string { return f.Ref.String() + " " + f.Path }

// hashValue hashes the finding's value in AWS. It ignores which instances a group has, because an autoscaler changes those faster
// than a pull request is merged.
func (f Finding) hashValue() string {
	if f.isAboutInstances() {
		f.Have = ""
	}
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(f.Have))) // the first 6 bytes
}

// isAboutInstances reports whether the finding's value is a list of a group's instances.
func (f Finding) isAboutInstances() bool {
	return f.Path == diff.InstancesField || f.Path == diff.RelabelField || f.Path == diff.SurplusField
}

// Blocked reports whether the finding is left uncorrected.
func (f Finding) Blocked() bool { return f.Mode != desired.FixDrift }

// NeedsConfirmation reports whether the finding would be corrected once a user confirms that with quorate.dev/confirm.
func (f Finding) NeedsConfirmation() bool { return f.Blocked() && !f.Unmanaged }

// The Have and Want values of a finding about a whole resource.
const (
	Missing = "missing"
	present = "present"
)

// A Report is the drift in a plan: the differences between AWS and the manifests that no commit asked for.
type Report struct {
	// PreviouslyApplied is set if the manifests had been fully applied before, and no correction is confirmed. The plan then has only
	// corrections and routine replacements.
	PreviouslyApplied bool
	// DoneAt is [Applied.DoneAt] of such manifests.
	DoneAt time.Time
	// Unfinished is set if the manifests that were last allowed to proceed are not fully applied. Revert says what these undo of them.
	Unfinished bool
	Revert     Revert
	// Irreversible is [Applied.Irreversible].
	Irreversible bool
	// KeepsInputs is set if the keys and the followed images are known to be those that were last fully applied.
	KeepsInputs bool
	// Changed is what the manifests ask for beyond the last ones that were allowed to proceed. Earlier is what AWS still lacks of those.
	Changed, Earlier Parts

	Findings []Finding
	// Confirmed are the findings whose correction a user has confirmed. They count as requested, so they are not in Findings.
	Confirmed []Finding
	// KopsEdits are the causes of findings that someone has made with kops; see [Tracker.FindKopsEdits].
	KopsEdits KopsEdits
	// News is set only by the [Service] role, and only in the check that has saved it.
	News []News
	// Blocked are the corrections that are not made.
	Blocked []diff.Change
	// Recreations create the groups that were deleted outside Git as they were, and may go ahead of a plan that waits.
	Recreations []diff.Change
	// Correct is the request that a user confirms to have all blocked drift corrected. Overwrite is the request to correct only
	// the drift that conflicts with the manifests. Each is zero if there is nothing to confirm, or no stored record to derive an
	// ID from.
	Correct, Overwrite confirm.Request
	// Refused is set if correcting some drift is forbidden, which blocks the whole plan.
	Refused bool
	// Paused is set if nothing is corrected until the cluster is resumed.
	Paused   bool
	PausedBy condition.PauseSource
	// SaveError is why the history could not be saved, or "".
	SaveError string

	// pending are the fields that Quorate is about to change on purpose. They are stored before the plan is applied, so that
	// later reconciles do not take them for drift.
	pending Parts
	// isRolling is set during a rollout.
	isRolling bool
}

// CountCorrections returns the number of findings that the plan corrects.
func (r Report) CountCorrections() int {
	n := 0
	for _, f := range r.Findings {
		if !f.Blocked() && !r.Refused {
			n++
		}
	}
	return n
}

// CountConfirmable returns the number of findings that wait for a commit or a confirmation.
func (r Report) CountConfirmable() int {
	n := 0
	for _, f := range r.Findings {
		if f.NeedsConfirmation() {
			n++
		}
	}
	return n
}

// ReportUnmanaged returns a report with only the plan's unmanaged resources.
func ReportUnmanaged(plan diff.Plan, now time.Time) Report {
	var report Report
	report.addUnmanaged(plan.Unmanaged, History{}, now)
	return report
}

// addUnmanaged adds a finding for each resource that was added outside Quorate. Such drift is only reported.
func (r *Report) addUnmanaged(unmanaged []diff.Unmanaged, history History, now time.Time) {
	for _, resource := range unmanaged {
		if !resource.IsDrift() {
			continue
		}

		finding := Finding{
			Ref:       resource.Ref,
			Have:      present,
			Want:      Missing,
			Risk:      diff.RiskInPlace,
			Mode:      desired.ReportDrift,
			Unmanaged: true,
			Exposes:   resource.Exposes,

			removalEntry: resource.RemovalEntry(),
		}
		finding.Occurrence = history.findOccurrence(finding, now)

		r.Findings = append(r.Findings, finding)
		r.Blocked = append(r.Blocked, diff.Change{Ref: resource.Ref, Effect: diff.Delete})
	}
}
