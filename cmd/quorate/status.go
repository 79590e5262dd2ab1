package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/fatih/color"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

func statusCommand() *cobra.Command {
	var opts statusOptions
	cmd := &cobra.Command{
		Use:   "status [CLUSTER] [PATH…]",
		Short: "Show the health and sync of all clusters, or describe one",
		Example: `  quorate status
  quorate status ha.example.com
  quorate status clusters --wait 1h
  quorate status --server https://quorate.example.com --token-file token`,
		Long: fmt.Sprintf(`Show each cluster's health and sync, with the age of the observation and the
reason for any problem. Clusters that need attention come first. With CLUSTER,
describe that one: each reason with who must act, the remedy and the details,
which versions, images and certificates are due, and how many instances of each
group are wanted, up to date and ready.

The data comes from AWS, etcd and Kubernetes, or with --server from a running
service. $QUORATE_SERVER is ignored if you give a PATH or --state-store. Nothing
is changed.

Exits %[1]d if a cluster is Degraded, Down or Unknown, unless that is planned. With
--wait, also exits %[1]d if one is not Healthy, Synced and watched by a running
service in time, and at once if one is Blocked or Paused. The lines below the
table say what each change waits for, and name each cluster's service.

With --server, run --wait in your clone. Elsewhere it cannot know that you have
pushed a fix, and ends if the service has yet to see that.`, exitFailure),
		RunE: opts.run,
	}

	opts.addHealthFlags(cmd)
	cli.AddOutputFlag(cmd, &opts.output, "text", "json")
	cmd.Flags().DurationVar(&opts.wait, "wait", 0,
		"wait at most this long for all clusters to be Healthy and Synced; progress goes to standard error")
	opts.service.addFlags(cmd)
	acceptShortName(cmd, &opts.selection, &opts.service)
	return cmd
}

// statusOptions holds the flags of quorate status.
type statusOptions struct {
	clusterOptions
	service serviceClient
	output  string
	wait    time.Duration
}

// A statusSource returns the statuses of the selected clusters, the most urgent first. It prints invalid manifests to problems, and
// then returns errProblems beside the statuses of the other clusters.
type statusSource func(ctx context.Context, problems io.Writer) ([]status.Status, error)

