package statustext

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
)

const (
	// maxWidth is the length of the longest line of quorate status, in characters.
	maxWidth = 120
	// indent begins each line that continues an earlier one.
	indent = "  "
	gap    = "  "
)

// A Painter returns a health or a sync state, such as Degraded or Synced, in its color.
type Painter func(state string) string

// NoColor is a [Painter] that adds no color.
func NoColor(state string) string { return state }

// A column has a header, followed by one cell for each cluster.
type column []string

func (c column) width() (width int) {
	for _, cell := range c {
		width = max(width, utf8.RuneCountInString(cell))
	}
	return width + len(gap)
}

// WriteTable writes a header and one row for each cluster. The reasons that do not fit in a row follow on lines of their own.
func WriteTable(w io.Writer, all []status.Status, now time.Time, paint Painter) error {
	columns := listColumns(all, now)

	var b strings.Builder
	fmt.Fprintln(&b, formatRow(columns, 0, paint)+"WHY")
	for i, s := range all {
		row := formatRow(columns, i+1, paint)
		reasons := listReasons(s)

		switch {
		case len(reasons) == 0:
			row += "-"
		case measure(columns)+utf8.RuneCountInString(reasons[0]) <= maxWidth:
			row += reasons[0]
			reasons = reasons[1:]
		}

		fmt.Fprintln(&b, strings.TrimRight(row, " "))
		for _, reason := range reasons {
			b.WriteString(wrap(indent, reason))
		}
	}

	_, err := io.WriteString(w, b.String())
	return err
}

// listColumns returns the columns before WHY. Long names displace those that say nothing about a problem.
func listColumns(all []status.Status, now time.Time) []column {
	columns := []column{{"CLUSTER"}, {"REGION"}, {"KUBERNETES"}, {"COMMIT"}, {"ETCD"}, {"HEALTH"}, {"SYNC"}, {"OBSERVED"}, {"WHO"}}
	for _, s := range all {
		cells := []string{
			s.Name,
			s.Region,
			s.Kubernetes,
			fmt.Sprintf("%.7s", s.Commit),
			describeQuorum(s.Health),
			string(s.Health.State),
			string(s.Sync),
			describeAge(s.Health, now),
			string(findActor(s)),
		}
		for i, cell := range cells {
			columns[i] = append(columns[i], cmp.Or(printable.Line(cell), "-"))
		}
	}

	for _, header := range []string{"REGION", "KUBERNETES", "COMMIT", "ETCD", "OBSERVED"} {
		if measure(columns)+len("WHY") > maxWidth {
			columns = slices.DeleteFunc(columns, func(c column) bool { return c[0] == header })
		}
	}
	return columns
}

func measure(columns []column) (width int) {
	for _, c := range columns {
		width += c.width()
	}
	return width
}

// formatRow aligns the cells itself, because a tabwriter would count color codes as text.
func formatRow(columns []column, row int, paint Painter) (text string) {
	for _, c := range columns {
		cell := c[row]
		padding := strings.Repeat(" ", c.width()-utf8.RuneCountInString(cell))

		isState := c[0] == "HEALTH" || c[0] == "SYNC"
		if isState && row > 0 {
			cell = paint(cell)
		}
		text += cell + padding
	}
	return text
}

// findActor returns the first person who must act, or else what the cluster waits for.
func findActor(s status.Status) condition.Actor {
	for _, c := range s.Headlines() {
		if c.Who.IsPerson() {
			return c.Who
		}
	}
	return s.MainCondition().Who
}

// listReasons returns the reasons of a cluster's headlines, or of its notices if there is none, and the progress of its rollout.
func listReasons(s status.Status) (reasons []string) {
	shown := s.Headlines()
	if len(shown) == 0 {
		shown = condition.Fold(s.Notices)
	}

	for _, c := range shown {
		explained := s.Explain(c)
		reason := explained.Brief()
		if explained.Commit != "" {
			reason += fmt.Sprintf(" (commit %.7s)", explained.Commit)
		}
		if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}

	if progress := describeProgress(s); progress != "" {
		reasons = append(reasons, progress)
	}
	return reasons
}

// describeProgress returns a text such as "up to date: nodes 1/3, large 0/2" during a rollout, and otherwise "".
func describeProgress(s status.Status) string {
	const maxNamedGroups = 3

	var groups []string
	for _, group := range s.Groups {
		if group.IsBehind() {
			groups = append(groups, fmt.Sprintf("%s %d/%d", group.Name, *group.UpToDate, group.Wanted))
		}
	}

	if s.Operation.Kind != status.Rollout || len(groups) == 0 {
		return ""
	}
	return printable.Line("up to date: " + printable.JoinFirst(groups, maxNamedGroups, ", "))
}

// describeQuorum returns "HEALTHY/VOTERS" for the etcd cluster that can tolerate the fewest member failures, or "" if that is
// unknown.
func describeQuorum(report health.Report) string {
	if len(report.Etcd) == 0 {
		return ""
	}

	worst := slices.MinFunc(report.Etcd, func(a, b health.Quorum) int { return cmp.Compare(a.Margin(), b.Margin()) })
	if worst.Healthy == 0 && report.State == health.Unknown {
		return ""
	}
	return fmt.Sprintf("%d/%d", worst.Healthy, worst.Voters)
}
