package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

// listDetails returns the indented lines below an entry: its commits with their fields, what they do not explain, and its drift.
func listDetails(entry audit.Entry) (lines []string) {
	for _, commit := range entry.Commits {
		lines = append(lines,
			fmt.Sprintf("    commit %.10s by %s%s: %s", commit.Hash, changelog.JoinAuthors(commit), describeFate(entry, commit), commit.Subject),
			"      "+describeMerge(commit),
		)
		for _, field := range listFields(commit) {
			lines = append(lines, "      "+field)
		}
	}

	if !entry.Gap.IsZero() {
		lines = append(lines, "    incomplete: "+entry.Gap.Reason)
	}
	for _, edit := range entry.Gap.Fields {
		lines = append(lines, "      "+edit.String())
	}

	for _, edit := range entry.Fields {
		lines = append(lines, "    "+edit.String())
	}

	// A correction that replaces nodes is in each of its reconciles.
	for _, record := range slices.Concat(entry.Reconciles, []audit.Record{entry.Record}) {
		for _, drift := range record.Drift {
			if line := "    " + describeDrift(record, drift); !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	return lines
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
		if !slices.Equal(field.Authors, commit.Authors) {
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

// describeDriftValues says how a field or a whole resource differs from the manifests, and what has become of that.
func describeDriftValues(change audit.Drift, isCorrected bool) string {
	found := cmp.Or(change.Found, "unset")
	wanted := cmp.Or(change.Wanted, "unset")
	wasDeleted := change.Field == "" && change.Found == drift.Missing
	wasAdded := change.Field == "" && change.Wanted == drift.Missing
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
