package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/status"
)

func applyCommand() *cobra.Command {
	var chosen selection
	var a application
	c := &cobra.Command{
		Use:   "apply [PATH…]",
		Short: "Apply manifests to AWS, and wait until the clusters are ready",
		Example: `  quorate apply clusters/ha.example.com
  quorate apply clusters --cluster ha.example.com --yes`,
		Long: `Print the plan, ask for confirmation, and apply it, one cluster at a time, until
AWS matches the manifests and the cluster is healthy. While it waits (for AWS, a
zone or etcd), it prints why.

Answering yes, or --yes, confirms a first plan. A restore, the retry of a halted
rollout and the correction of reported drift each need the ID that the plan
prints, in --confirm or in quorate.dev/confirm.

Stopping it at any point loses nothing: run it again to continue. Exits 0 on
success, and 1 if a step failed, a change is forbidden, or there was no progress
for the time given by --stuck.`,
	}
	chosen.flags(c)
	c.Flags().BoolVarP(&a.yes, "yes", "y", false, "apply without asking for confirmation")
	confirmFlag(c, &a.confirmed)
	c.Flags().DurationVar(&a.pause, "pause", 5*time.Second, "interval between reconciles while waiting; if not set, doubled during a rollout")
	c.Flags().DurationVar(&a.stuck, "stuck", 20*time.Minute, "give up after this long without progress")
	accessConfig := accessFlags(c, true)
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		a.c = c
		if err := a.connect(accessConfig()); err != nil {
			return err
		}
		clusters, warnings, err := chosen.clusters(c.Context(), c.ErrOrStderr())
		for _, a.cluster = range clusters {
			if err != nil {
				break
			}
			a.warnings = warnings
			a.cluster = withConfirmations(a.cluster, a.confirmed)
			err = a.run(c.Context())
		}
		return err
	}
	return c
}

// application is one run of the apply command.
type application struct {
	c            *cobra.Command
	service      *sync.Service
	shown        *progress
	cluster      desired.Cluster
	warnings     []desired.Problem
	yes          bool
	confirmed    []string
	pause, stuck time.Duration
}

func (a *application) connect(reach access.Config) error {
	known, err := priceTable()
	if err != nil {
		return err
	}
	log := slog.New(slog.DiscardHandler) // the progress display says it all
	a.service, err = sync.New(sync.Config{Access: reach, Prices: known, Version: versionText(), Log: log, Listeners: sync.Listeners{
		OnPlan: func(p reconcile.Planned) { a.shown.reconcile(len(p.Steps)) },
		OnStep: func(_ string, o apply.Outcome) { a.shown.outcome(o) },
	}})
	return err
}

func (a *application) run(ctx context.Context) error {
	session, err := a.service.OpenSession(ctx, a.cluster)
	if errors.Is(err, lease.ErrHeld) {
		return err
	}
	if err != nil {
		return explained(err)
	}
	defer session.Close(ctx)
	first, err := session.Plan(ctx, a.cluster)
	if err != nil {
		return explained(err)
	}
	if agreed, err := a.agreed(ctx, first); !agreed || err != nil {
		return err
	}
	return a.converge(ctx, session)
}

// converge reconciles with a progress display, and prints the result.
func (a *application) converge(ctx context.Context, session *sync.Session) error {
	a.shown = newProgress(a.c.OutOrStdout(), terminal(a.c))
	result, err := a.reconciles(ctx, session)
	a.shown.end()
	if last := result.Planned.LastRestore(); last.Phase == restore.Finished && last.Request == a.cluster.Policy.Restore.Text {
		fmt.Fprintf(a.c.OutOrStdout(), "etcd: %s.\n", last.Describe())
	}
	if err == nil && result.Planned.Gone() {
		fmt.Fprintf(a.c.OutOrStdout(), "Gone: %s, with %d AWS calls.\n", result.Planned.Ended(), a.service.Calls())
	} else if drift := result.Planned.ReportedDrift(); err == nil && drift.Code != "" {
		fmt.Fprintf(a.c.OutOrStdout(), "Applied, apart from drift that is only reported: %s.\n", drift)
	} else if err == nil {
		fmt.Fprintf(a.c.OutOrStdout(), "Converged: %d resources as the manifest says, with %d AWS calls.\n", result.Planned.State.Topology.Len(), a.service.Calls())
	}
	return err
}

