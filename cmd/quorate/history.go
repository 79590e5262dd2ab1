package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// readAuditLog reads the audit log from the Git notes of the clone in dir.
func readAuditLog(dir string) (audit.Trail, *gitrepo.Archive, error) {
	if strings.Contains(dir, "://") { // the error omits the URL, which may contain a password
		return audit.Trail{}, nil, errors.New("--repo takes the folder of a clone, not a URL; clone the repository, and fetch its notes")
	}

	archive, err := gitrepo.OpenArchive(dir)
	if err != nil {
		return audit.Trail{}, nil, err
	}
	notes, err := archive.Notes(audit.Ref)
	if err != nil {
		return audit.Trail{}, nil, err
	}

	trail, err := audit.Load(notes)
	return trail, archive, err
}

// historyOptions holds the flags of quorate history.
type historyOptions struct {
	repo, since, output string
	steps, verify       bool
}

func historyCommand() *cobra.Command {
	var o historyOptions
	c := &cobra.Command{
		Use:     "history [CLUSTER]",
		Short:   "Show rollouts and other changes from the audit log, or verify the log",
		Example: "  quorate history ha.example.com --since 36h --steps\n  quorate history --verify --repo clusters",
		Long: `Show the audit log, which the service writes to the repository's Git notes.
Each rollout is one entry, with its result. Commands, repairs, refusals,
corrections of drift and changes of the status, such as an outage, have entries
of their own. This needs only a clone of the repository, and works offline.

With --verify, check the whole log for edited, deleted or reordered records
instead. It prints each finding, and exits 1 if there is any.
docs/reference/audit-log.md lists what it can and cannot detect.`,
		Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: func(c *cobra.Command, args []string, _ string) (clusters []string, _ cobra.ShellCompDirective) {
			if len(args) == 0 {
				trail, _, _ := readAuditLog(o.repo) // without notes, the manifests still provide names
				clusters = append(listClusterNames(c.Context(), []string{o.repo}), recordedClusters(trail)...)
			}
			slices.Sort(clusters)
			return slices.Compact(clusters), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			if !o.verify {
				return o.printHistory(c.OutOrStdout(), args)
			}
			if len(args) > 0 || o.since != "" || o.steps {
				return errors.New("--verify checks the whole audit log; it takes no CLUSTER, --since or --steps")
			}
			return o.verifyAuditLog(c.OutOrStdout())
		},
	}

	f := c.Flags()
	f.StringVar(&o.repo, "repo", ".", "a clone of the repository, with its notes: git fetch origin 'refs/notes/*:refs/notes/*'")
	f.StringVar(&o.since, "since", "", "only entries that ended after this: a duration such as 36h, or a date or time (2006-01-02, RFC 3339)")
	f.BoolVar(&o.steps, "steps", false, "also show the steps, with their AWS request IDs")
	f.BoolVar(&o.verify, "verify", false, "check the audit log for tampering instead of showing it")
	cli.AddOutputFlag(c, &o.output, "text", "json")
	return c
}

// printHistory prints the entries of the cluster in args, or of all clusters if args is empty.
func (o *historyOptions) printHistory(w io.Writer, args []string) error {
	since, err := parseSince(o.since, time.Now())
	if err != nil {
		return err
	}

	// A path in place of a cluster is reported first, because it may be why no audit log was found.
	trail, _, err := readAuditLog(o.repo)
	if len(args) == 1 && isPathArgument(args[0], trail, err) {
		return errors.New("name a cluster, not a path; give the folder of the clone in --repo")
	}
	if err != nil {
		return err
	}
	if recorded := recordedClusters(trail); len(args) == 1 && !slices.Contains(recorded, args[0]) {
		return fmt.Errorf("the audit log has no cluster %s, only: %s", args[0], printable.Line(strings.Join(recorded, ", ")))
	}

	entries := slices.DeleteFunc(trail.Entries(), func(e audit.Entry) bool {
		isOtherCluster := len(args) == 1 && e.Cluster != args[0]
		return e.Ended.Before(since) || isOtherCluster
	})

	if o.output == "json" {
		return writeJSON(w, nonNil(entries))
	}
	if len(entries) == 0 {
		ofCluster := ""
		if len(args) == 1 {
			ofCluster = " of " + args[0]
		}
		_, err := fmt.Fprintf(w, "The audit log has no record%s in this period.\n", ofCluster)
		return err
	}

	for _, e := range entries {
		printEntry(w, e, o.steps)
	}
	return nil
}

