package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/home"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/topology"
)

func planCommand() *cobra.Command {
	var p planning
	c := &cobra.Command{
		Use:   "plan [PATH…]",
		Short: "Compare manifests with AWS and print what would change, in order",
		Example: `  quorate plan clusters/ha.example.com
  quorate plan clusters --cluster ha.example.com --cost`,
		Long: `Compare manifests (by default those below the current folder) with AWS, and
print every change in order. It makes only describing calls and dry runs. Exits
0 without changes, 2 with changes, and 1 on an error or a forbidden change.

AWS access is the SDK's default chain: environment, shared files, IAM roles, and
AWS_ENDPOINT_URL for another endpoint.`,
	}
	p.selection.flags(c)
	c.Flags().BoolVar(&p.bill, "cost", false, "list in text what each resource costs a month, now and after")
	p.r = reachFlags(c, false)
	p.r.readOnly = true
	outputFlag(c, &p.output, "text", "json", "markdown")
	c.RunE = func(c *cobra.Command, _ []string) error {
		known, err := priceTable()
		if err != nil {
			return err
		}
		return p.each(c.Context(), c, func(cluster desired.Cluster, warnings []desired.Problem) error {
			return p.run(c.Context(), c, cluster, known, warnings)
		})
	}
	return c
}

// planner observes AWS and asks it with clients that cannot change anything.
func (r *reach) planner(ctx context.Context, cluster desired.Cluster) (reconcile.Planner, error) {
	a, err := r.to(ctx, cluster)
	if err != nil {
		return reconcile.Planner{}, err
	}
	p := reconcile.Planner{
		Now: awsapi.Now,
		Observe: func(ctx context.Context, scope actual.Scope) (actual.State, error) {
			return actual.Observe(ctx, a.reader, scope)
		},
		Preflight: func(ctx context.Context, in preflight.Input) (preflight.Findings, error) {
			in.ReadOnly = r.readOnly
			return preflight.Check(ctx, a.reader, in)
		},
	}
	p.Home = &home.Keeper{
		Account: func(ctx context.Context) (string, error) {
			account, err := r.account(ctx, a.reader.STS, cluster.Name)
			return account.ID, err
		},
		Gone: func(ctx context.Context, id string) (bool, error) {
			return actual.Gone(ctx, a.reader, id)
		},
		Stores: a.stores,
	}
	p.Status = func(ctx context.Context, c desired.Cluster, ids topology.Bindings) (controlplane.Status, error) {
		connected, err := r.connect(ctx, c)
		if err != nil {
			return controlplane.Status{}, err
		}
		return connected.watcher(c).Observe(ctx, c.Topology, ids)
	}
	if p.Kops, err = r.furnisher(ctx, cluster); err != nil {
		return p, err
	}
	nodes, err := r.kubernetes(ctx, cluster)
	if nodes != nil {
		p.Kubernetes = nodes
	}
	return p, err
}

// planning is one run of the plan command.
type planning struct {
	selection
	r      *reach
	output string
	bill   bool
}

func (p planning) run(ctx context.Context, c *cobra.Command, cluster desired.Cluster, known prices.Table, warnings []desired.Problem) error {
	planner, err := p.r.planner(ctx, cluster)
	if err != nil {
		return err
	}
	planner.Prices = known
	planned, err := planner.Plan(ctx, cluster)
	if err != nil {
		return explained(err)
	}
	shown := planned.Render(warnings...)
	shown.Bill = p.bill
	if err := printPlan(c, p.output, shown); err != nil {
		return err
	}
	switch {
	case len(planned.Plan.Forbidden()) > 0:
		return exitError(codeError)
	case !planned.Plan.Empty():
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

// reconciler changes a cluster, as long as the lease is held. This is the one place where what plans meets what applies.
func (r *reach) reconciler(ctx context.Context, cluster desired.Cluster, commit string, held *lease.Lease) (reconcile.Reconciler, error) {
	planner, err := r.planner(ctx, cluster)
	if err != nil {
		return reconcile.Reconciler{}, err
	}
	if r.readOnly {
		return reconcile.Reconciler{Planner: planner}, nil
	}
	applier, err := r.applier(ctx, cluster, commit, held)
	if err != nil {
		return reconcile.Reconciler{}, err
	}
	planner.Home.Write = applier.Note
	return reconcile.Reconciler{
		Planner: planner, Mark: applier.MarkApplied,
		NewApplier: func(desired.Cluster, string) reconcile.Applier { return applier },
	}, nil
}