// agreed shows the plan and asks, unless there is nothing to change or --yes was given. A
// plan with a forbidden change is not applied, so the user is not asked about it.
func (a *application) agreed(ctx context.Context, p reconcile.Planned) (bool, error) {
	if err := a.show(p); err != nil {
		return false, err
	}
	if why := p.UnconfirmedAction(); why.Code != "" {
		return false, unconfirmedError(why)
	}
	if a.yes || p.Plan.Empty() {
		return true, nil
	}
	return a.ask(ctx, "Apply?")
}

// show prints the plan, and fails if it has a forbidden change.
func (a *application) show(p reconcile.Planned) error {
	if err := render.Text(a.c.OutOrStdout(), p.Render(a.warnings...), painter(a.c)); err != nil {
		return err
	}
	if forbidden := p.Plan.Forbidden(); len(forbidden) > 0 {
		return errors.New(strings.TrimSpace(fmt.Sprintf("nothing was changed: %s is not allowed: %s\n%s", forbidden[0].Ref, forbidden[0].Reason, p.OverrideHint())))
	}
	return nil
}

func unconfirmedError(why condition.Condition) error {
	return fmt.Errorf("nothing was changed: %s; without a commit, give the ID in --confirm", why)
}

func confirmFlag(c *cobra.Command, ids *[]string) {
	c.Flags().StringSliceVar(ids, "confirm", nil, "confirm one action by the `ID` that the plan prints, as quorate.dev/confirm does; can be repeated")
}

func withConfirmations(c desired.Cluster, ids []string) desired.Cluster {
	c.Policy.Confirm = slices.Concat(c.Policy.Confirm, ids)
	return c
}

// answerLimit bounds the question: the lease is ours meanwhile, and the service repairs nothing.
const answerLimit = 5 * time.Minute

// ask takes yes for yes. Ctrl-C counts as an answer. Missing input does not:
// a script that runs this command expects it to apply.
func (a *application) ask(ctx context.Context, question string) (bool, error) {
	out := a.c.OutOrStdout()
	fmt.Fprint(out, question+" Only 'yes' is accepted: ")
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
func (a *application) reconciles(ctx context.Context, session *sync.Session) (reconcile.Result, error) {
	moved := time.Now()
	last := condition.Condition{}
	var result reconcile.Result
	for {
		result = session.Continue(ctx, a.cluster, a.cluster.Digest, reconcile.Operator{}, result)
		report := result.Report
		switch {
		case ctx.Err() != nil:
			return result, errStopped
		case result.Err != nil:
			return result, explained(result.Err)
		case result.Status.Applied:
			return result, nil
		case !result.Status.Operation.InFlight: // a refused plan still brings a roll to a safe point
			return result, describeStop(result)
		}
		why := result.Status.SyncReason()
		a.shown.waits(why)
		if report.Acted() || !why.Same(last) {
			moved = time.Now()
			last = why
		}
		if time.Since(moved) > a.stuck {
			return result, fmt.Errorf("no progress for %s: %s", printable.Duration(a.stuck), why)
		}
		if report.State() != apply.Done {
			wait(ctx, a.reconcileDelay(result.Memo))
		}
	}
}

// describeStop says why a reconcile has ended with work left, and nothing in flight.
func describeStop(result reconcile.Result) error {
	switch {
	case result.Status.Sync == status.Paused:
		return fmt.Errorf("stopped: %s", result.Status.SyncReason())
	case result.Report.State() == apply.Failed:
		return errors.New(strings.TrimSpace(result.Report.Reason() + "\n" + result.Planned.OverrideHint()))
	}
	return errors.New(result.Status.SyncReason().String())
}

// reconcileDelay is the time until the next reconcile.
func (a *application) reconcileDelay(memo *reconcile.Memo) time.Duration {
	if memo.Rolls() {
		return schedule.Backoff(rolloutInterval(a.c, "pause", a.pause), memo.Unchanged())
	}
	return schedule.Backoff(a.pause, memo.Unchanged())
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
