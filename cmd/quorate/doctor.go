package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/access/bundle"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

func doctorCommand() *cobra.Command {
	var opts doctorOptions
	cmd := &cobra.Command{
		Use:   "doctor [CLUSTER] [PATH…]",
		Short: "Check that Quorate has the access that it needs to manage clusters",
		Example: `  quorate doctor clusters --role-arn arn:aws:iam::123456789012:role/quorate
  quorate doctor clusters --plan-only
  quorate doctor clusters --cluster ha.example.com --bundle bundle.json`,
		Long: fmt.Sprintf(`Check the AWS credentials and their permissions, the state store bucket and the
expiry of its old versions, the cluster's lease (its lock), the kops version,
the connections to Kubernetes and etcd, and that planning works. All problems
are listed at once, each with a remedy. The cluster is not changed: write
permissions are tested with the IAM policy simulator.

What an emergency needs is tried for real, unless you give --plan-only: writing
doctor.json under .quorate/ in the state store, reading an etcd backup and, with
--repo, pushing refs/notes/quorate-doctor.

If quorate.yaml asks for approvals, it also checks that the branch of --repo
requires the status quorate/approvals, and that each team can be read and has
enough members with write access.

Run it where the service will run, with the same credentials and flags. With
--repo and no PATH, it reads the manifests from the repository. In the service's
pod, it takes the flags of the service: kubectl exec quorate-0 -- quorate doctor

Exits %d if there are at most warnings, %d if a check failed or could not run,
%d if a manifest is invalid, and %d if the command line is.`, exitOK, exitFailure, exitInvalid, cli.ExitUsage),
	}

	opts.selection.addFlags(cmd)
	config := addAccessFlags(cmd, keysByDefault)
	opts.access = func() *access.Provider {
		cfg := config()
		cfg.ReadOnly = true
		return access.New(cfg)
	}

	cmd.Flags().BoolVar(&opts.planOnly, "plan-only", false, "check only what quorate plan and quorate run --plan-only need")
	addRepositoryFlags(cmd, &opts.repository)
	addGroupedFlags(cmd, groupRepository, func(f *pflag.FlagSet) {
		f.StringVar(&opts.shard, "shard", "", "name of the service, if it is one of several")
	})
	cli.AddOutputFlag(cmd, &opts.output, "text", "json")

	opts.runForEachCluster(cmd, opts.diagnoseCluster)
	opts.addBundleFlag(cmd)
	opts.readRepositoryByDefault(cmd)
	return cmd
}

// firstProcessFile has the arguments of process 1, which in the chart's pod is the service.
var firstProcessFile = "/proc/1/cmdline"

// readRepositoryByDefault makes the command check the clusters of --repo if it names no path. A pod has no working copy.
func (o *doctorOptions) readRepositoryByDefault(cmd *cobra.Command) {
	parsePaths := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := copyServiceFlags(cmd.Flags()); err != nil {
			return err
		}
		return parsePaths(cmd, args)
	}

	diagnose := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.repository.Git.Auth.Token = os.Getenv("QUORATE_GIT_TOKEN")
		if o.hasPaths || o.repository.Git.URL == "" {
			return diagnose(cmd, args)
		}

		head, err := sync.ReadHead(cmd.Context(), o.repository)
		if err != nil {
			return fmt.Errorf("read the manifests: %w", err)
		}
		o.head = &head
		o.paths = []string{"the repository"}
		return diagnose(cmd, args)
	}
}

// copyServiceFlags sets the flags that the user has left out to those of process 1, if that is quorate run.
func copyServiceFlags(flags *pflag.FlagSet) error {
	text, _ := os.ReadFile(firstProcessFile) // other systems have no such file
	args := strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
	if len(args) < 2 || filepath.Base(args[0]) != "quorate" || args[1] != "run" {
		return nil
	}

	given := map[string]bool{}
	flags.Visit(func(flag *pflag.Flag) { given[flag.Name] = true })

	flags.ParseErrorsAllowlist.UnknownFlags = true
	err := flags.ParseAll(args[2:], func(flag *pflag.Flag, value string) error {
		if given[flag.Name] {
			return nil
		}
		return flags.Set(flag.Name, value)
	})
	if err != nil {
		return fmt.Errorf("take the flags of the service: %w", err)
	}
	return nil
}

// doctorOptions holds the flags of quorate doctor.
type doctorOptions struct {
	clusterOptions
	output     string
	planOnly   bool
	repository sync.RepositoryConfig
	shard      string

	// collected has the clusters for bundleFile, if that is set.
	bundleFile string
	collected  []bundle.Cluster
}

