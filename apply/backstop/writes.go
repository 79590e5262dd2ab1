package backstop

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// maxWrites is how often the same value is written without reading back. The second write is for a value that a user has
	// changed again before Quorate could read it.
	maxWrites = 2
	// wholeResource stands for a field in a creation or a deletion.
	wholeResource = "*"
	// maxValueLength limits a value in a message, in characters. The plan has all of it.
	maxValueLength = 120
	// maxDifferences limits the fields that a message lists.
	maxDifferences = 3
)

// A Write records what AWS has accepted for one resource, and has not shown yet.
type Write struct {
	// Want is a hash of the desired resource. Another desired state is another write.
	Want string `json:"want"`
	// Counts has how often each field was written.
	Counts map[string]int `json:"counts"`
	// Since is the time of the latest write.
	Since time.Time `json:"since"`
	// Version is the number of the launch template version that was written. It is zero for other kinds.
	Version int `json:"version,omitempty"`
}

// AdmitWrite returns a wait if the action would only repeat a write that has not shown yet. It returns zero for any other action.
func (r Record) AdmitWrite(in input.Cluster, act action.Action) condition.Condition {
	change, fields := describeWrite(in, act)
	if len(fields) == 0 {
		return condition.Condition{}
	}

	write := r.findPendingWrite(change)
	hasWritesLeft := slices.ContainsFunc(fields, func(field string) bool { return write.Counts[field] < maxWrites })
	isReadStale := latestVersion(in.Bindings, change.Ref) < write.Version && !write.mustBeVisible(in.At)
	if hasWritesLeft && !isReadStale {
		return condition.Condition{}
	}
	return condition.Of(condition.NotShownYet, "what", "the change").WithPeriod(write.Since, write.Since.Add(creation.MaxLag))
}

// CountWrite records that AWS has accepted an action. ids are the bindings after it.
func (r *Record) CountWrite(in input.Cluster, act action.Action, ids topology.Bindings, now time.Time) {
	change, fields := describeWrite(in, act)

	// A replacement is counted once, when a later reconcile creates the resource again.
	if len(fields) == 0 || change.Effect == diff.Replace {
		return
	}

	write := r.findPendingWrite(change)
	write.Want = hashResource(change.Want)
	write.Since = now
	write.Version = latestVersion(ids, change.Ref)
	for _, field := range fields {
		setEntry(&write.Counts, field, write.Counts[field]+1)
	}
	setEntry(&r.Writes, change.Ref, write)
}

// describeWrite returns the planned change that an action works on, and the fields that it gives their desired value.
func describeWrite(in input.Cluster, act action.Action) (change diff.Change, fields []string) {
	switch act := act.(type) {
	case action.Create:
		change = in.Plan.Change(act.Resource.Ref())
		fields = []string{wholeResource}
	case action.Delete:
		change = in.Plan.Change(act.Resource.Ref())
		fields = []string{wholeResource}
	case action.WriteTemplate:
		change = act.Template
		fields = listUpdatedFields(change, change)
	case action.FollowLatest:
		change = in.Plan.Change(act.Group.Ref())
		fields = []string{"template", "launchTemplate"}
	case action.Update:
		change = in.Proposed.Plan.Change(act.Change.Ref) // a group grows even while its plan waits
		fields = listUpdatedFields(change, act.Change)
	}
	return change, slices.DeleteFunc(fields, func(field string) bool { return !hasDifference(change, field) })
}

// listUpdatedFields returns the fields of a planned change that an update completes. An update may be only a part of that change.
func listUpdatedFields(planned, update diff.Change) (fields []string) {
	for _, field := range update.Fields {
		awaitsTemplate := planned.ChangesTemplateVersion() && planned.PartOf(field) == diff.TemplatePart
		hasFinalValue := field.Want == findField(planned, field.Path).Want
		if field.IsUpdatable() && hasFinalValue && !awaitsTemplate {
			fields = append(fields, field.Path)
		}
	}

	slices.Sort(fields)
	return slices.Compact(fields)
}

// findPendingWrite returns what was written for the change's desired state, and still differs.
func (r Record) findPendingWrite(change diff.Change) Write {
	write, found := r.Writes[change.Ref]
	if !found || write.Want != hashResource(change.Want) {
		return Write{}
	}

	write.Counts = maps.Clone(write.Counts)
	maps.DeleteFunc(write.Counts, func(field string, _ int) bool { return !hasDifference(change, field) })
	return write
}

// forgetEffectiveWrites drops the fields that have read back as written, and the resources that have no others.
func (r *Record) forgetEffectiveWrites(in input.Cluster) {
	for ref := range r.Writes {
		r.Writes[ref] = r.findPendingWrite(in.Proposed.Plan.Change(ref))
		if len(r.Writes[ref].Counts) == 0 {
			delete(r.Writes, ref)
		}
	}
}

