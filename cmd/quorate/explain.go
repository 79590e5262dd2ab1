package main

import (
	"context"
	"slices"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/explain"
	"github.com/quorate/quorate/internal/cli"
)

func explainCommand() *cobra.Command {
	var x chosen
	var output string
	c := &cobra.Command{
		Use:     "explain [PATH…]",
		Short:   "Show what clusters are waiting for, since when, and who can unblock them",
		Example: "  quorate explain clusters --cluster ha.example.com",
		Long: `Show why a cluster does not match its manifest or is not ready yet: a pause, a
forbidden change, a control-plane node that is not ready, a blocked drain, or a
rollout in progress. Nothing is changed. For a health check, run quorate check.

Exits 0 even if the cluster is waiting, 1 if some of its state could not be
read, and 2 if the command line or the manifest is invalid.`,
	}
	x.healthFlags(c)
	cli.AddOutputFlag(c, &output, "text", "json")
	x.judge(c, func(ctx context.Context, c *cobra.Command, cluster desired.Cluster) error {
		facts, err := x.access().Facts(ctx, cluster)
		if err != nil {
			return explained(err)
		}
		report := explain.Of(facts)
		if output == "json" {
			err = writeJSON(c.OutOrStdout(), report)
		} else {
			err = explain.Text(c.OutOrStdout(), report, func(text string) string { return ink(c, color.Bold, text) })
		}
		if err == nil && slices.ContainsFunc(report.Waiting, condition.Condition.Unseen) {
			return exitError(codeError)
		}
		return err
	})
	return c
}