// diagnoseCluster runs the checks for one cluster, and prints their results.
func (o *doctorOptions) diagnoseCluster(ctx context.Context, cmd *cobra.Command, cluster desired.Cluster) error {
	provider := o.access()
	report := findings.Report{
		Cluster:  cluster.Name,
		Region:   cluster.Region,
		Findings: provider.Diagnose(ctx, cluster, o.planOnly),
		At:       provider.Now(),
	}

	nearest, problems := findRules(o.paths[0])
	if o.head != nil && o.head.Rules != nil {
		nearest.Rules, problems = rules.Read(o.head.Rules)
	}
	for _, problem := range problems {
		report.Findings = append(report.Findings, findings.Finding{
			Check:    "rules",
			Severity: findings.Failure,
			Code:     condition.CodeRulesBroken,
			Message:  problem.String(),
		})
	}

	if o.repository.Git.URL != "" && !o.planOnly {
		report.Findings = append(report.Findings, o.checkNotes(ctx))
	}
	if nearest.HasApprovals() {
		report.Findings = append(report.Findings, o.checkApprovals(ctx))
		report.Findings = append(report.Findings, o.checkProtection(ctx)...)
		report.Findings = append(report.Findings, o.checkTeams(ctx, nearest.Rules)...)
	}

	if o.bundleFile != "" {
		collected := access.Inspector{Provider: provider}.CollectBundle(ctx, cluster)
		collected.Checks = report.Findings
		o.collected = append(o.collected, collected)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	report.Healthy = report.Count(findings.Failure) == 0 && report.Count(findings.Unknown) == 0
	if err := o.printReport(cmd, report); err != nil {
		return fmt.Errorf("print the results: %w", err)
	}
	if !report.Healthy {
		return errProblems
	}
	return nil
}

// checkNotes checks that the Git host accepts the notes in which the audit log is kept.
func (o *doctorOptions) checkNotes(ctx context.Context) findings.Finding {
	if err := sync.PushTestNote(ctx, o.repository); err != nil {
		return findings.Finding{
			Check:    "audit-log",
			Severity: findings.Failure,
			Message:  err.Error(),
			Action:   "let these credentials push refs/notes/*; if the host checks addresses, set GIT_COMMITTER_EMAIL",
		}
	}
	return findings.Finding{Check: "audit-log", Severity: findings.OK, Message: "the Git host accepts Quorate's notes"}
}

// checkApprovals checks that the Git host refuses a merge without its approvals, which would block its clusters.
func (o *doctorOptions) checkApprovals(ctx context.Context) findings.Finding {
	finding := findings.Finding{Check: "approvals", Severity: findings.Warning}
	if o.repository.Git.URL == "" {
		finding.Message = "quorate.yaml asks for approvals; cannot tell whether the branch requires the status quorate/approvals"
		finding.Action = "give --repo and the service's flags for the Git host"
		return finding
	}

	why, err := sync.CheckEnforcement(ctx, o.repository, o.shard)
	if err != nil {
		finding.Severity = findings.Failure
		finding.Message = err.Error()
		return finding
	}
	if !why.IsSet() {
		finding.Severity = findings.OK
		finding.Message = "the branch requires Quorate's approvals status"
		return finding
	}

	if !why.Is(condition.EnforcementUnknown) {
		finding.Severity = findings.Failure
	}
	finding.Code = why.Code
	finding.Message = why.Cause()
	finding.Action = why.Remedy() + "; see https://github.com/quorate/quorate/blob/main/docs/how-to/require-approvals.md"
	return finding
}

// checkProtection says what else the branch allows. Each is a way for a commit to arrive that its status was not posted for.
func (o *doctorOptions) checkProtection(ctx context.Context) (all []findings.Finding) {
	if o.repository.Git.URL == "" {
		return nil
	}

	protection, err := sync.ReadProtection(ctx, o.repository)
	if err != nil {
		return []findings.Finding{{Check: "protection", Severity: findings.Warning, Message: err.Error(), Action: "check the token"}}
	}

	for _, way := range []struct {
		setting      host.Setting
		what, action string
	}{
		{protection.Pushes, "direct pushes", "allow only pull requests"},
		{protection.OutdatedMerges, "merges of outdated branches", "require branches to be up to date"},
		{protection.Rebases, "rebase merges", "allow only merge commits or squashing"},
	} {
		finding := findings.Finding{Check: "protection", Severity: findings.Warning, Action: way.action}
		switch way.setting {
		case host.Forbidden:
			finding = findings.Finding{Check: "protection", Severity: findings.OK, Message: "the branch forbids " + way.what + ", unless a user may bypass that"}
		case host.Allowed:
			finding.Message = "the branch allows " + way.what + "; one that brings a change without its approvals blocks its cluster"
		case host.Hidden:
			finding.Message = "the token cannot see whether the branch allows " + way.what
		}
		all = append(all, finding)
	}
	return all
}

// checkTeams checks that the reviewers whom the rules name can give their approvals.
func (o *doctorOptions) checkTeams(ctx context.Context, book rules.Rules) (warnings []findings.Finding) {
	if o.repository.Git.URL == "" {
		return nil
	}

	problems, _ := sync.CheckTeams(ctx, o.repository, book) // checkApprovals reports invalid flags
	for _, problem := range problems {
		warnings = append(warnings, findings.Finding{
			Check:    "approvals",
			Severity: findings.Warning,
			Message:  problem,
			Action:   "check the names in quorate.yaml, the members' access, and that the token may read the teams",
		})
	}
	return warnings
}

func (o *doctorOptions) printReport(cmd *cobra.Command, report findings.Report) error {
	w := cmd.OutOrStdout()
	if o.output == "json" {
		return writeJSON(w, report)
	}

	const (
		severityWidth = 7
		checkWidth    = 11
		messageColumn = severityWidth + len("  ") + checkWidth + len("  ")
	)
	for _, finding := range report.Findings {
		severity := colorize(cmd, severityColors[finding.Severity], fmt.Sprintf("%-*s", severityWidth, finding.Severity))
		fmt.Fprintf(w, "%s  %-*s  %s\n", severity, checkWidth, finding.Check, printable.Line(finding.Message))
		if finding.Action != "" {
			fmt.Fprintf(w, "%*s→ %s\n", messageColumn, "", printable.Line(finding.Action))
		}
	}

	verdict := "can"
	if !report.Healthy {
		verdict = "cannot yet"
	}
	task := "manage"
	if o.planOnly {
		task = "plan for"
	}

	failures := printable.Count(report.Count(findings.Failure), "failure")
	warnings := printable.Count(report.Count(findings.Warning), "warning")
	_, err := fmt.Fprintf(w, "\nQuorate %s %s %s from here: %s, %s.\n", verdict, task, report.Cluster, failures, warnings)
	return err
}

// addBundleFlag adds --bundle, and makes the command write the bundle after it has checked all clusters. cmd.RunE must be set.
func (o *doctorOptions) addBundleFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.bundleFile, "bundle", "", "write a `file` without secrets, to attach to a bug report")

	diagnose := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.bundleFile == "" {
			return diagnose(cmd, args)
		}
		if err := checkBundleFile(o.bundleFile); err != nil {
			return err
		}

		// A check that fails is the reason for a bundle.
		diagnoseErr := diagnose(cmd, args)
		if len(o.collected) == 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s was not written, because no cluster was checked.\n", o.bundleFile)
			return diagnoseErr
		}

		if err := o.writeBundle(cmd.ErrOrStderr()); err != nil {
			return err
		}
		return diagnoseErr
	}
}

