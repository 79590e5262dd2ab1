package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit/recording"
	"github.com/quorate/quorate/sync/state/lease"
)

// An applier applies manifests for quorate apply and quorate restore, one cluster at a time, and shows the progress.
type applier struct {
	applyOptions
	cmd     *cobra.Command
	service *sync.Service
	log     *logOutput
	prompt  *prompter

	// applied has the clusters that the command is done with, by name.
	applied map[string]appliedCluster
	// progress is the display that the service's listeners write to. Each [convergence] replaces it.
	progress *progress
}

// newApplier returns an applier whose service has no Git repository, reports its plans and steps to the progress display, and
// logs to standard error.
func newApplier(cmd *cobra.Command, opts applyOptions, accessConfig access.Config) (*applier, error) {
	priceTable, err := prices.Bundled()
	if err != nil {
		return nil, err
	}

	a := &applier{
		applyOptions: opts,
		cmd:          cmd,
		log:          &logOutput{w: cmd.ErrOrStderr()},
		prompt:       newPrompter(cmd),
		applied:      map[string]appliedCluster{},
	}
	log, err := cli.NewLoggerTo(cmd, a.log)
	if err != nil {
		return nil, err
	}

	a.service, err = sync.New(sync.Config{
		Access:  accessConfig,
		Prices:  priceTable,
		Version: versionText(),
		Log:     log,
		Listeners: sync.Listeners{
			OnPlan: func(p planning.Planned) { a.progress.startReconcile(len(p.Steps)) },
			OnStep: func(_ string, outcome apply.Outcome) { a.progress.recordOutcome(outcome) },
		},
	})
	if err != nil {
		return nil, fmt.Errorf("create the service: %w", err)
	}
	return a, nil
}

// applyCluster takes the cluster's lease (its lock in the state store), prints the plan, asks for confirmation, and reconciles
// until AWS matches the manifests.
func (a *applier) applyCluster(ctx context.Context, change localChange, files []desired.File, warnings []desired.Problem) error {
	cluster := withConfirmations(change.cluster, a.planConfirmations())
	session, err := a.awaitSession(ctx, func() (*sync.Session, error) { return a.service.OpenSession(ctx, cluster) })
	if err != nil {
		return err
	}
	defer session.Close(ctx)

	source, err := readLocalRules(ctx, cluster, a.applied)
	if err != nil {
		return err
	}

	planned, err := session.Plan(ctx, cluster, source.Earlier(cluster))
	if err != nil {
		return explainAWSError(err)
	}

	if err := a.printAllowedPlan(planned, warnings); err != nil {
		return err
	}

	// The service applies no commit while this command holds the lease. A later pause or freeze is found before each reconcile.
	if err := change.checkServiceCommit(ctx); err != nil {
		return err
	}

	verdict, err := a.checkApprovals(ctx, change, files, planned)
	if err != nil {
		return err
	}

	if verdict.Rules != "" {
		source = withStoredRules(verdict)
	}

	if planned.Drift != nil && planned.Drift.PreviouslyApplied {
		source.earlier = nil // a correction of drift is no change to promote
	}

	if agreed, err := a.confirmPlan(ctx, planned); err != nil || !agreed {
		return err
	}

	return change.runAudited(ctx, &planned, func(log *recording.CommandLog) error {
		source.CommandLog = log
		if err := change.releaseHolds(ctx, log); err != nil {
			return err
		}

		store, service, err := change.readServiceCommit(ctx)
		if err != nil {
			return err
		}

		converging := convergence{
			applier: a,
			session: session,
			cluster: cluster,
			source:  authorizingSource{Source: &source, change: change, verdict: &verdict},
			audit:   log,
		}
		if service.Managed {
			converging.beforeReconcile = func(ctx context.Context) { source.adoptStoredRules(ctx, store, verdict.KnownRules) }
		}
		if err := converging.run(ctx); err != nil {
			return err
		}
		return change.saveVerdict(ctx, &verdict) // an empty plan has had no start
	})
}

// awaitSession calls open until no service holds the cluster's lease, for at most progressDeadline. It does not wait for another
// command, because it could not tell whose manifests are newer.
func (a *applier) awaitSession(ctx context.Context, open func() (*sync.Session, error)) (*sync.Session, error) {
	deadline := time.Now().Add(a.progressDeadline)
	for attempt := 1; ctx.Err() == nil; attempt++ {
		session, err := open()
		if err == nil {
			return session, nil
		}

		held, isHeld := errors.AsType[*lease.HeldError](err)
		if !isHeld {
			return nil, explainAWSError(err)
		}
		isHeldByCommand := held.Record.Parent == ""
		if isHeldByCommand || !time.Now().Before(deadline) {
			return nil, err
		}

		if attempt == 1 {
			fmt.Fprintf(a.cmd.ErrOrStderr(), "Waiting up to %s for the service: %s. "+
				"quorate status shows its work; to take over, stop the service.\n",
				printable.Duration(a.progressDeadline), held.Record)
		}
		clock.Sleep(ctx, a.interval)
	}
	return nil, errStopped
}

// confirmPlan reports whether to apply the plan. It prompts unless the plan is empty or --yes was given. It fails without a prompt
// if the plan has an action that needs --confirm.
func (a *applier) confirmPlan(ctx context.Context, planned planning.Planned) (bool, error) {
	if why := planned.UnconfirmedAction(); why.IsSet() {
		return false, unconfirmedError(why, planned.Confirmations.Unused(), a.planConfirmations())
	}

	if a.yes || planned.Plan.Empty() {
		return true, nil
	}
	return a.prompt.askForConfirmation(ctx, "Apply?")
}

// printAllowedPlan prints the plan, and fails if it has a forbidden change.
func (a *applier) printAllowedPlan(planned planning.Planned, warnings []desired.Problem) error {
	if err := render.Text(a.cmd.OutOrStdout(), planned.Render(warnings...), effectPainter(a.cmd)); err != nil {
		return fmt.Errorf("print the plan: %w", err)
	}

	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		message := fmt.Sprintf("nothing was changed: %s is not allowed: %s", forbidden[0].Ref, forbidden[0].Reason)
		return errorWithHint(message, planned.OverrideHint())
	}
	return nil
}

// unconfirmedError says that an action lacks its confirmation. It names the IDs given in --confirm that the plan has no use for.
func unconfirmedError(why condition.Condition, unused, given []string) error {
	wrong := slices.DeleteFunc(slices.Clone(given), func(id string) bool { return !slices.Contains(unused, id) })
	if len(wrong) > 0 {
		return fmt.Errorf("nothing was changed: --confirm %s is mistyped or out of date: %s; give that ID in --confirm",
			printable.Line(strings.Join(wrong, ",")), why)
	}
	return fmt.Errorf("nothing was changed: %s; without a commit, give the ID in --confirm", why)
}
