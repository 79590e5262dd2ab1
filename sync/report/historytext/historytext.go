// Package historytext words the entries of the audit log, for quorate history and for the UI.
package historytext

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/rollouts"
)

// Summarize summarizes a rollout: its change, result, duration and approver. For other entries, and for a rollout that
// has no summary yet, it summarizes the steps of the latest reconcile.
func Summarize(entry audit.Entry) string {
	summary := entry.Summary
	switch {
	case summary == nil && len(entry.Reconciles) > 0:
		return summarizeSteps(entry.Reconciles[len(entry.Reconciles)-1])
	case summary == nil:
		return summarizeSteps(entry.Record)
	}

	rollout := rollouts.Record{
		Started:      entry.Began,
		Ended:        entry.Ended,
		Instances:    summary.Instances,
		Replaced:     summary.Replaced,
		Removes:      summary.Removed,
		Rollbacks:    summary.Rollbacks,
		LowestQuorum: rollouts.Quorum{Healthy: summary.LowestHealthy, Members: summary.Members},
	}

	parts := []string{summary.Change, appendCode(entry.Reason, entry.Code), "took " + rollout.Duration(), rollout.Statistics()}
	if entry.Override != "" {
		parts = append(parts, "rules overridden with "+entry.Override)
	}
	if entry.Approver != "" {
		parts = append(parts, "approved by "+entry.Approver)
	}
	parts = append(parts, entry.PullRequest)

	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	return strings.Join(parts, "; ")
}

// DescribeStep returns one line with a step's result, its check of etcd quorum and its AWS request IDs.
func DescribeStep(step audit.Step) string {
	parts := []string{fmt.Sprintf("%s %s: %s", step.Effect, step.Ref, step.State)}
	if step.Reason != "" {
		parts[0] += ", " + appendCode(step.Reason, step.Code)
	}
	if step.Quorum != nil {
		parts = append(parts, step.Quorum.String())
	}
	for _, request := range step.Requests {
		parts = append(parts, request.Operation+" "+request.ID)
	}
	if !step.Began.IsZero() {
		parts = append(parts, "at "+step.Began.Format(time.RFC3339))
	}
	return strings.Join(parts, "; ")
}

// appendCode returns "reason [code]", as in a commit status, or only the reason if there is no code.
func appendCode(reason, code string) string {
	if code == "" {
		return reason
	}
	return reason + " [" + code + "]"
}

// summarizeSteps says what a reconcile has done and what is left, and adds its reason.
func summarizeSteps(record audit.Record) string {
	var parts []string
	byState := map[string][]string{}
	for _, step := range record.Steps {
		if step.Code == string(condition.CodeRollingBack) {
			return "rollback: " + appendCode(step.Reason, step.Code)
		}
		if step.Effect == "repair" {
			parts = append(parts, "repair: "+appendCode(step.Reason, step.Code))
			continue
		}
		byState[step.State] = append(byState[step.State], step.Ref)
	}

	if record.CorrectsDrift {
		parts = append(parts, "drift correction")
	}
	if record.Result == audit.Changed && record.Rollout == "" && len(record.Commits) > 0 {
		parts = append(parts, "more workers ahead of the rollout")
	}
	for _, phrase := range stepPhrases {
		if resources := byState[phrase.state]; len(resources) > 0 {
			parts = append(parts, phrase.verb+" "+nameResources(resources))
		}
	}
	if len(record.Steps) == 0 && len(record.Requests) > 0 {
		first := record.Requests[0]
		parts = append(parts, fmt.Sprintf("%s to AWS: %s %s", printable.Count(len(record.Requests), "write"), first.Operation, first.Resource))
	}
	if record.StepsBehind > 0 {
		parts = append(parts, printable.Count(record.StepsBehind, "later change has", "later changes have")+" not begun")
	}
	if record.Reason != "" {
		parts = append(parts, appendCode(record.Reason, record.Code))
	}
	return strings.Join(parts, "; ")
}

// maxNamedSteps is how many resources a summary names for each state. The flag --steps lists all.
const maxNamedSteps = 2

// nameResources names a few resources, and only counts more. Two of eleven names would say little, and fill the line.
func nameResources(refs []string) string {
	if len(refs) > maxNamedSteps {
		return printable.Count(len(refs), "resource")
	}
	return strings.Join(refs, ", ")
}

// stepPhrases has what a summary says of the resources whose steps have a state.
var stepPhrases = []struct{ state, verb string }{
	{state: "done", verb: "applied"},
	{state: "waiting", verb: "still working on"},
	{state: "failed", verb: "failed to change"},
	{state: "refused", verb: "refused to change"},
	{state: "unknown", verb: "may have changed"},
}

// A Detail is one statement below an entry, with the lines that belong to it.
type Detail struct {
	Text  string
	Lines []string
}

