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
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/status"
)

// historyOptions holds the flags of quorate history.
type historyOptions struct {
	// cluster is the argument. It is empty for all clusters.
	cluster             string
	repo, since, output string
	steps, verify       bool
}

func historyCommand() *cobra.Command {
	var opts historyOptions
	cmd := &cobra.Command{
		Use:     "history [CLUSTER]",
		Short:   "Show rollouts and other changes from the audit log, or verify the log",
		Example: "  quorate history ha.example.com --since 36h --steps\n  quorate history --verify --repo clusters",
		Long: fmt.Sprintf(`Show the audit log, which the service writes to the repository's Git notes.
Each rollout is one entry, with its result. Commands, repairs, refusals,
corrections of drift and changes of the status, such as an outage, have entries
of their own. This needs only a clone of the repository, and works offline.

With --verify, check the whole log for forged, edited, deleted or reordered
records instead. It prints each finding, and exits %d if there is any. It exits %d
if a cluster's service has reported records of another key, which may be a
forger's. It also names the records whose commits do not explain the whole
change. For what it can and cannot detect, see
https://github.com/quorate/quorate/blob/main/docs/reference/audit-log.md`, exitFailure, exitUnproven),
		Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) (clusters []string, _ cobra.ShellCompDirective) {
			if len(args) == 0 {
				trail, _, _ := readAuditLog(opts.repo) // without notes, the manifests still provide names
				clusters = append(listClusterNames(cmd.Context(), []string{opts.repo}), trail.Clusters()...)
			}
			slices.Sort(clusters)
			return slices.Compact(clusters), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				opts.cluster = args[0]
			}

			if opts.verify {
				return opts.verifyAuditLog(cmd.OutOrStdout())
			}
			return opts.printHistory(cmd.OutOrStdout())
		},
	}

	flags := cmd.Flags()
	flags.StringVar(&opts.repo, "repo", ".", "a clone of the repository, with its notes: git fetch origin 'refs/notes/*:refs/notes/*'")
	flags.StringVar(&opts.since, "since", "",
		"only entries that ended after this: a duration such as 36h, or a date or time (2006-01-02, RFC 3339)")
	flags.BoolVar(&opts.steps, "steps", false, "also show the steps, with their AWS request IDs")
	flags.BoolVar(&opts.verify, "verify", false, "check the audit log for tampering instead of showing it")
	cli.AddOutputFlag(cmd, &opts.output, "text", "json")

	cli.AddCheck(cmd, func() error {
		if opts.verify && (flags.NArg() > 0 || opts.since != "" || opts.steps) {
			return errors.New("--verify checks the whole audit log; it takes no CLUSTER, --since or --steps")
		}
		_, err := parseSince(opts.since, time.Now())
		return err
	})
	return cmd
}

// printHistory prints the entries of the selected cluster, or of all clusters.
func (o *historyOptions) printHistory(w io.Writer) error {
	since, err := parseSince(o.since, time.Now())
	if err != nil {
		return err
	}

	trail, err := o.readTrail()
	if err != nil {
		return err
	}

	entries := slices.DeleteFunc(trail.Entries(), func(entry audit.Entry) bool {
		isOtherCluster := o.cluster != "" && entry.Cluster != o.cluster
		return entry.Ended.Before(since) || isOtherCluster
	})
	if o.output == "json" {
		return writeJSON(w, nonNil(entries))
	}

	if len(entries) == 0 {
		ofCluster := ""
		if o.cluster != "" {
			ofCluster = " of " + o.cluster
		}
		fmt.Fprintf(w, "The audit log has no record%s in this period.\n", ofCluster)
	}

	for _, entry := range entries {
		printEntry(w, entry)
		if entry.Warning != "" {
			fmt.Fprintln(w, "    warning: "+entry.Warning)
		}
		if o.steps {
			printSteps(w, entry)
		}
	}
	return nil
}

var errPathAsCluster = errors.New("name a cluster, not a path; give the folder of the clone in --repo")

// readTrail reads the audit log, and checks that it has the selected cluster.
func (o *historyOptions) readTrail() (audit.Trail, error) {
	if strings.Contains(o.cluster, "/") {
		return audit.Trail{}, errPathAsCluster
	}

	// A folder in place of a cluster may be why no clone was found. But a cluster's manifests are often in a folder of the same
	// name, so that is no mistake if the clone only lacks its notes, or if the audit log has such a cluster.
	trail, _, err := readAuditLog(o.repo)
	if err != nil {
		if isFolder(o.cluster) && !errors.Is(err, gitrepo.ErrNoNotes) {
			return audit.Trail{}, errPathAsCluster
		}
		return audit.Trail{}, err
	}

	recorded := trail.Clusters()
	if o.cluster == "" || o.cluster == status.RepositoryName || slices.Contains(recorded, o.cluster) {
		return trail, nil
	}
	if isFolder(o.cluster) {
		return audit.Trail{}, errPathAsCluster
	}
	return audit.Trail{}, fmt.Errorf("the audit log has no cluster %s, only: %s", o.cluster, printable.Line(strings.Join(recorded, ", ")))
}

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
	if err != nil {
		return audit.Trail{}, nil, fmt.Errorf("read the audit log in %s: %w", dir, err)
	}
	return trail, archive, nil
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
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	return time.Time{}, fmt.Errorf("--since %q: write a duration such as 36h, a date such as 2006-01-02, or an RFC 3339 time", text)
}

// exitUnproven means that the audit log shows no tampering, but cannot rule it out.
const exitUnproven = 3

// verifyAuditLog checks the audit log for tampering, and prints the result. It exits 1 if there is a finding.
func (o *historyOptions) verifyAuditLog(w io.Writer) error {
	trail, archive, err := readAuditLog(o.repo)
	if err != nil {
		return err
	}

	losses, err := archive.FindLosses(audit.Ref, audit.Root)
	trail.IsShallow = errors.Is(err, gitrepo.ErrShallow)
	if err != nil && !trail.IsShallow {
		return fmt.Errorf("search for deleted records: %w", err)
	}
	for _, loss := range losses {
		trail.Losses = append(trail.Losses, audit.LostFile(loss))
	}
	trail.HasCommit = archive.HasCommit

	report := trail.Verify()
	if err := printVerification(w, o.output, report); err != nil {
		return fmt.Errorf("print the findings: %w", err)
	}

	switch {
	case len(report.Findings) > 0:
		return errProblems
	case len(report.Unproven) > 0:
		return exitError(exitUnproven)
	}
	return nil
}

// printVerification prints the findings. The text output lists the last record of each cluster only if there is no finding.
func printVerification(w io.Writer, output string, report audit.Report) error {
	if output == "json" {
		return writeJSON(w, audit.Report{
			Findings: nonNil(report.Findings),
			Unproven: nonNil(report.Unproven),
			Caveats:  nonNil(report.Caveats),
			Heads:    nonNil(report.Heads),
		})
	}

	for _, finding := range report.Findings {
		fmt.Fprintln(w, printable.Line(finding.Text))
	}
	for _, caveat := range report.Caveats {
		fmt.Fprintln(w, "note: "+printable.Line(caveat))
	}
	if len(report.Findings) > 0 {
		return nil
	}

	for _, head := range report.Heads {
		verdict := "ok"
		if slices.Contains(report.Unproven, head.Cluster) {
			verdict = "unproven"
		}
		fmt.Fprintf(w, "%s: %s, the last of %d records has the SHA-256 %s\n", head.Cluster, verdict, head.Sequence, head.SHA256)
	}
	return nil
}
