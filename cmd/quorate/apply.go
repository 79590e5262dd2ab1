package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

func applyCommand() *cobra.Command {
	var chosen selection
	var a application
	c := &cobra.Command{
		Use:   "apply [PATH…]",
		Short: "Bring AWS to what manifests say: reconcile until converged, or stuck",
		Example: `  quorate apply clusters/ha.example.com
  quorate apply clusters --cluster ha.example.com --yes`,
		Long: `Plan, ask, and apply until AWS is what the manifest says and works, one cluster
after another. When a reconcile waits (for AWS, a zone or etcd), it says why.
Stopping it at any point loses nothing: run it again. Exits 0 when converged,
and 1 when something failed, is forbidden, or has not moved for --stuck.`,
	}
	chosen.flags(c)
	c.Flags().BoolVarP(&a.yes, "yes", "y", false, "do not ask before the first change")
	c.Flags().DurationVar(&a.pause, "pause", 5*time.Second, "pause between reconciles that wait")
	c.Flags().DurationVar(&a.stuck, "stuck", 20*time.Minute, "give up when nothing has moved for so long")
	a.r = reachFlags(c, true)
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		a.c = c
		if a.prices, err = priceTable(); err != nil {
			return err
		}
		clusters, warnings, err := chosen.clusters(c.Context(), c.ErrOrStderr())
		for _, a.cluster = range clusters {
			if err != nil {
				break
			}
			a.warnings = warnings
			err = a.run(c.Context())
		}
		return err
	}
	return c
}

// application is one run of the apply command.
type application struct {
	c            *cobra.Command
	r            *reach
	cluster      desired.Cluster
	prices       prices.Table
	warnings     []desired.Problem
	yes          bool
	pause, stuck time.Duration
}

func (a *application) run(ctx context.Context) error {
	commit := a.cluster.Digest // there is none, and this is what the manifests say
	held, err := a.r.take(ctx, a.cluster, lease.Claim{Holder: thisProcess("quorate apply"), Commit: commit})
	if errors.Is(err, lease.ErrHeld) {
		return err
	}
	if err != nil {
		return explained(err)
	}
	defer held.Release(ctx) //nolint:errcheck // one that cannot be given back ends by itself
	reconciler, err := a.r.reconciler(ctx, a.cluster, commit, held)
	if err != nil {
		return err
	}
	reconciler.Prices = a.prices
	first, err := reconciler.Plan(ctx, a.cluster)
	if err != nil {
		return explained(err)
	}
	if agreed, err := a.agreed(ctx, first); !agreed || err != nil {
		return err
	}
	applier := reconciler.NewApplier(a.cluster, commit)
	reconciler.NewApplier = func(desired.Cluster, string) reconcile.Applier {
		if fresh, err := a.r.applier(ctx, a.cluster, commit, held); err == nil {
			applier = fresh // a reconcile before may have made the keys that open the cluster
		}
		return applier
	}
	shown := newProgress(a.c.OutOrStdout(), terminal(a.c))
	reconciler.OnPlan = func(p reconcile.Planned) { shown.reconcile(len(p.Steps)) }
	reconciler.Progress = func(_ string, o apply.Outcome) { shown.outcome(o) }
	result, err := a.reconciles(ctx, reconciler, commit, shown)
	shown.end()
	if err == nil && result.Planned.Gone() {
		fmt.Fprintf(a.c.OutOrStdout(), "Gone: %s, with %d AWS calls.\n", result.Planned.Ended(), a.r.calls.Total())
	} else if err == nil {
		fmt.Fprintf(a.c.OutOrStdout(), "Converged: %d resources as the manifest says, with %d AWS calls.\n", result.Planned.State.Topology.Len(), a.r.calls.Total())
	}
	return err
}

// agreed shows the plan and asks, unless there is nothing to change or --yes was given. A
// plan with a forbidden change is not applied, so the user is not asked about it.
func (a *application) agreed(ctx context.Context, p reconcile.Planned) (bool, error) {
	if err := render.Text(a.c.OutOrStdout(), p.Render(a.warnings...), painter(a.c)); err != nil {
		return false, err
	}
	if forbidden := p.Plan.Forbidden(); len(forbidden) > 0 {
		return false, fmt.Errorf("nothing was changed: %s is not allowed: %s", forbidden[0].Ref, forbidden[0].Reason)
	}
	if a.yes || p.Plan.Empty() {
		return true, nil
	}
	return a.ask(ctx)
}

// answerLimit bounds the question: the lease is ours meanwhile, and the service repairs nothing.
const answerLimit = 5 * time.Minute

// ask takes yes for yes. Ctrl-C counts as an answer. Missing input does not:
// a script that runs this command expects it to apply.
func (a *application) ask(ctx context.Context) (bool, error) {
	out := a.c.OutOrStdout()
	fmt.Fprint(out, "Apply? Only 'yes' is taken as yes: ")
	answers := make(chan string, 1)
	go func() {
		defer close(answers)
		if line, _ := bufio.NewReader(a.c.InOrStdin()).ReadString('\n'); line != "" {
			answers <- line
		}
	}()
	select {
	case answer, given := <-answers:
		if !given {
			fmt.Fprintln(out)
			return false, errors.New("nothing was changed: there was no answer; --yes applies without asking")
		}
		if strings.TrimSpace(answer) == "yes" {
			return true, nil
		}
	case <-time.After(answerLimit):
		fmt.Fprintln(out)
		return false, fmt.Errorf("nothing was changed: there was no answer within %s; run it again", printable.Duration(answerLimit))
	case <-ctx.Done():
	}
	fmt.Fprintln(out, "Nothing was changed.")
	return false, nil
}

// reconciles runs until converged or stuck, with a pause behind each reconcile that waits.
func (a *application) reconciles(ctx context.Context, reconcile reconcile.Reconciler, commit string, shown *progress) (reconcile.Result, error) {
	moved, last := time.Now(), condition.Condition{}
	for {
		result := reconcile.Run(ctx, a.cluster, commit)
		report := result.Report
		switch {
		case ctx.Err() != nil:
			return result, errStopped
		case result.Err != nil:
			return result, explained(result.Err)
		case result.Converged():
			return result, nil
		case report.State() == apply.Failed && !result.InProgress(): // a refused plan still brings a roll to a safe point
			return result, errors.New(report.Reason())
		}
		why := result.Why()
		shown.waits(why)
		if report.Acted() || !why.Same(last) {
			moved, last = time.Now(), why
		}
		if time.Since(moved) > a.stuck {
			return result, fmt.Errorf("nothing has moved for %s: %s", printable.Duration(a.stuck), why)
		}
		if report.State() != apply.Done {
			wait(ctx, a.pause)
		}
	}
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
