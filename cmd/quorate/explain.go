package main

import (
	"context"
	"slices"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/explain"
)

func explainCommand() *cobra.Command {
	var x explaining
	c := &cobra.Command{
		Use:     "explain [PATH…]",
		Short:   "Say what clusters are waiting for, since when, and who can unblock them",
		Example: "  quorate explain clusters --cluster ha.example.com",
		Long: `Say in sentences what keeps a cluster from being what its manifest says, and
working: a pause, a change that is not allowed, a control-plane node that is not ready, a drain that a
PodDisruptionBudget blocks, instances that are still to be replaced; since when, until when
no action is needed, and who can unblock it. Nothing is changed.

Exits 0 whatever it waits for, 1 if the cluster or a part of it could not be observed, and 2 if the command line or the
manifest is wrong. To judge whether a cluster is healthy: quorate check.`,
	}
	x.clusterFlags(c)
	outputFlag(c, &x.output, "text", "json")
	x.judge(c, x.run)
	return c
}

// explaining is one run of the explain command.
type explaining struct {
	chosen
	output string
}

func (x *explaining) run(ctx context.Context, c *cobra.Command, cluster desired.Cluster) error {
	sources, err := x.r.sources(ctx, cluster)
	if err != nil {
		return err
	}
	facts, err := explain.Gather(ctx, sources, cluster)
	if err != nil {
		return explained(err)
	}
	report := explain.Of(facts)
	if err := x.print(c, report); err != nil {
		return err
	}
	if slices.ContainsFunc(report.Waiting, condition.Condition.Unseen) {
		return exitError(codeError)
	}
	return nil
}

func (x *explaining) print(c *cobra.Command, report explain.Report) error {
	if x.output == "json" {
		return writeJSON(c.OutOrStdout(), report)
	}
	paint := explain.Plain
	if colored(c) {
		paint = func(text string) string { return inColor(color.Bold, text) }
	}
	return explain.Text(c.OutOrStdout(), report, paint)
}
