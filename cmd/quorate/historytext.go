package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/rollouts"
)

// printEntry prints one line for the entry, and its commits and drift below that. It removes control characters, because any user
// who can push notes could have written the text.
func printEntry(w io.Writer, entry audit.Entry) {
	author := ""
	if entry.Author != "" {
		author = "  (" + entry.Author + ")"
	}

	line := fmt.Sprintf("%s  %s #%d  %.10s  %s%s: %s",
		entry.Ended.Format(time.RFC3339), entry.Cluster, entry.Sequence, entry.Commit, entry.Result, author, describeEntry(entry))
	fmt.Fprintln(w, printable.StripUnprintable(line))

	for _, detail := range listDetails(entry) {
		fmt.Fprintln(w, printable.StripUnprintable(detail))
	}
}

// printSteps prints one line for each step of the entry's reconciles, and for each write outside them.
func printSteps(w io.Writer, entry audit.Entry) {
	for _, record := range slices.Concat(entry.Reconciles, []audit.Record{entry.Record}) {
		for _, step := range record.Steps {
			fmt.Fprintln(w, printable.StripUnprintable(formatStep(step)))
		}
		for _, request := range record.Requests {
			line := fmt.Sprintf("    %s %s: request %s", request.Operation, request.Resource, request.ID)
			fmt.Fprintln(w, printable.StripUnprintable(line))
		}
	}
}

// describeEntry summarizes a rollout: its change, result, duration and approver. For other entries, and for a rollout that
// has no summary yet, it summarizes the steps of the latest reconcile.
func describeEntry(entry audit.Entry) string {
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

// formatStep returns one indented line with a step's result, its check of etcd quorum and its AWS request IDs.
func formatStep(step audit.Step) string {
	parts := []string{fmt.Sprintf("    %s %s: %s", step.Effect, step.Ref, step.State)}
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
