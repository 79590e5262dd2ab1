package main

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/view/bundle"
	"github.com/quorate/quorate/sync/view/findings"
)

func doctorCommand() *cobra.Command {
	var d doctorOptions
	c := &cobra.Command{
		Use:   "doctor [PATH…]",
		Short: "Check that Quorate has the access that it needs to manage clusters",
		Example: `  quorate doctor clusters --role-arn arn:aws:iam::123456789012:role/quorate
  quorate doctor clusters --plan-only
  quorate doctor clusters --cluster ha.example.com --bundle bundle.json`,
		Long: `Check the AWS credentials and their permissions, the state store bucket and the
expiry of its old versions, the cluster's lease (its lock), the kops version,
the connections to Kubernetes and etcd, and that planning works. All problems
are listed at once, each with a remedy. The cluster is not changed: write
permissions are tested with the IAM policy simulator.

What an emergency needs is tried for real, unless you give --plan-only: writing
doctor.json under .quorate/ in the state store, reading an etcd backup and, with
--repo, pushing refs/notes/quorate-doctor.

If quorate.yaml asks for approvals, it also checks that the branch of --repo
requires the status quorate/approvals.

Run it where the service will run, with the same credentials and flags.

Exits 0 if there are at most warnings, 1 if a check failed or could not run, and
2 if the command line or a manifest is invalid.`,
	}

	d.selection.addFlags(c)
	config := addAccessFlags(c, true)
	d.access = func() *access.Provider {
		cfg := config()
		cfg.ReadOnly = true
		return access.New(cfg)
	}

	c.Flags().BoolVar(&d.planOnly, "plan-only", false, "check only what quorate plan and quorate run --plan-only need")
	addRepositoryFlags(c, &d.repository)
	addGroupedFlags(c, groupRepository, func(f *pflag.FlagSet) {
		f.StringVar(&d.shard, "shard", "", "name of the service, if it is one of several")
	})
	cli.AddOutputFlag(c, &d.output, "text", "json")

	d.runForEachCluster(c, d.diagnoseCluster)
	d.addBundleFlag(c)
	return c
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

func (d *doctorOptions) diagnoseCluster(ctx context.Context, c *cobra.Command, cluster desired.Cluster) error {
	provider := d.access()
	report := findings.Report{
		Cluster:  cluster.Name,
		Region:   cluster.Region,
		Findings: provider.Diagnose(ctx, cluster, d.planOnly),
		At:       provider.Now(),
	}

	nearest, problems := findNearestRules(d.paths[0])
	for _, p := range problems {
		report.Findings = append(report.Findings, findings.Finding{
			Check:    "rules",
			Severity: findings.Failure,
			Code:     condition.RulesBroken,
			Message:  p.String(),
		})
	}

	if d.repository.Git.URL != "" && !d.planOnly {
		report.Findings = append(report.Findings, d.checkNotes(ctx))
	}
	if nearest.HasApprovals() {
		report.Findings = append(report.Findings, d.checkApprovals(ctx))
	}

	if d.bundleFile != "" {
		collected := access.Inspector{Provider: provider}.CollectBundle(ctx, cluster)
		collected.Checks = report.Findings
		d.collected = append(d.collected, collected)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	report.Healthy = !slices.ContainsFunc(report.Findings, func(f findings.Finding) bool {
		return f.Severity == findings.Failure || f.Severity == findings.Unknown
	})
	if err := d.printReport(c, report); err != nil {
		return err
	}
	if !report.Healthy {
		return errProblems
	}
	return nil
}

func (d *doctorOptions) checkNotes(ctx context.Context) findings.Finding {
	d.repository.Git.Auth.Token = os.Getenv("QUORATE_GIT_TOKEN")
	if err := sync.PushTestNote(ctx, d.repository); err != nil {
		return findings.Finding{
			Check:    "audit-log",
			Severity: findings.Failure,
			Message:  err.Error(),
			Action:   "let these credentials push refs/notes/*; if the host checks addresses, set GIT_COMMITTER_EMAIL",
		}
	}
	return findings.Finding{Check: "audit-log", Severity: findings.OK, Message: "the Git host accepts Quorate's notes"}
}

// checkApprovals checks that the Git host enforces the approvals. Quorate itself applies whatever is merged.
func (d *doctorOptions) checkApprovals(ctx context.Context) findings.Finding {
	finding := findings.Finding{Check: "approvals", Severity: findings.Warning}
	if d.repository.Git.URL == "" {
		finding.Message = "quorate.yaml asks for approvals; cannot tell whether the branch requires the status quorate/approvals"
		finding.Action = "give --repo and the service's flags for the Git host"
		return finding
	}

	why, err := sync.CheckEnforcement(ctx, d.repository, d.shard)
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

	if why.Code != condition.EnforcementUnknown {
		finding.Severity = findings.Failure
	}
	finding.Code = why.Code
	finding.Message = why.Cause()
	finding.Action = why.Remedy() + "; see docs/how-to/require-approvals.md"
	return finding
}

func (d *doctorOptions) printReport(c *cobra.Command, report findings.Report) error {
	w := c.OutOrStdout()
	if d.output == "json" {
		return writeJSON(w, report)
	}

	for _, f := range report.Findings {
		fmt.Fprintf(w, "%s  %-11s  %s\n",
			colorize(c, severityColors[f.Severity], fmt.Sprintf("%-7s", f.Severity)), f.Check, printable.Line(f.Message))
		if f.Action != "" {
			fmt.Fprintf(w, "%22s→ %s\n", "", printable.Line(f.Action))
		}
	}

	verdict := "can"
	if !report.Healthy {
		verdict = "cannot yet"
	}
	task := "manage"
	if d.planOnly {
		task = "plan for"
	}
	_, err := fmt.Fprintf(w, "\nQuorate %s %s %s from here: %s, %s.\n", verdict, task, report.Cluster,
		printable.Count(report.Count(findings.Failure), "failure"), printable.Count(report.Count(findings.Warning), "warning"))
	return err
}
