package statustext

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
)

// WriteTable writes a header and one line for each cluster. The last column is never truncated.
func WriteTable(w io.Writer, all []status.Status, now time.Time) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CLUSTER\tREGION\tKUBERNETES\tCOMMIT\tETCD\tHEALTH\tSYNC\tOBSERVED\tWHO\tWHY")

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
			string(s.MainCondition().Who),
			Reason(s),
		}
		for i := range cells {
			cells[i] = cmp.Or(printable.Line(cells[i]), "-")
		}
		fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
	return table.Flush()
}

// Line returns the status as one sentence.
func Line(s status.Status) string {
	line := fmt.Sprintf("%s is %s and %s", s.Name, s.Health.State, s.Sync)
	if reason := Reason(s); reason != "" {
		line += ": " + reason
	}
	return printable.Line(line)
}

// Reason returns the cause of the cluster's most important problem or wait, or its informational notices if there is none. An
// etcd restore that waits to begin is listed first.
func Reason(s status.Status) string {
	var parts []string
	if restore := s.Operation.Restore; restore.Is(condition.RestoreWaits) {
		parts = append(parts, restore.Cause())
	}
	switch why := s.MainCondition(); {
	case why.IsSet():
		parts = append(parts, why.Cause())
		parts = append(parts, describeHiddenDrift(s, why)...)
		parts = append(parts, describeMissingService(s, why)...)
	case len(s.Notices) > 0:
		parts = append(parts, condition.Join(condition.Fold(s.Notices)).String())
	}
	return strings.Join(parts, "; ")
}

// describeHiddenDrift returns the drift that needs a person, if why is about something else. Such drift delays no change, so every
// wait comes before it.
func describeHiddenDrift(s status.Status, why condition.Condition) []string {
	isDrift := func(c condition.Condition) bool { return c.Code == condition.CodeDriftBlocked }
	i := slices.IndexFunc(s.Conditions, isDrift)
	if i < 0 || isDrift(why) {
		return nil
	}
	return []string{"also " + s.Conditions[i].Cause()}
}

// describeMissingService returns an extra warning if no Quorate service runs for the cluster and why is about something else.
// Without a service, nothing repairs or reports that other problem.
func describeMissingService(s status.Status, why condition.Condition) []string {
	isAboutService := func(c condition.Condition) bool { return c.Is(condition.ServiceNotRunning) }
	if isAboutService(why) || !slices.ContainsFunc(slices.Concat(s.Conditions, s.Notices), isAboutService) {
		return nil
	}
	return []string{"no service is running for this cluster"}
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

func describeAge(report health.Report, now time.Time) string {
	if report.ObservedAt.IsZero() {
		return ""
	}
	return max(now.Sub(report.ObservedAt), 0).Truncate(time.Second).String()
}

// WriteDetails writes one cluster's full status: what is running or queued, what is wrong, and who must do what.
func WriteDetails(w io.Writer, s status.Status, now time.Time) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Cluster:    %s\n", printable.Line(s.Name))
	if operation := describeOperation(s); operation != "" {
		fmt.Fprintf(&b, "Operation:  %s\n", printable.Line(operation))
	}
	writeConditions(&b, now, s.Operation.Restore)

	fmt.Fprintf(&b, "Health:     %s\n", printable.Line(describeHealth(s.Health, now)))
	if s.Health.Expected {
		writeCauses(&b, "", s.Health.Findings)
	} else {
		writeConditions(&b, now, s.Health.Findings...)
	}
	writeCauses(&b, "starting or being replaced: ", s.Health.Pending)

	fmt.Fprintf(&b, "Sync:       %s\n", printable.Line(string(s.Sync)))
	writeConditions(&b, now, s.Conditions...)
	for _, notice := range s.Notices {
		fmt.Fprintf(&b, "  note: %s\n", printable.Line(notice.String()))
	}

	_, err := io.WriteString(w, b.String())
	return err
}

// describeOperation returns the kind and state of the cluster's current work, such as "rollout, running", or "" if there is
// none. During an upgrade over several Kubernetes minor versions, it adds which of them is being applied.
func describeOperation(s status.Status) string {
	operation := s.Operation
	var state string
	switch {
	case operation.Kind == "":
		return ""
	case operation.Halted && operation.HaltedBy != "":
		state = fmt.Sprintf("halted by the change of commit %.7s", operation.HaltedBy)
	case operation.Halted:
		state = "halted"
	case s.Sync == status.Paused:
		state = "paused"
	case operation.InFlight && s.Sync == status.Blocked:
		state = "blocked"
	case operation.InFlight:
		state = "running"
	default:
		state = "not running"
	}

	text := fmt.Sprintf("%s, %s", operation.Kind, state)
	if operation.UpgradeStep != "" {
		text += "; " + operation.UpgradeStep
	}
	return text
}

func describeHealth(report health.Report, now time.Time) string {
	text := string(report.State)
	if report.Expected {
		text += ", as expected"
	}
	if age := describeAge(report, now); age != "" {
		text += " (observed " + age + " ago)"
	}
	return text
}

func writeCauses(b *strings.Builder, prefix string, conditions []condition.Condition) {
	for _, c := range conditions {
		fmt.Fprintf(b, "  %s%s\n", prefix, printable.Line(c.Cause()))
	}
}

// writeConditions writes conditions (reasons why a cluster is unhealthy or waits), each with its details.
func writeConditions(b *strings.Builder, now time.Time, conditions ...condition.Condition) {
	for _, c := range conditions {
		if !c.IsSet() {
			continue
		}
		fmt.Fprintf(b, "  %s\n", printable.Line(c.Cause()))
		for _, line := range describeCondition(c, now) {
			fmt.Fprintf(b, "    %s\n", printable.Line(line))
		}
	}
}

// describeCondition returns the detail lines of a problem or wait: what to do next, and then who must act, since when, and its code.
func describeCondition(c condition.Condition, now time.Time) (lines []string) {
	if remedy := c.Remedy(); remedy != "" && !c.PointsToCheck() {
		lines = append(lines, "next: "+remedy)
	}

	facts := []string{"waits for: " + string(c.Who)}
	if c.Who.IsPerson() {
		facts = []string{"who must act: " + string(c.Who)}
	}
	if !c.Since.IsZero() {
		facts = append(facts, fmt.Sprintf("since %s (%s)", formatClock(c.Since, now), printable.Duration(now.Sub(c.Since))))
	}
	if c.Until.After(now) {
		facts = append(facts, "no action needed before "+formatClock(c.Until, now))
	}
	facts = append(facts, "code: "+string(c.Code))

	return append(lines, strings.Join(facts, "; "))
}

// formatClock formats t in local time, and includes the date unless it is today.
func formatClock(t, now time.Time) string {
	t = t.Local()
	now = now.Local()
	if t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04")
	}
	return t.Format("2006-01-02 15:04")
}
