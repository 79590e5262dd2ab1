package statustext

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status"
)

// Line returns the status as one sentence.
func Line(s status.Status) string {
	line := fmt.Sprintf("%s is %s and %s", s.Name, s.Health.State, s.Sync)
	if reasons := listReasons(s); len(reasons) > 0 {
		line += ": " + strings.Join(reasons, "; ")
	}
	return printable.Line(line)
}

func describeAge(report health.Report, now time.Time) string {
	if report.ObservedAt.IsZero() {
		return ""
	}
	return max(now.Sub(report.ObservedAt), 0).Truncate(time.Second).String()
}

// WriteCluster writes the output of quorate status NAME: the root causes of [WriteDetails], and the cluster's groups.
func WriteCluster(w io.Writer, s status.Status, now time.Time, paint Painter) error {
	folded, omitted := s.Fold()
	d := newDetails(folded, now, paint)
	d.writeField("Region", s.Region)
	d.writeField("Kubernetes", s.Kubernetes)
	d.writeField("Commit", fmt.Sprintf("%.7s", s.Commit))
	d.writeCauses()
	d.writeField("Service", DescribeService(s.Service))
	if s.Service.HasOtherManifests {
		d.writeField("Warning", otherManifests)
	}
	d.writeField("etcd", describeQuorum(s.Health))
	d.writeStates()
	d.writeField("Outlook", s.Outlook.Describe(now))
	d.writeUpkeep()
	d.writeGroups()

	if omitted > 0 {
		fmt.Fprintf(d, "\nquorate check %s --output wide shows %s\n", printable.Line(s.Name), printable.Count(omitted, "more condition"))
	}

	_, err := io.WriteString(w, d.String())
	return err
}

// WriteDetails writes what is running or queued in a cluster, what is wrong, and who must do what.
func WriteDetails(w io.Writer, s status.Status, now time.Time) error {
	d := newDetails(s, now, NoColor)
	d.writeStates()

	_, err := io.WriteString(w, d.String())
	return err
}

// details is the description of one cluster while it is being written.
type details struct {
	strings.Builder
	status status.Status
	now    time.Time
	paint  Painter
	// said has the causes and remedies that are written already. One failure can be the reason for both health and sync.
	said map[string]bool
}

func newDetails(s status.Status, now time.Time, paint Painter) *details {
	d := &details{status: s, now: now, paint: paint, said: map[string]bool{}}
	d.writeField("Cluster", s.Name)
	return d
}

func (d *details) writeField(label, value string) {
	if value != "" {
		fmt.Fprintf(d, "%-12s%s\n", label+":", printable.Line(value))
	}
}

// writeCauses writes the commits that the status is about, unless that is only the one that it has been read from.
func (d *details) writeCauses() {
	causes := d.status.Causes
	if len(causes) == 1 && causes[0].Commit == d.status.Commit {
		return
	}

	older := max(0, len(causes)-status.MaxShownCauses)
	if older > 0 {
		d.writeField("Caused by", printable.Count(older, "older commit"))
	}
	for _, cause := range causes[older:] {
		d.writeField("Caused by", cause.String())
	}
}

// writeStates writes the operation, the health and the sync, each with its conditions.
func (d *details) writeStates() {
	s := d.status
	d.writeField("Operation", describeOperation(s))
	d.writeConditions(s.Operation.Restore)

	fmt.Fprintf(d, "Health:     %s%s\n", d.paint(printable.Line(string(s.Health.State))), qualifyHealth(s.Health, d.now))
	if s.Health.Expected && s.Health.Verdict() != health.VerdictDeleted {
		d.writeNotes("", s.Health.Findings)
	} else {
		d.writeConditions(s.Health.Findings...)
	}
	d.writeNotes("starting or being replaced: ", s.Health.Pending)

	fmt.Fprintf(d, "Sync:       %s\n", d.paint(printable.Line(string(s.Sync))))
	d.writeConditions(s.SyncReasons()...)
	for _, notice := range s.Notices {
		d.writeLine(indent+"note: ", condition.ShortenNames(notice.String(), s.Name))
	}
}

// writeNotes writes the causes of conditions that ask nothing of a user.
func (d *details) writeNotes(prefix string, conditions []condition.Condition) {
	for _, c := range conditions {
		d.writeLine(indent+prefix, condition.ShortenNames(c.Cause(), d.status.Name))
	}
}

// writeConditions writes the reason of each condition, and its other fields below that.
func (d *details) writeConditions(conditions ...condition.Condition) {
	for _, c := range conditions {
		if !c.IsSet() || d.said[c.Cause()] {
			continue
		}

		explained := d.status.Explain(c)
		d.writeLine(indent, explained.Reason)
		d.writeLine(indent+indent, describeActor(explained, d.now))
		if !d.said[explained.Remedy] {
			d.writeLine(indent+indent+"next: ", explained.Remedy)
			d.writeLine(indent+indent+"to revert: ", explained.Revert)
			d.said[explained.Remedy] = true
		}
		d.writeLine(indent+indent+"details: ", explained.Details)
		d.said[c.Cause()] = true
	}
}

// writeLine does not wrap the text, so that a command in it can be copied.
func (d *details) writeLine(prefix, text string) {
	if text != "" {
		fmt.Fprintln(d, prefix+printable.Line(text))
	}
}

func (d *details) writeGroups() {
	if len(d.status.Groups) == 0 {
		return
	}

	// The surge comes last and only while there is one, so that the other columns keep their places.
	hasSurge := d.status.HasSurge()
	header := "\nGROUP\tWANTED\tUP-TO-DATE\tREADY"
	if hasSurge {
		header += "\tSURGE"
	}

	table := tabwriter.NewWriter(d, 0, 0, len(gap), ' ', 0)
	fmt.Fprintln(table, header)
	for _, group := range d.status.Groups {
		fmt.Fprintf(table, "%s\t%d\t%s\t%s",
			printable.Line(group.Name), group.Wanted, status.FormatCount(group.UpToDate), status.FormatCount(group.Ready))
		if hasSurge {
			fmt.Fprintf(table, "\t%d", group.Surge)
		}
		fmt.Fprintln(table)
	}
	_ = table.Flush() // it writes to memory

	if listedAt := d.status.ListedAt; !listedAt.IsZero() && d.status.Health.ObservedAt.Sub(listedAt) > time.Minute {
		fmt.Fprintf(d, "AWS listed these instances %s ago.\n", printable.Duration(d.now.Sub(listedAt)))
	}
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

// qualifyHealth returns what follows the health state, such as " (observed 5s ago)".
func qualifyHealth(report health.Report, now time.Time) (text string) {
	if report.Expected {
		text += ", as expected"
	}
	if age := describeAge(report, now); age != "" {
		text += " (observed " + age + " ago)"
	}
	return text
}

// describeActor says who must act and since when, followed by the condition's code.
func describeActor(c status.Explanation, now time.Time) string {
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

	return strings.Join(facts, "; ")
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