// ListDetails returns an entry's commits with their authors and fields, what they do not explain, and its drift.
func ListDetails(entry audit.Entry) (details []Detail) {
	for _, commit := range entry.Commits {
		details = append(details, Detail{
			Text:  fmt.Sprintf("commit %.10s by %s%s: %s", commit.Hash, changelog.JoinAuthors(commit), describeFate(entry, commit), commit.Subject),
			Lines: append([]string{describeMerge(commit)}, listFields(commit)...),
		})
	}

	if !entry.Gap.IsZero() {
		gap := Detail{Text: "incomplete: " + entry.Gap.Reason}
		for _, edit := range entry.Gap.Fields {
			gap.Lines = append(gap.Lines, edit.String())
		}
		details = append(details, gap)
	}

	for _, edit := range entry.Fields {
		details = append(details, Detail{Text: edit.String()})
	}

	// A correction that replaces nodes is in each of its reconciles.
	isListed := map[string]bool{}
	for _, record := range slices.Concat(entry.Reconciles, []audit.Record{entry.Record}) {
		for _, drift := range record.Drift {
			if text := describeDrift(record, drift); !isListed[text] {
				isListed[text] = true
				details = append(details, Detail{Text: text})
			}
		}
	}
	return details
}

// describeFate says what has become of a commit, as a clause. It is empty until the commit has a result.
func describeFate(entry audit.Entry, commit changelog.Commit) string {
	switch {
	case commit.SupersededBy != "":
		return fmt.Sprintf(", superseded by %.10s", commit.SupersededBy)
	case entry.Result == audit.Succeeded:
		return ", applied"
	}
	return ""
}

// describeMerge says when and how a commit has reached the branch.
func describeMerge(commit changelog.Commit) string {
	when := commit.Time.Format(time.RFC3339)
	parts := []string{"committed at " + when}
	if commit.MergedBy != "" {
		parts = []string{fmt.Sprintf("merged by %s at %s", commit.MergedBy, when)}
	}

	pr := commit.PullRequest
	if pr.Number > 0 {
		parts = append(parts, fmt.Sprintf("%s opened by %s", pr.URL, pr.OpenedBy))
	}

	switch {
	case commit.HostFailed:
		parts = append(parts, "the Git host did not say who approved it")
	case pr.Number == 0:
		parts = append(parts, "no pull request found")
	default:
		parts = append(parts, "approved by "+cmp.Or(strings.Join(pr.Approvers, ", "), "nobody"))
	}
	return strings.Join(parts, "; ")
}

func listFields(commit changelog.Commit) (lines []string) {
	switch {
	case commit.AddsCluster:
		return []string{"adds the cluster's manifests"}
	case commit.RemovesCluster:
		return []string{"removes the cluster's manifests, so the next commit is compared with those before it"}
	case commit.Unreadable:
		return []string{"its manifests cannot be parsed, so its fields are listed with those of the next commit"}
	}

	for _, field := range commit.Fields {
		line := field.String()
		if len(field.Authors) > 0 && !slices.Equal(field.Authors, commit.Authors) {
			line += " (by " + strings.Join(field.Authors, ", ") + ")"
		}
		lines = append(lines, line)
	}
	if commit.FieldsOmitted > 0 {
		lines = append(lines, printable.AndMore(commit.FieldsOmitted))
	}
	return lines
}

func describeDrift(record audit.Record, drift audit.Drift) string {
	text := strings.TrimSpace("drift in "+drift.Resource+" "+drift.Field) + ": " + describeDriftValues(drift, record.Result != audit.Noticed)
	if drift.By == "" {
		return text + "; CloudTrail has not said who made it"
	}
	return fmt.Sprintf("%s; made by %s with %s at %s", text, drift.By, drift.Call, drift.At.Format(time.RFC3339))
}

// missing is what a record has as the value of a resource that does not exist. Records are never migrated, so it cannot change.
const missing = "missing"

// describeDriftValues says how a field or a whole resource differs from the manifests, and what has become of that.
func describeDriftValues(change audit.Drift, isCorrected bool) string {
	found := cmp.Or(change.Found, "unset")
	wanted := cmp.Or(change.Wanted, "unset")
	wasDeleted := change.Field == "" && change.Found == missing
	wasAdded := change.Field == "" && change.Wanted == missing
	listsInstances := slices.Contains([]string{diff.InstancesField, diff.RelabelField, diff.SurplusField}, change.Field)

	switch {
	case listsInstances && change.Found != "" && isCorrected:
		return "instances did not match the manifests, and Quorate corrected that: " + found
	case listsInstances && change.Found != "":
		return "instances do not match the manifests, and stay: " + found
	case wasDeleted && isCorrected:
		return "was deleted, and Quorate created it again"
	case wasDeleted:
		return "was deleted, and Quorate does not create it again"
	case wasAdded && isCorrected:
		return "was added outside Git, and Quorate deleted it"
	case wasAdded:
		return "was added outside Git, and Quorate does not delete it"
	case isCorrected:
		return fmt.Sprintf("was %s, corrected to %s", found, wanted)
	case change.Found == "" && change.Wanted == "":
		return "no longer differs from the manifests"
	}
	return fmt.Sprintf("is %s instead of %s, and is not corrected", found, wanted)
}