// findIneffectiveWrite returns a stop if a field still differs after it was written, and the read cannot be stale.
func (r Record) findIneffectiveWrite(in input.Cluster, change diff.Change) (Stop, bool) {
	write := r.findPendingWrite(change)

	// A launch template version never changes, so reading it once is proof. Only the template's own tags can lag.
	readsOwnVersion := write.Version > 0 && write.Version == latestVersion(in.Bindings, change.Ref)

	var differences []string
	for _, field := range slices.Sorted(maps.Keys(write.Counts)) {
		isProven := readsOwnVersion && field != wholeResource && !strings.HasPrefix(field, "tags")
		isUsedUp := write.Counts[field] >= maxWrites && write.mustBeVisible(in.At)
		if isProven || isUsedUp {
			differences = append(differences, describeDifference(change, field))
		}
	}
	if len(differences) == 0 {
		return Stop{}, false
	}

	retry := in.Confirmations.Request(
		confirm.Retry,
		"write "+change.Ref.String()+" again",
		change.Ref.String(),
		confirm.TimeFact(write.Since),
	)
	reason := condition.Of(condition.WriteNotEffective,
		"resource", change.Ref,
		"difference", printable.JoinFirst(differences, maxDifferences, "; "),
		"confirm", retry.ID,
	)
	reason = reason.WithSubject(change.Ref).WithSince(write.Since)
	return Stop{Ref: change.Ref, Reason: reason, Retry: retry}, true
}

// mustBeVisible reports whether AWS's reads must have caught up with the write.
func (w Write) mustBeVisible(now time.Time) bool { return now.Sub(w.Since) >= creation.MaxLag }

// describeDifference says how a field, or the whole resource, differs from what was written.
func describeDifference(change diff.Change, path string) string {
	switch {
	case path != wholeResource:
		return describeField(findField(change, path))
	case change.Effect == diff.Delete:
		return "it was deleted, but AWS still lists it"
	case len(change.Fields) == 0:
		return "it was created, but AWS does not list it"
	}
	return describeField(change.Fields[0])
}

// describeField uses the values that the plan prints, which have no secrets.
func describeField(field diff.FieldChange) string {
	want, have := skipCommonStart(field.Want, field.Have)
	return fmt.Sprintf("%s was written as %s, but reads back as %s", field.Path, formatValue(want), formatValue(have))
}

// skipCommonStart returns two values from shortly before their first difference. Two IAM policies that differ in their last
// statement would otherwise be cut to the same text.
func skipCommonStart(a, b string) (string, string) {
	const context = 20

	first, second := []rune(a), []rune(b)
	common := 0
	for common < min(len(first), len(second)) && first[common] == second[common] {
		common++
	}

	if common <= 2*context {
		return a, b
	}
	return "…" + string(first[common-context:]), "…" + string(second[common-context:])
}

func formatValue(value string) string {
	return cmp.Or(printable.Shorten(printable.Line(value), maxValueLength), "empty")
}

// hasDifference reports whether the plan still changes a field, or the whole resource.
func hasDifference(change diff.Change, field string) bool {
	if field == wholeResource {
		return change.Effect == diff.Create || change.Effect == diff.Replace || change.Effect == diff.Delete
	}
	return change.Has(field)
}

// findField returns the change of the field with that path, or zero.
func findField(change diff.Change, path string) diff.FieldChange {
	for _, field := range change.Fields {
		if field.Path == path {
			return field
		}
	}
	return diff.FieldChange{}
}

// latestVersion returns the newest version of a launch template. It is zero if that is unknown, or ref is of another kind.
func latestVersion(ids topology.Bindings, ref topology.Ref) int {
	if ref.Kind != topology.KindLaunchTemplate {
		return 0
	}

	version, err := strconv.Atoi(ids.VersionNumber(ref, topology.LatestVersion))
	if err != nil {
		return 0
	}
	return version
}

// The delay after a refusal doubles from firstRefusalDelay up to maxRefusalDelay. IAM needs about a minute to apply a new policy.
const (
	firstRefusalDelay = time.Minute
	maxRefusalDelay   = time.Hour
)

// A Refusal records that AWS has refused a call for a node that was out of service.
//
// Auto Scaling has no dry run, so only another drain can show whether the cause is gone. Without a delay, a role that may not terminate
// instances would drain a node, return it, and drain it again at once, until an operator repairs the policy.
type Refusal struct {
	Reason condition.Condition `json:"reason"`
	// Manifests is the digest of the manifests at the time. A commit is tried at once, because it may be a revert.
	Manifests string        `json:"manifests"`
	At        time.Time     `json:"at"`
	Delay     time.Duration `json:"delay"`
}

// withAnother returns the record after another refusal.
func (r Refusal) withAnother(in input.Cluster, reason condition.Condition) Refusal {
	delay := min(max(2*r.Delay, firstRefusalDelay), maxRefusalDelay)
	return Refusal{Reason: reason, Manifests: in.Digest, At: in.At, Delay: delay}
}

// checkRetryDelay returns why no node may be taken out of service now, or zero.
func (r Refusal) checkRetryDelay(in input.Cluster) condition.Condition {
	retryAt := r.At.Add(r.Delay)
	if r.Manifests != in.Digest || !in.At.Before(retryAt) {
		return condition.Condition{}
	}
	return r.Reason.Suffix("; the node serves again, and Quorate retries at " + retryAt.UTC().Format("15:04 MST") + " or after a commit")
}
