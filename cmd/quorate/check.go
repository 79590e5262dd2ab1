package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/checkup"
)

func checkCommand() *cobra.Command {
	var x checking
	c := &cobra.Command{
		Use:     "check [PATH…]",
		Short:   "Check the health of clusters, and suggest fixes",
		Example: "  quorate check clusters --cluster ha.example.com --wait 10m",
		Long: `Check what kops validate cluster checks (instances, nodes, system pods, the
API's DNS name), and also etcd members, volumes, load balancer targets, launch
template versions, failed launches, version skew, backups and certificates.
Nothing is changed.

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
	f.StringSliceVar(&x.without, "without", nil, "checks to skip: "+strings.Join(checkup.Checks(), ", "))
	x.healthFlags(c)
	cli.AddOutputFlag(c, &x.output, "text", "json")
	x.judge(c, x.run)
	cli.AddCheck(c, func() error {
		for _, name := range x.without {
			if !slices.Contains(checkup.Checks(), name) {
				return fmt.Errorf("--without %s: there is no such check; there are %s", name, strings.Join(checkup.Checks(), ", "))
			}
		}
		return nil
	})
	return c
}

// chosen are the clusters that a command is about, and how they are reached.
type chosen struct {
	selection
	access func() *access.Provider
}

func (x *chosen) clusterFlags(c *cobra.Command) {
	x.selection.flags(c)
	config := accessFlags(c, true)
	x.access = sync.OnceValue(func() *access.Provider { return access.New(config()) })
}

// healthFlags is clusterFlags for the commands that also work without valid manifests.
func (x *chosen) healthFlags(c *cobra.Command) {
	x.clusterFlags(c)
	x.healthAccess = x.access
}

// judges is the annotation of commands whose exit code 1 speaks of a cluster: it is [codeUsage] for their own misuse.
const judges = "judges"

// judge lets the command do what says something of each cluster.
func (x *chosen) judge(c *cobra.Command, run func(context.Context, *cobra.Command, desired.Cluster) error) {
	c.Annotations = map[string]string{judges: "clusters"}
	c.RunE = func(c *cobra.Command, _ []string) error {
		return x.each(c.Context(), c, func(cluster desired.Cluster, _ []desired.Problem) error { return run(c.Context(), c, cluster) })
	}
}

// checking is one run of the check command.
type checking struct {
	chosen
	output      string
	wait, every time.Duration
	without     []string
}

func (x *checking) run(ctx context.Context, c *cobra.Command, cluster desired.Cluster) error {
	report, err := x.patiently(ctx, c, cluster)
	if err != nil {
		return err
	}
	if err := x.print(c, report); err != nil {
		return err
	}
	if !report.Healthy {
		return exitError(codeError)
	}
	return nil
}

// patiently checks until the cluster is healthy or the time is over, and gives what was seen last.
func (x *checking) patiently(ctx context.Context, c *cobra.Command, cluster desired.Cluster) (checkup.Report, error) {
	end, said := time.Now().Add(x.wait), ""
	for {
		report, err := x.observe(ctx, cluster)
		if err == nil && report.Healthy || time.Now().After(end) || ctx.Err() != nil {
			return report, err
		}
		var text string
		if err != nil {
			text = err.Error()
		} else {
			text = report.Sum(checkup.Plain)
		}
		if text != said {
			fmt.Fprintf(c.ErrOrStderr(), "… %s\n", text)
			said = text
		}
		wait(ctx, min(x.every, time.Until(end)))
	}
}

func (x *checking) observe(ctx context.Context, cluster desired.Cluster) (checkup.Report, error) {
	sources, err := x.access().Sources(ctx, cluster)
	if err != nil {
		return checkup.Report{}, err
	}
	facts, err := sources.Gather(ctx, cluster, x.without...)
	if err != nil {
		return checkup.Report{}, explained(err)
	}
	return checkup.Judge(facts, x.without...), nil
}

func (x *checking) print(c *cobra.Command, report checkup.Report) error {
	if x.output == "json" {
		return writeJSON(c.OutOrStdout(), report)
	}
	return checkup.Text(c.OutOrStdout(), report, func(s checkup.Severity, text string) string { return ink(c, severityColors[s], text) })
}

var severityColors = map[checkup.Severity]color.Attribute{
	checkup.OK: color.FgGreen, checkup.Warning: color.FgYellow, checkup.Failure: color.FgRed, checkup.Unknown: color.FgMagenta,
}
