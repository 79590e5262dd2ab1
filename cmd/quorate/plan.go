package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync/access"
)

func planCommand() *cobra.Command {
	var opts planOptions
	cmd := &cobra.Command{
		Use:   "plan [CLUSTER] [PATH…]",
		Short: "Compare manifests with AWS and print what would change, in order",
		Example: `  quorate plan clusters/ha.example.com
  quorate plan clusters --cluster ha.example.com`,
		Long: `Compare manifests (by default those under the current folder) with AWS, and
print every change in the order in which it would be applied. It makes only
read-only calls and dry runs. Exits 0 without changes, 2 with changes or
drift, and 1 on an error or a forbidden change.

Credentials come from the AWS SDK's default chain: environment variables, shared
config files or an IAM role. Set AWS_ENDPOINT_URL to use another endpoint.`,
	}

	opts.selection.addFlags(cmd)
	opts.comment.addFlags(cmd)
	addConfirmFlag(cmd, &opts.confirmed)
	accessConfig := addAccessFlags(cmd, keysOnRequest)
	cli.AddOutputFlag(cmd, &opts.output, "text", "json", "markdown")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		priceTable, err := prices.Bundled()
		if err != nil {
			return err
		}

		cfg := accessConfig()
		cfg.ReadOnly = true
		opts.access = access.New(cfg)
		return opts.planAll(cmd.Context(), cmd, priceTable)
	}
	return cmd
}

// planOptions holds the flags and the results of quorate plan.
type planOptions struct {
	selection
	access    *access.Provider
	output    string
	confirmed []string
	comment   commenter
	// plans collects the plans for the pull request comment.
	plans []render.Plan
}

// planAll plans each selected cluster. With --pull-request, it then posts the plans, and all that went to standard error, as a comment.
func (o *planOptions) planAll(ctx context.Context, cmd *cobra.Command, priceTable prices.Table) error {
	var problems strings.Builder
	if o.comment.number != 0 {
		cmd.SetErr(io.MultiWriter(cmd.ErrOrStderr(), &problems))
	}

	err := o.forEachCluster(ctx, cmd, func(cluster desired.Cluster, warnings []desired.Problem) error {
		return o.planCluster(ctx, cmd, cluster, priceTable, warnings)
	})
	if o.comment.number == 0 || ctx.Err() != nil {
		return err
	}

	// The comment is posted after an error too, so that it replaces the plan of an older commit.
	_, isReported := errors.AsType[exitError](err)
	if err != nil && !isReported {
		fmt.Fprintln(&problems, err)
	}
	if postErr := o.comment.postPlans(ctx, o.plans, problems.String()); postErr != nil {
		return postErr
	}
	return err
}

// planCluster prints one cluster's plan. It returns an [exitError] if the plan has changes, drift or a forbidden change.
func (o *planOptions) planCluster(
	ctx context.Context,
	cmd *cobra.Command,
	cluster desired.Cluster,
	priceTable prices.Table,
	warnings []desired.Problem,
) error {
	planner, err := o.access.Planner(ctx, cluster)
	if err != nil {
		return err
	}
	planner.Prices = priceTable

	planned, err := planner.Plan(ctx, withConfirmations(cluster, o.confirmed))
	if err != nil {
		return explainAWSError(err)
	}

	rendered := planned.Render(warnings...)
	if freeze := findFreeze(cluster.File, time.Now()); freeze.IsSet() {
		rendered.Warnings = append(rendered.Warnings, freeze.Cause())
	}

	o.plans = append(o.plans, rendered)
	if err := printPlan(cmd, o.output, rendered); err != nil {
		return fmt.Errorf("print the plan: %w", err)
	}

	switch {
	case len(planned.Plan.Forbidden()) > 0:
		return errProblems
	case !planned.Plan.Empty(), len(rendered.Drift) > 0:
		return exitError(exitChanges)
	}
	return nil
}

func printPlan(cmd *cobra.Command, output string, plan render.Plan) error {
	switch output {
	case "json":
		return render.JSON(cmd.OutOrStdout(), plan)
	case "markdown":
		return render.Markdown(cmd.OutOrStdout(), plan)
	}
	return render.Text(cmd.OutOrStdout(), plan, effectPainter(cmd))
}

// An explainedError has a message for the user in place of that of its cause, which is usually an error of the AWS SDK.
type explainedError struct{ cause error }

func (e explainedError) Error() string { return awscall.Explain(e.cause) }
func (e explainedError) Unwrap() error { return e.cause }

// explainAWSError wraps err, which must not be nil, in an [explainedError].
func explainAWSError(err error) error { return explainedError{cause: err} }