// checkBundleFile keeps "quorate doctor --bundle cluster.yaml" from overwriting the manifest.
func checkBundleFile(name string) error {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--bundle: %w", err)
	}
	if info.Size() == 0 { // also a pipe, such as /dev/stdout
		return nil
	}

	data, _ := os.ReadFile(name) // what cannot be read is not known to be a bundle
	if !bundle.IsBundle(data) {
		return fmt.Errorf("--bundle: %s exists and is not a bundle; name a new file, such as bundle.json", name)
	}
	return nil
}

// writeBundle writes the file, and lists its contents to w.
func (o *doctorOptions) writeBundle(w io.Writer) error {
	collected := bundle.Bundle{
		Quorate:  versionText(),
		Platform: fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH),
		Clusters: o.collected,
	}

	data, err := collected.Encode()
	if err != nil {
		return err
	}
	if err := os.WriteFile(o.bundleFile, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the bundle: %w", err)
	}

	fmt.Fprintf(w, "\nWrote %s. Read it before you share it. It contains:\n", o.bundleFile)
	for _, line := range bundle.Contents() {
		fmt.Fprintln(w, "  -", line)
	}

	for _, cluster := range o.collected {
		for _, gap := range cluster.Gaps {
			fmt.Fprintf(w, "It lacks %s of %s [%s].\n", gap.Name, cluster.Name, gap.Code)
		}
	}
	return nil
}