// recordedClusters returns the sorted names of the clusters that have a record in the audit log.
func recordedClusters(trail audit.Trail) (names []string) {
	for _, r := range trail.Records() {
		names = append(names, r.Cluster)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isPathArgument reports whether arg has a slash or is an existing folder. A cluster's manifests are often in a folder of the same
// name, so a folder does not count if the audit log has that cluster, or if readErr says that the notes are not fetched yet.
func isPathArgument(arg string, trail audit.Trail, readErr error) bool {
	if strings.Contains(arg, "/") {
		return true
	}
	if slices.Contains(recordedClusters(trail), arg) || errors.Is(readErr, gitrepo.ErrNoNotes) {
		return false
	}
	info, err := os.Stat(arg)
	return err == nil && info.IsDir()
}

// parseSince parses --since: a duration before now, a date in the local time zone, or an RFC 3339 time. It returns the zero
// time for an empty flag.
func parseSince(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}

	if d, err := time.ParseDuration(text); err == nil {
		return now.Add(-d), nil
	}
	if t, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		return t, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fmt.Errorf("--since %q: write a duration such as 36h, a date such as 2006-01-02, or an RFC 3339 time", text)
	}
	return t, nil
}

// printEntry prints one line for the entry and, if steps is set, one for each step. It removes control characters, because any
// user who can push notes could have written the text.
func printEntry(w io.Writer, e audit.Entry, steps bool) {
	author := ""
	if e.Author != "" {
		author = "  (" + e.Author + ")"
	}
	line := fmt.Sprintf("%s  %s #%d  %.10s  %s%s: %s",
		e.Ended.Format(time.RFC3339), e.Cluster, e.Sequence, e.Commit, e.Result, author, describeEntry(e))
	fmt.Fprintln(w, printable.StripUnprintable(line))

	if !steps {
		return
	}
	for _, r := range slices.Concat(e.Reconciles, []audit.Record{e.Record}) {
		for _, s := range r.Steps {
			fmt.Fprintln(w, printable.StripUnprintable(formatStep(s)))
		}
	}
}

// describeEntry summarizes a rollout: its change, result, duration and approver. For other entries, and for a rollout that
// has no summary yet, it counts the steps of the latest reconcile.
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
	if entry.Approver != "" {
		parts = append(parts, "approved by "+entry.Approver)
	}
	return strings.Join(slices.DeleteFunc(append(parts, entry.PullRequest), func(part string) bool { return part == "" }), "; ")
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
	return strings.Join(parts, "; ")
}

// appendCode returns "reason [code]", as in a commit status, or only the reason if there is no code.
func appendCode(reason, code string) string { return strings.TrimSuffix(reason+" ["+code+"]", " []") }

// summarizeSteps counts a record's steps by state, and adds its reason, as in "3 done, 1 waiting".
func summarizeSteps(record audit.Record) string {
	counts := map[string]int{}
	for _, step := range record.Steps {
		if step.Code == string(condition.GroupStepsBack) || step.Code == string(condition.RollHalts) {
			return "rollback: " + appendCode(step.Reason, step.Code)
		}
		counts[step.State]++
	}

	var parts []string
	if record.CorrectsDrift {
		parts = append(parts, "drift correction")
	}
	for _, state := range []string{"done", "waiting", "failed", "refused", "unknown"} {
		if counts[state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", counts[state], state))
		}
	}
	if record.StepsBehind > 0 {
		parts = append(parts, fmt.Sprintf("%d not started", record.StepsBehind))
	}
	if record.Reason != "" {
		parts = append(parts, appendCode(record.Reason, record.Code))
	}
	return strings.Join(parts, ", ")
}

// verifyAuditLog checks the audit log for tampering, and prints the result. It exits 1 if there is a finding.
func (o *historyOptions) verifyAuditLog(w io.Writer) error {
	trail, archive, err := readAuditLog(o.repo)
	if err != nil {
		return err
	}

	losses, err := archive.FindLosses(audit.Ref, audit.Root)
	if err != nil {
		return err
	}
	for _, l := range losses {
		trail.Losses = append(trail.Losses, audit.LostFile(l))
	}
	trail.HasCommit = archive.HasCommit

	findings := trail.Verify()
	if err := printVerification(w, o.output, findings, trail.Heads()); err != nil {
		return err
	}
	if len(findings) > 0 {
		return errProblems
	}
	return nil
}

// printVerification prints the findings. heads are the last records of the clusters; the text output lists them only if there
// is no finding.
func printVerification(w io.Writer, output string, findings []audit.Finding, heads []audit.Link) error {
	if output == "json" {
		return writeJSON(w, map[string]any{"findings": nonNil(findings), "heads": nonNil(heads)})
	}

	for _, f := range findings {
		fmt.Fprintln(w, printable.Line(f.Text))
	}
	if len(findings) == 0 {
		for _, h := range heads {
			fmt.Fprintf(w, "%s: ok, the last of %d records has the SHA-256 %s\n", h.Cluster, h.Sequence, h.SHA256)
		}
	}
	return nil
}
