package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/printable"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// readTrail reads the trail of a clone.
func readTrail(dir string) (audit.Trail, *gitrepo.Archive, error) {
	if strings.Contains(dir, "://") { // which may have a password, so it is not repeated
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

const cloneFlag = "a clone of the repository, with its notes: git fetch origin 'refs/notes/*:refs/notes/*'"

func historyCommand() *cobra.Command {
	var repo, since, output string
	var steps bool
	c := &cobra.Command{
		Use:     "history [CLUSTER]",
		Short:   "Show a cluster's rollouts and other changes from the audit log",
		Example: "  quorate history ha.example.com --since 36h --steps",
		Long: `Show the audit log, which the service writes to the repository's Git notes.
Each rollout is one entry, with its result. Commands, repairs, refusals,
corrections of drift and changes of the status, such as an outage, have entries
of their own. This needs only a clone of the repository. To check the
log for tampering, run quorate audit verify.`,
		Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: func(c *cobra.Command, args []string, _ string) (clusters []string, _ cobra.ShellCompDirective) {
			if len(args) == 0 {
				trail, _, _ := readTrail(repo) // a clone without notes has its manifests
				clusters = names(c.Context(), []string{repo})
				for _, r := range trail.Records() {
					clusters = append(clusters, r.Cluster)
				}
			}
			slices.Sort(clusters)
			return slices.Compact(clusters), cobra.ShellCompDirectiveNoFileComp
		},
	}
	c.Flags().StringVar(&repo, "repo", ".", cloneFlag)
	c.Flags().StringVar(&since, "since", "", "only entries that ended after this: a duration such as 36h, or a date or time (2006-01-02, RFC 3339)")
	c.Flags().BoolVar(&steps, "steps", false, "also show the steps, with their AWS request IDs")
	cli.AddOutputFlag(c, &output, "text", "json")
	c.RunE = func(c *cobra.Command, args []string) error {
		from, err := moment(since, time.Now())
		if err != nil {
			return err
		}
		trail, _, err := readTrail(repo)
		if err != nil {
			return err
		}
		records := slices.DeleteFunc(trail.Entries(), func(r audit.Entry) bool {
			return r.Ended.Before(from) || len(args) == 1 && r.Cluster != args[0]
		})
		if output == "json" {
			return writeJSON(c.OutOrStdout(), slices.Concat([]audit.Entry{}, records))
		}
		if len(records) == 0 {
			_, err := fmt.Fprintf(c.OutOrStdout(), "No record%s in this time.\n", strings.Join(append([]string{""}, args...), " of "))
			return err
		}
		for _, r := range records {
			printEntry(c.OutOrStdout(), r, steps)
		}
		return nil
	}
	return c
}

// moment reads a duration before now, a date of this computer's time zone, or a time.
func moment(text string, now time.Time) (time.Time, error) {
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

// printEntry prints one line, and the steps below it. Any user who may push notes may have written the text.
func printEntry(w io.Writer, e audit.Entry, steps bool) {
	author := ""
	if e.Author != "" {
		author = "  (" + e.Author + ")"
	}
	line := fmt.Sprintf("%s  %s #%d  %.10s  %s%s: %s", e.Ended.Format(time.RFC3339), e.Cluster, e.Sequence, e.Commit, e.Result, author, describeEntry(e))
	fmt.Fprintln(w, printable.Keep(line))
	if !steps {
		return
	}
	for _, r := range slices.Concat(e.Reconciles, []audit.Record{e.Record}) {
		for _, s := range r.Steps {
			fmt.Fprintln(w, printable.Keep(stepLine(s)))
		}
	}
}

// describeEntry says what a rollout changed and how it went, or else counts the steps of the latest reconcile.
func describeEntry(e audit.Entry) string {
	s := e.Summary
	switch {
	case s == nil && len(e.Reconciles) > 0:
		return summary(e.Reconciles[len(e.Reconciles)-1])
	case s == nil:
		return summary(e.Record)
	}
	r := rollouts.Record{
		Started: e.Began, Ended: e.Ended, Instances: s.Instances, Replaced: s.Replaced, Removes: s.Removed, Rollbacks: s.Rollbacks,
		LowestQuorum: rollouts.Quorum{Healthy: s.LowestHealthy, Members: s.Members},
	}
	parts := []string{s.Change, coded(e.Reason, e.Code), "took " + r.Duration(), r.Statistics()}
	if e.Approver != "" {
		parts = append(parts, "approved by "+e.Approver)
	}
	return strings.Join(slices.DeleteFunc(append(parts, e.PullRequest), func(part string) bool { return part == "" }), "; ")
}

func stepLine(s audit.Step) string {
	parts := []string{fmt.Sprintf("    %s %s: %s", s.Effect, s.Ref, s.State)}
	if s.Reason != "" {
		parts[0] += ", " + coded(s.Reason, s.Code)
	}
	if q := s.Quorum; q != nil {
		parts = append(parts, fmt.Sprintf("etcd-%s: %s, %d of %d healthy, %d after, %d needed", q.Cluster, q.Answer, q.HealthyNow, q.Voters, q.HealthyAfter, q.Majority))
	}
	for _, request := range s.Requests {
		parts = append(parts, request.Operation+" "+request.ID)
	}
	return strings.Join(parts, "; ")
}

// coded ends a sentence with its code, as a commit status does.
func coded(reason, code string) string { return strings.TrimSuffix(reason+" ["+code+"]", " []") }

// summary counts the steps by how they ended.
func summary(r audit.Record) string {
	counts := map[string]int{}
	for _, s := range r.Steps {
		counts[s.State]++
	}
	var parts []string
	if r.CorrectsDrift {
		parts = append(parts, "drift correction")
	}
	for _, state := range []string{"done", "waiting", "failed", "refused", "unknown"} {
		if counts[state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", counts[state], state))
		}
	}
	if r.Behind > 0 {
		parts = append(parts, fmt.Sprintf("%d not started", r.Behind))
	}
	if r.Reason != "" {
		parts = append(parts, coded(r.Reason, r.Code))
	}
	return strings.Join(parts, ", ")
}

func auditCommand() *cobra.Command {
	c := &cobra.Command{Use: "audit", Short: "Check the audit log", Example: "  quorate audit verify"}
	c.AddCommand(verifyCommand())
	return c
}

func verifyCommand() *cobra.Command {
	var repo, output string
	c := &cobra.Command{
		Use:     "verify",
		Short:   "Detect edited, deleted or reordered records in the audit log",
		Example: "  quorate audit verify --repo clusters",
		Long: `Check the audit log in a clone for tampering. This works offline. It prints
each finding, and exits 1 if there is any. docs/reference/audit-log.md lists what it can and
cannot detect.`,
		Args: cobra.NoArgs,
	}
	c.Flags().StringVar(&repo, "repo", ".", cloneFlag)
	cli.AddOutputFlag(c, &output, "text", "json")
	c.RunE = func(c *cobra.Command, _ []string) error {
		trail, archive, err := readTrail(repo)
		if err != nil {
			return err
		}
		losses, err := archive.Losses(audit.Ref, audit.Root)
		if err != nil {
			return err
		}
		for _, l := range losses {
			trail.Losses = append(trail.Losses, audit.Loss(l))
		}
		trail.Has = archive.Has
		return printFindings(c, output, trail)
	}
	return c
}

func printFindings(c *cobra.Command, output string, trail audit.Trail) error {
	found := trail.Verify()
	heads := trail.Heads()
	w := c.OutOrStdout()
	if output == "json" {
		if err := writeJSON(w, map[string]any{"findings": slices.Concat([]audit.Finding{}, found), "heads": slices.Concat([]audit.Link{}, heads)}); err != nil {
			return err
		}
	} else {
		for _, f := range found {
			fmt.Fprintln(w, printable.Line(f.Text))
		}
	}
	if len(found) > 0 {
		return exitError(codeError)
	}
	if output == "text" {
		for _, h := range heads {
			fmt.Fprintf(w, "%s: ok, the last of %d records is %s\n", h.Cluster, h.Sequence, h.SHA256)
		}
	}
	return nil
}
