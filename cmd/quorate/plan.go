package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync/access"
)

func planCommand() *cobra.Command {
	var p planOptions
	c := &cobra.Command{
		Use:   "plan [PATH…]",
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

	p.selection.addFlags(c)
	p.comment.addFlags(c)
	addConfirmFlag(c, &p.confirmed)
	accessConfig := addAccessFlags(c, false)
	cli.AddOutputFlag(c, &p.output, "text", "json", "markdown")

	c.RunE = func(c *cobra.Command, _ []string) error {
		priceTable, err := prices.Bundled()
		if err != nil {
			return err
		}

		cfg := accessConfig()
		cfg.ReadOnly = true
		p.access = access.New(cfg)
		return p.planAll(c.Context(), c, priceTable)
	}
	return c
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
func (p *planOptions) planAll(ctx context.Context, c *cobra.Command, priceTable prices.Table) error {
	var problems strings.Builder
	if p.comment.number != 0 {
		c.SetErr(io.MultiWriter(c.ErrOrStderr(), &problems))
	}

	err := p.forEachCluster(ctx, c, func(cluster desired.Cluster, warnings []desired.Problem) error {
		return p.planCluster(ctx, c, cluster, priceTable, warnings)
	})
	if p.comment.number == 0 || ctx.Err() != nil {
		return err
	}

	_, isReported := errors.AsType[exitError](err)
	if err != nil && !isReported {
		fmt.Fprintln(&problems, err)
	}
	if postErr := p.comment.postPlans(ctx, p.plans, problems.String()); postErr != nil {
		return postErr
	}
	return err
}

// planCluster prints one cluster's plan. It returns an [exitError] if the plan has changes, drift or a forbidden change.
func (p *planOptions) planCluster(
	ctx context.Context,
	c *cobra.Command,
	cluster desired.Cluster,
	priceTable prices.Table,
	warnings []desired.Problem,
) error {
	planner, err := p.access.Planner(ctx, cluster)
	if err != nil {
		return err
	}
	planner.Prices = priceTable
	planned, err := planner.Plan(ctx, withConfirmations(cluster, p.confirmed))
	if err != nil {
		return explainAWSError(err)
	}

	rendered := planned.Render(warnings...)
	p.plans = append(p.plans, rendered)
	if err := printPlan(c, p.output, rendered); err != nil {
		return err
	}

	switch {
	case len(planned.Plan.Forbidden()) > 0:
		return errProblems
	case !planned.Plan.Empty(), len(rendered.Drift) > 0:
		return exitError(exitChanges)
	}
	return nil
}

func printPlan(c *cobra.Command, output string, p render.Plan) error {
	switch output {
	case "json":
		return render.JSON(c.OutOrStdout(), p)
	case "markdown":
		return render.Markdown(c.OutOrStdout(), p)
	}
	return render.Text(c.OutOrStdout(), p, effectPainter(c))
}

// explainAWSError replaces an error of the AWS SDK with a message for the user. The result does not wrap err.
func explainAWSError(err error) error { return errors.New(awsapi.Explain(err)) }
