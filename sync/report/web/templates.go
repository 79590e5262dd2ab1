package web

import (
	"embed"
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/historytext"
	"github.com/quorate/quorate/sync/status"
)

//go:embed pages
var embeddedFiles embed.FS

var templates = template.Must(template.New("").Funcs(templateFuncs).ParseFS(embeddedFiles, "pages/*.html"))

var templateFuncs = template.FuncMap{
	"stamp":           func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
	"moment":          func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") },
	"about":           render.FormatEstimate,
	"took":            func(s audit.Step) string { return formatStepDuration(time.Duration(s.Milliseconds) * time.Millisecond) },
	"outcome":         formatStepOutcome,
	"summarize":       historytext.Summarize,
	"details":         historytext.ListDetails,
	"margins":         formatMargins,
	"missingVolumes":  describeMissingVolumes,
	"upToDate":        describeUpToDate,
	"count":           status.FormatCount,
	"short":           printable.ShortHash,
	"zoneLossColumns": zoneloss.Columns,
	"splitAtGuide":    splitAtGuide,
	"join":            strings.Join,
	"trim":            func(name, cluster string) string { return strings.TrimSuffix(name, "."+cluster) },
	"class":           func(state any) string { return strings.ToLower(fmt.Sprint(state)) },
}

// guidePath matches a reference such as docs/how-to/on-call.md#quorum-is-lost.
var guidePath = regexp.MustCompile(`docs/[a-z-]+/[a-z-]+\.md(#[a-z-]+)?`)

// splitAtGuide finds the page of the documentation that a remedy names, so that it can be linked.
func splitAtGuide(remedy string) (parts struct{ Before, Guide, After string }) {
	remedy = printable.ShortenPageURLs(remedy)
	parts.Guide = guidePath.FindString(remedy)
	parts.Before, parts.After, _ = strings.Cut(remedy, parts.Guide)
	return parts
}

func formatStepDuration(d time.Duration) string {
	switch {
	case d == 0:
		return "–"
	case d < time.Second:
		return "under 1 s"
	}
	return printable.Duration(d)
}

// formatStepOutcome returns the state of a step. In a running reconcile, "unknown" means that the step has not finished yet.
func formatStepOutcome(s audit.Step, running bool) string {
	if running && s.State == "unknown" {
		return "not finished"
	}
	return s.State
}

// formatMargins describes the etcd members before, during and after the rolling update of one control-plane group. It merges
// the etcd clusters into one text if they all have the same numbers.
func formatMargins(margins []render.Margin) string {
	var perEtcd, unnamed []string
	for _, margin := range margins {
		perEtcd = append(perEtcd, "etcd "+margin.String())
		margin.Etcd = "etcd"
		unnamed = append(unnamed, margin.String())
	}

	if distinct := slices.Compact(unnamed); len(distinct) == 1 {
		return distinct[0]
	}
	return strings.Join(perEtcd, " · ")
}

// describeUpToDate says whether a worker matches the manifests.
func describeUpToDate(worker status.Worker) string {
	switch {
	case worker.Held:
		return "no, held"
	case worker.Outdated:
		return "to be replaced"
	case worker.UpToDate == nil:
		return "unknown"
	case !*worker.UpToDate:
		return "no"
	case worker.Node == health.NodeMissing:
		return "not joined"
	}
	return "yes"
}

// describeMissingVolumes says which etcd volumes a control-plane node lacks, as in "events and main are not attached". It returns ""
// if all are attached.
func describeMissingVolumes(members []status.Member) string {
	if len(members) == 0 {
		return "none"
	}

	var detached, deleted []string
	for _, member := range members {
		if member.Attached {
			continue
		}
		if member.Deleted {
			deleted = append(deleted, member.Etcd)
		} else {
			detached = append(detached, member.Etcd)
		}
	}

	var parts []string
	if len(deleted) > 0 {
		parts = append(parts, withVerb(deleted)+" deleted")
	}
	if len(detached) > 0 {
		parts = append(parts, withVerb(detached)+" not attached")
	}
	return strings.Join(parts, "; ")
}

// withVerb returns the beginning of a sentence about one or more names, such as "main is" or "events and main are".
func withVerb(names []string) string {
	if len(names) == 1 {
		return names[0] + " is"
	}
	return printable.JoinWithAnd(names) + " are"
}
