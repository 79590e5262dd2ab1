package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/historytext"
)

// printEntry prints one line for the entry, and its commits and drift below that. It removes control characters, because any user
// who can push notes could have written the text.
func printEntry(w io.Writer, entry audit.Entry) {
	author := ""
	if entry.Author != "" {
		author = "  (" + entry.Author + ")"
	}

	line := fmt.Sprintf("%s  %s #%d  %.10s  %s%s: %s",
		entry.Ended.Format(time.RFC3339), entry.Cluster, entry.Sequence, entry.Commit, entry.Result, author, historytext.Summarize(entry))
	fmt.Fprintln(w, printable.StripUnprintable(line))

	for _, detail := range historytext.ListDetails(entry) {
		fmt.Fprintln(w, printable.StripUnprintable("    "+detail.Text))
		for _, line := range detail.Lines {
			fmt.Fprintln(w, printable.StripUnprintable("      "+line))
		}
	}
}

// printSteps prints one line for each step of the entry's reconciles, and for each write outside them.
func printSteps(w io.Writer, entry audit.Entry) {
	for _, record := range slices.Concat(entry.Reconciles, []audit.Record{entry.Record}) {
		for _, step := range record.Steps {
			fmt.Fprintln(w, printable.StripUnprintable("    "+historytext.DescribeStep(step)))
		}
		for _, request := range record.Requests {
			line := fmt.Sprintf("    %s %s: request %s", request.Operation, request.Resource, request.ID)
			fmt.Fprintln(w, printable.StripUnprintable(line))
		}
	}
}
