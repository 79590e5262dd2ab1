package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/report/web"
)

func checkCommand() *cobra.Command {
	var opts checkOptions
	cmd := &cobra.Command{
		Use:     "check [CLUSTER] [PATH…]",
		Short:   "Show what is wrong with a cluster, what is running, and who must act",
		Example: "  quorate check ha.example.com --wait 10m",
		Long: fmt.Sprintf(`Show a cluster's status: the operation that is running or queued, its health and
its sync, each problem with who must act and the next step. Nothing is changed.

Below that, show the details: instances, nodes, system pods, DNS names, etcd
members, volumes, load balancer targets, launch template versions, failed
launches, drains, version skew, backups and certificates. Each result is ok,
warning, failure or unknown, and comes with a remedy. These checks need AWS, so
--server leaves them out.

The output has at most 25 lines: the root cause with the next command, and the
worst problems. --output wide shows every result, and what the loss of each zone
would cost.

The exit code is %[1]d if no check has a failure, and the cluster is either Healthy
with no node starting or being replaced, or stopped on purpose. It is %[2]d
otherwise, and %[3]d if a manifest is invalid or there is no such cluster. With
--wait, it retries until the exit code would be %[1]d.

If the manifests are missing or invalid, the last accepted settings are used:
quorate check CLUSTER --state-store s3://BUCKET needs no manifest.`, exitOK, exitFailure, exitInvalid),
	}

	flags := cmd.Flags()
	flags.DurationVar(&opts.wait, "wait", 0, "retry until the cluster is healthy, for at most this long, e.g. 10m")
	flags.DurationVar(&opts.every, "every", 10*time.Second, "interval between retries with --wait")
	flags.StringSliceVar(&opts.without, "without", nil, "checks to skip: "+strings.Join(findings.Checks(), ", "))
	opts.addHealthFlags(cmd)
	cli.AddOutputFlag(cmd, &opts.output, "text", "wide", "json")
	opts.service.addFlags(cmd)
	cli.AddCheck(cmd, opts.validateWithout)

	opts.runForEachCluster(cmd, opts.checkCluster)
	checkLocally := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		opts.deadline = time.Now().Add(opts.wait)
		if opts.service.url != "" {
			return opts.checkThroughService(cmd)
		}
		return checkLocally(cmd, args)
	}
	acceptShortName(cmd, &opts.selection, &opts.service)
	return cmd
}

// checkOptions holds the flags of quorate check.
type checkOptions struct {
	clusterOptions
	output      string
	wait, every time.Duration
	without     []string
	service     serviceClient

	// deadline is when --wait ends, for all clusters together.
	deadline time.Time
}

func (o *checkOptions) validateWithout() error {
	for _, name := range o.without {
		if !slices.Contains(findings.Checks(), name) {
			return fmt.Errorf("--without %s: there is no such check; there are %s", name, strings.Join(findings.Checks(), ", "))
		}
	}
	return nil
}

// A reportSource returns the current report of each of its clusters. It is all that differs with --server.
type reportSource func(context.Context) ([]findings.Report, error)

// checkCluster observes one cluster itself.
func (o *checkOptions) checkCluster(ctx context.Context, cmd *cobra.Command, cluster desired.Cluster) error {
	inspector := access.Inspector{Provider: o.access()}
	return o.check(ctx, cmd, func(ctx context.Context) ([]findings.Report, error) {
		report, err := inspector.Check(ctx, cluster, o.without...)
		if err != nil {
			return nil, explainAWSError(err)
		}
		return []findings.Report{report}, nil
	})
}

// checkThroughService asks the service at --server about the selected clusters.
func (o *checkOptions) checkThroughService(cmd *cobra.Command) error {
	o.service.cluster = cmp.Or(o.name, o.named)

	var head web.Head
	err := o.check(cmd.Context(), cmd, func(ctx context.Context) ([]findings.Report, error) {
		board, err := o.service.getBoard(ctx)
		if err != nil {
			return nil, asClusterError(err) // the health is unknown, as when AWS cannot be read
		}
		head = board.Head

		statuses, err := o.service.selectStatuses(board)
		if err != nil {
			return nil, err
		}

		var reports []findings.Report
		for _, s := range statuses {
			reports = append(reports, findings.NewReport(s, time.Now()))
		}
		return reports, nil
	})

	// The commit's problems may explain an error.
	printHeadProblems(cmd.ErrOrStderr(), head)
	if err != nil {
		return err
	}

	// As without --server, invalid manifests count unless --cluster selects a cluster that can be checked.
	if len(head.Problems) > 0 && o.service.cluster == "" {
		return errProblems
	}
	return nil
}

// check prints the reports of the source, after waiting for them to be healthy if --wait asks for that. Its result is their exit code.
func (o *checkOptions) check(ctx context.Context, cmd *cobra.Command, source reportSource) error {
	reports, err := o.awaitHealthy(ctx, cmd.ErrOrStderr(), source)
	if err != nil {
		return err
	}

	for i, report := range reports {
		if i > 0 && o.output != "json" {
			fmt.Fprintln(cmd.OutOrStdout())
		}
		if err := o.printReport(cmd, report); err != nil {
			return fmt.Errorf("print the status of %s: %w", report.Cluster, err)
		}
	}

	if code := worstExitCode(reports); code != exitOK {
		return asClusterError(exitError(code))
	}
	return nil
}

func worstExitCode(reports []findings.Report) int {
	code := exitOK
	for _, report := range reports {
		code = max(code, report.ExitCode())
	}
	return code
}

// awaitHealthy asks the source until all its clusters are healthy or the deadline has passed, and returns the last answer. Between
// attempts it prints to progress what it waits for, whenever that changes.
func (o *checkOptions) awaitHealthy(ctx context.Context, progress io.Writer, source reportSource) ([]findings.Report, error) {
	lastPrinted := ""
	for {
		reports, err := source(ctx)
		isHealthy := err == nil && worstExitCode(reports) == exitOK
		if isHealthy || !time.Now().Before(o.deadline) {
			return reports, err
		}

		text := describeUnhealthy(reports)
		if err != nil {
			text = "… " + err.Error() + "\n"
		}
		if text != lastPrinted && ctx.Err() == nil {
			fmt.Fprint(progress, text)
			lastPrinted = text
		}

		if !clock.Sleep(ctx, min(o.every, time.Until(o.deadline))) {
			return nil, ctx.Err()
		}
	}
}

// describeUnhealthy returns a line for each report that is not healthy.
func describeUnhealthy(reports []findings.Report) string {
	text := ""
	for _, report := range reports {
		if !report.Healthy {
			text += "… " + report.SummaryLine(findings.NoColor) + "\n"
		}
	}
	return text
}

func (o *checkOptions) printReport(cmd *cobra.Command, report findings.Report) error {
	paint := func(severity findings.Severity, text string) string {
		return colorize(cmd, severityColors[severity], text)
	}

	switch o.output {
	case "json":
		return writeJSON(cmd.OutOrStdout(), report)
	case "wide":
		return findings.WriteText(cmd.OutOrStdout(), report, paint)
	default:
		return findings.WriteBrief(cmd.OutOrStdout(), report, paint)
	}
}

var severityColors = map[findings.Severity]color.Attribute{
	findings.OK:      color.FgGreen,
	findings.Warning: color.FgYellow,
	findings.Failure: color.FgRed,
	findings.Unknown: color.FgMagenta,
}