func (o *statusOptions) run(cmd *cobra.Command, _ []string) error {
	ctx := cmd.Context()

	observe := o.observeStatuses
	now := awsapi.Now
	if o.service.url != "" {
		o.service.cluster = cmp.Or(o.name, o.named)
		observe = o.fetchStatuses
		now = time.Now
	}

	all, observeErr := observe(ctx, cmd.ErrOrStderr())
	if len(all) == 0 {
		return observeErr
	}

	if o.wait > 0 {
		all = awaitReady(ctx, cmd.ErrOrStderr(), observe, all, o.wait)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	if err := o.writeStatuses(cmd, all, now()); err != nil {
		return fmt.Errorf("print the statuses: %w", err)
	}

	waitedInVain := o.wait > 0 && !lists.Every(all, isReady)
	if waitedInVain || slices.ContainsFunc(all, isUnhealthy) {
		return errProblems
	}
	return observeErr
}

func (o *statusOptions) writeStatuses(cmd *cobra.Command, all []status.Status, now time.Time) error {
	w := cmd.OutOrStdout()
	if o.output == "json" {
		return writeJSON(w, all)
	}

	paint := func(state string) string { return colorize(cmd, stateColors[state], state) }
	if len(all) == 1 && all[0].Name == o.named {
		return statustext.WriteCluster(w, all[0], now, paint)
	}

	if err := statustext.WriteTable(w, all, now, paint); err != nil {
		return err
	}

	fmt.Fprintln(w)
	if err := statustext.WriteOutlooks(w, all, now); err != nil {
		return err
	}
	if err := statustext.WriteUpkeep(w, all); err != nil {
		return err
	}
	return statustext.WriteServices(w, all)
}

var stateColors = map[string]color.Attribute{
	"Healthy":     color.FgGreen,
	"Degraded":    color.FgYellow,
	"Down":        color.FgRed,
	"Unknown":     color.FgMagenta,
	"Synced":      color.FgGreen,
	"Progressing": color.FgCyan,
	"Waiting":     color.FgCyan,
	"Paused":      color.FgYellow,
	"Blocked":     color.FgRed,
	"Failed":      color.FgRed,
}

// isUnhealthy reports whether a cluster is unexpectedly not healthy, or cannot be observed for lack of credentials.
func isUnhealthy(s status.Status) bool {
	return s.Health.NeedsAttention() || s.Health.WorstFinding().Is(condition.HealthNoAccess)
}

// isReady is what --wait waits for. It needs a service, because a cluster that kops has just left is at rest without one.
func isReady(s status.Status) bool { return isAtRest(s) && s.Service.IsRunning() }

// isAtRest reports whether a cluster matches its manifests, and is either healthy or stopped on purpose.
func isAtRest(s status.Status) bool {
	return s.Sync == status.Synced && s.Health.Verdict().IsGood()
}

// isStuck reports whether waiting for a cluster is in vain. Only its service can say so: one that is starting, or that has yet to
// fetch a fix, needs no one.
func isStuck(s status.Status) bool { return s.NeedsPerson() && s.Service.IsRunning() && !s.Provisional }

// isCloneAhead reports whether folder is in a clone whose HEAD is a descendant of the commit.
func isCloneAhead(folder, commit string) bool {
	head := gitrepo.WorkingCopyHead(folder)
	return head != commit && gitrepo.IsInLocalHistory(folder, head, commit)
}

// fetchStatuses is the [statusSource] that asks the service. It has no manifests, so only a clone in the current folder can show
// that a fix is on its way.
func (o *statusOptions) fetchStatuses(ctx context.Context, problems io.Writer) ([]status.Status, error) {
	all, err := o.service.fetchStatuses(ctx, problems)
	for i, s := range all {
		if o.wait > 0 && isStuck(s) {
			all[i].Provisional = isCloneAhead(".", s.Commit)
		}
	}
	return all, err
}

// maxParallelObservations is how many clusters are observed at once. It equals the default of quorate run --parallel.
const maxParallelObservations = 4

// observeStatuses is the [statusSource] that observes the selected clusters itself, several at once.
func (o *statusOptions) observeStatuses(ctx context.Context, problems io.Writer) ([]status.Status, error) {
	clusters, _, loadErr := o.loadClusters(ctx, problems)
	inspector := access.Inspector{Provider: o.access()}

	all := make([]status.Status, len(clusters))
	var observers errgroup.Group
	observers.SetLimit(maxParallelObservations)
	for i, cluster := range clusters {
		observers.Go(func() error {
			all[i] = o.withClone(inspector.Status(ctx, cluster), filepath.Dir(cluster.File))
			all[i].Layout = all[i].OnlyCounts()
			return nil
		})
	}
	_ = observers.Wait() // errors are reported in each status

	slices.SortStableFunc(all, status.Compare)
	return all, loadErr
}

// withClone adds to an observed status what the clone at folder says about its commit.
func (o *statusOptions) withClone(s status.Status, folder string) status.Status {
	// Wherever there may be a service, the local commit would be mistaken for the one that it applies.
	if s.Service.State == status.ServiceNone {
		s.Commit = gitrepo.WorkingCopyHead(folder)
	}

	// The service has the same manifests, but a fix may be in quorate.yaml or in another cluster.
	needsOwnFix := s.Sync == status.Paused || s.Operation.Halted
	if o.wait > 0 && isStuck(s) && !needsOwnFix {
		s.Provisional = isCloneAhead(folder, s.Commit)
	}
	return s
}

// statusPollInterval is the time between two observations with --wait.
const statusPollInterval = 5 * time.Second

// awaitReady polls observe until all clusters are ready, one is stuck, or the timeout expires, and returns the last statuses. It
// prints a line whenever the state or the reason of a cluster that is not ready changes.
func awaitReady(ctx context.Context, w io.Writer, observe statusSource, all []status.Status, timeout time.Duration) []status.Status {
	deadline := time.Now().Add(timeout)
	printed := map[string]string{} // by cluster, the state that its last line showed
	for ctx.Err() == nil {
		for _, s := range all {
			state := fmt.Sprint(s.Health.State, s.Sync, s.MainCondition().MessageID)
			if !isReady(s) && state != printed[s.Name] {
				printed[s.Name] = state
				fmt.Fprintln(w, describeUnready(s))
			}
		}

		if i := slices.IndexFunc(all, isStuck); i >= 0 {
			fmt.Fprintln(w, describeStuck(all[i]))
			break
		}
		if lists.Every(all, isReady) || time.Now().After(deadline) {
			break
		}

		clock.Sleep(ctx, statusPollInterval)
		fresh, err := observe(ctx, io.Discard)

		// A cluster that an error has dropped from the list must not count as ready.
		isComplete := err == nil || len(fresh) >= len(all)
		if len(fresh) > 0 && isComplete {
			all = fresh
			continue
		}

		// Invalid manifests are ignored, because the user may be editing them.
		if ctx.Err() == nil && !errors.Is(err, errProblems) {
			fmt.Fprintln(w, err)
		}
	}
	return all
}

func describeUnready(s status.Status) string {
	if isAtRest(s) {
		return printable.Line(s.Name) + ": " + statustext.DescribeService(s.Service)
	}
	return statustext.Line(s)
}

func describeStuck(s status.Status) string {
	why := s.Explain(s.SyncReason())
	text := fmt.Sprintf("The wait ends, because %s needs a person: %s", s.Name, why.Reason)
	if why.Remedy != "" {
		text += "; next: " + why.Remedy
	}
	return printable.Line(text)
}
