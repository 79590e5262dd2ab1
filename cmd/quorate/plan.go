package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/access"
)

func planCommand() *cobra.Command {
	var p planning
	c := &cobra.Command{
		Use:   "plan [PATH…]",
		Short: "Compare manifests with AWS and print what would change, in order",
		Example: `  quorate plan clusters/ha.example.com
  quorate plan clusters --cluster ha.example.com --cost`,
		Long: `Compare manifests (by default those under the current folder) with AWS, and
print every change in the order in which it would be applied. It makes only
read-only calls and dry runs. Exits 0 without changes, 2 with changes or
drift, and 1 on an error or a forbidden change.

Credentials come from the AWS SDK's default chain: environment variables, shared
config files or an IAM role. Set AWS_ENDPOINT_URL to use another endpoint.`,
	}
	p.selection.flags(c)
	p.comment.flags(c)
	c.Flags().BoolVar(&p.bill, "cost", false, "show each resource's monthly cost before and after the change (text output)")
	confirmFlag(c, &p.confirmed)
	accessConfig := accessFlags(c, false)
	cli.AddOutputFlag(c, &p.output, "text", "json", "markdown")
	c.RunE = func(c *cobra.Command, _ []string) error {
		known, err := priceTable()
		if err != nil {
			return err
		}
		cfg := accessConfig()
		cfg.ReadOnly = true
		p.access = access.New(cfg)
		return p.planAll(c.Context(), c, known)
	}
	return c
}

// planning is one run of the plan command.
type planning struct {
	selection
	access    *access.Provider
	output    string
	bill      bool
	confirmed []string
	// comment is used if it has a number.
	comment commenter
	plans   []render.Plan
}

func (p *planning) planAll(ctx context.Context, c *cobra.Command, known prices.Table) error {
	var problems strings.Builder
	if p.comment.number != 0 {
		c.SetErr(io.MultiWriter(c.ErrOrStderr(), &problems))
	}
	err := p.each(ctx, c, func(cluster desired.Cluster, warnings []desired.Problem) error {
		return p.run(ctx, c, cluster, known, warnings)
	})
	if p.comment.number == 0 || ctx.Err() != nil {
		return err
	}
	if _, printed := errors.AsType[exitError](err); err != nil && !printed {
		fmt.Fprintln(&problems, err)
	}
	return cmp.Or(p.comment.post(ctx, p.plans, problems.String()), err)
}

func (p *planning) run(ctx context.Context, c *cobra.Command, cluster desired.Cluster, known prices.Table, warnings []desired.Problem) error {
	planner, err := p.access.Planner(ctx, cluster)
	if err != nil {
		return err
	}
	planner.Prices = known
	planned, err := planner.Plan(ctx, withConfirmations(cluster, p.confirmed))
	if err != nil {
		return explained(err)
	}
	shown := planned.Render(warnings...)
	shown.Bill, p.plans = p.bill, append(p.plans, shown)
	if err := printPlan(c, p.output, shown); err != nil {
		return err
	}
	switch {
	case len(planned.Plan.Forbidden()) > 0:
		return exitError(codeError)
	case !planned.Plan.Empty(), len(shown.Drift) > 0:
		return exitError(codeChanges)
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
	return render.Text(c.OutOrStdout(), p, painter(c))
}

// explained turns an error of AWS into the sentence that helps.
func explained(err error) error { return errors.New(awsapi.Explain(err)) }
