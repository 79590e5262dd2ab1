package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/host"
)

func planCommand() *cobra.Command {
	var opts planOptions
	cmd := &cobra.Command{
		Use:   "plan [CLUSTER] [PATH…]",
		Short: "Compare manifests with AWS and print what would change, in order",
		Example: `  quorate plan clusters/ha.example.com
  quorate plan clusters --cluster ha.example.com`,
		Long: fmt.Sprintf(`Compare manifests (by default those under the current folder) with AWS, and
print every change in the order in which it would be applied. It makes only
read-only calls and dry runs. Exits %d without changes, %d with changes or
drift, and %d on an error or a forbidden change.

Credentials come from the AWS SDK's default chain: environment variables, shared
config files or an IAM role. Set AWS_ENDPOINT_URL to use another endpoint.`, exitOK, exitChanges, exitFailure),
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
	// applied has the clusters of earlier environments whose AMIs are known, by name.
	applied map[string]appliedCluster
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

	planned, err := o.planAfterEarlier(ctx, planner, withConfirmations(cluster, o.confirmed))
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

// A commenter posts the result of quorate plan on a pull request, for CI jobs that run without the service.
type commenter struct {
	number int // of the pull request; 0 if no comment is wanted
	host   host.Config
}

func (c *commenter) addFlags(cmd *cobra.Command) {
	addGroupedFlags(cmd, groupPullRequests, func(f *pflag.FlagSet) {
		f.IntVar(&c.number, "pull-request", 0,
			"post the plan as a comment on this pull request or merge request, or update the comment that is there")
		f.StringVar(&c.host.Repository, "repo", "", "URL of the repository, for --pull-request")
		f.StringVar((*string)(&c.host.Kind), "host", "",
			"type of Git host, such as github, gitlab or gitea (default detected from --repo)")
		f.StringVar(&c.host.URL, "host-url", "", "base URL of the Git host, if it differs from the repository's")
		f.StringVar(&c.host.TokenFile, "host-token-file", "", "file with an access token that can comment")
	})

	cli.AddCheck(cmd, c.validate)
}

// validate fails if some of the flags for a comment are given, but not enough to post one.
func (c *commenter) validate() error {
	if c.number == 0 && c.host == (host.Config{}) {
		return nil
	}
	if c.number <= 0 || c.host.Repository == "" || c.host.TokenFile == "" {
		return errors.New("to post a comment, give all of --pull-request, --repo and --host-token-file")
	}

	kind, _, err := host.Locate(c.host)
	if err != nil {
		return fmt.Errorf("find the Git host of --repo: %w", err)
	}
	if kind == host.Git {
		return errors.New("the type of Git host cannot be detected from --repo; give it with --host")
	}
	return nil
}

// postPlans creates or updates the plan comment. It includes the problems, so that a commit that could not be planned still
// replaces the plan of an older commit.
func (c *commenter) postPlans(ctx context.Context, plans []render.Plan, problems string) error {
	var body strings.Builder
	if problems != "" {
		body.WriteString("### Quorate: problems\n\n")
		for line := range strings.Lines(problems) {
			fmt.Fprintf(&body, "- `%s`\n", render.EscapeCode(strings.TrimSpace(line)))
		}
		body.WriteString("\n")
	}
	_ = render.Markdown(&body, plans...) // writing to a strings.Builder cannot fail

	target, err := host.OpenAPI(c.host)
	if err != nil {
		return fmt.Errorf("connect to the Git host to post the plan: %w", err)
	}

	comment := host.StickyComment{Name: "ci-plan", Body: body.String()}
	if err := target.UpsertComment(ctx, c.number, comment); err != nil {
		return fmt.Errorf("post the plan: %w", err)
	}
	return nil
}
