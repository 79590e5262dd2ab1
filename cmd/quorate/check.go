package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/view/findings"
)

func checkCommand() *cobra.Command {
	var x checkOptions
	c := &cobra.Command{
		Use:     "check [PATH…]",
		Short:   "Show what is wrong with a cluster, what is running, and who must act",
		Example: "  quorate check clusters --cluster ha.example.com --wait 10m",
		Long: `Show a cluster's status: the operation that is running or queued, its health and
its sync, each problem with who must act and the next step. Nothing is changed.

Below that, check what kops validate cluster checks (instances, nodes, system
pods, the API's DNS name), and also etcd members, volumes, load balancer
targets, launch template versions, failed launches, drains, version skew,
backups and certificates. These checks need AWS, so --server leaves them out.

The output has at most 25 lines: the root cause with the next command, and the
worst problem of each check. --output wide shows every result, and what the loss
of each zone would cost.

Each result is ok, warning, failure or unknown, and comes with a remedy. Unknown
does not count as ok: use --without to skip a check for which Quorate has no
access.

Exits 0 if nothing failed and nothing is unknown, 1 otherwise, and 2 if the
command line or the manifest is invalid. With --wait it retries until the
cluster is healthy.

If the manifests are missing or invalid, the last accepted settings are used:
quorate check --cluster NAME --state-store s3://BUCKET needs no manifest.`,
	}

	f := c.Flags()
	f.DurationVar(&x.wait, "wait", 0, "retry until the cluster is healthy, for at most this long, e.g. 10m")
	f.DurationVar(&x.every, "every", 10*time.Second, "interval between retries with --wait")
	f.StringSliceVar(&x.without, "without", nil, "checks to skip: "+strings.Join(findings.Checks(), ", "))
	x.addHealthFlags(c)
	cli.AddOutputFlag(c, &x.output, "text", "wide", "json")
	x.service.addFlags(c)

	x.runForEachCluster(c, x.checkCluster)
	runLocally := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if x.service.url == "" {
			return runLocally(c, args)
		}
		return x.runRemotely(c, args)
	}

	cli.AddCheck(c, func() error {
		for _, name := range x.without {
			if !slices.Contains(findings.Checks(), name) {
				return fmt.Errorf("--without %s: there is no such check; there are %s", name, strings.Join(findings.Checks(), ", "))
			}
		}
		return nil
	})
	return c
}

// checkOptions holds the flags of quorate check.
type checkOptions struct {
	clusterOptions
	output      string
	wait, every time.Duration
	without     []string
	service     serviceClient
}

// runRemotely prints the status of each cluster as the service at --server reports it.
func (x *checkOptions) runRemotely(c *cobra.Command, args []string) error {
	if err := x.service.selectCluster(c, args, x.name); err != nil {
		return err
	}

	all, err := x.service.fetchStatuses(c.Context(), c.ErrOrStderr())
	if len(all) > 0 && x.wait > 0 {
		all = awaitReady(c.Context(), c.ErrOrStderr(), x.service.fetchStatuses, all, x.wait)
	}

	for i, s := range all {
		if i > 0 && x.output != "json" {
			fmt.Fprintln(c.OutOrStdout())
		}
		report := findings.Report{
			Cluster:  s.Name,
			Region:   s.Region,
			At:       time.Now(),
			Status:   &s,
			Healthy:  !isUnhealthy(s),
			Findings: []findings.Finding{},
		}
		if err := x.printReport(c, report); err != nil {
			return fmt.Errorf("print the status of %s: %w", s.Name, err)
		}
	}

	switch {
	case len(all) == 0:
		return err
	case err != nil, slices.ContainsFunc(all, isUnhealthy):
		return errProblems
	}
	return nil
}

func (x *checkOptions) checkCluster(ctx context.Context, c *cobra.Command, cluster desired.Cluster) error {
	report, err := x.checkUntilHealthy(ctx, c, cluster)
	if err != nil {
		return err
	}

	if err := x.printReport(c, report); err != nil {
		return err
	}
	if !report.Healthy {
		return errProblems
	}
	return nil
}

// checkUntilHealthy repeats the checks until the cluster is healthy or --wait expires, and returns the last result. Between
// attempts it prints a summary whenever that changes.
func (x *checkOptions) checkUntilHealthy(ctx context.Context, c *cobra.Command, cluster desired.Cluster) (findings.Report, error) {
	deadline := time.Now().Add(x.wait)
	lastPrinted := ""
	for {
		report, err := x.checkOnce(ctx, cluster)
		isHealthy := err == nil && report.Healthy
		if isHealthy || time.Now().After(deadline) || ctx.Err() != nil {
			return report, err
		}

		var text string
		if err != nil {
			text = err.Error()
		} else {
			text = report.SummaryLine(findings.NoColor)
		}
		if text != lastPrinted {
			fmt.Fprintf(c.ErrOrStderr(), "… %s\n", text)
			lastPrinted = text
		}

		sleep(ctx, min(x.every, time.Until(deadline)))
	}
}

func (x *checkOptions) checkOnce(ctx context.Context, cluster desired.Cluster) (findings.Report, error) {
	report, err := access.Inspector{Provider: x.access()}.Check(ctx, cluster, x.without...)
	if err != nil {
		return report, explainAWSError(err)
	}
	return report, nil
}

func (x *checkOptions) printReport(c *cobra.Command, report findings.Report) error {
	if x.output == "json" {
		return writeJSON(c.OutOrStdout(), report)
	}

	write := findings.WriteBrief
	if x.output == "wide" {
		write = findings.WriteText
	}
	return write(c.OutOrStdout(), report, func(s findings.Severity, text string) string {
		return colorize(c, severityColors[s], text)
	})
}

var severityColors = map[findings.Severity]color.Attribute{
	findings.OK:      color.FgGreen,
	findings.Warning: color.FgYellow,
	findings.Failure: color.FgRed,
	findings.Unknown: color.FgMagenta,
}
