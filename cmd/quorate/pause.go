package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

const stateStoreHelp = `The state store comes from --state-store, or else from the cluster's manifest in
the current folder or --file (which does not have to be valid), or else from
stateStore in quorate.yaml or $KOPS_STATE_STORE. You need neither Git nor a
running service.

With --server, the service does it for you, and you need no access to AWS.
$QUORATE_SERVER is ignored if you give --file or --state-store.`

const pausedMessage = "%s is paused. No new change starts; a node that is being replaced is brought to a safe point.\n"

func pauseCommand() *cobra.Command {
	var target pauseTarget
	var reason string
	cmd := &cobra.Command{
		Use:   "pause CLUSTER --reason TEXT",
		Short: "Pause all changes to a cluster",
		Example: `  quorate pause ha.example.com --reason 'incident 4711'
  quorate pause ha.example.com --reason 'incident 4711' --state-store s3://state.example.com`,
		Long: `Pause a cluster until quorate resume. Neither the service nor quorate apply
starts another change. A node replacement in progress continues until it is safe
to stop. The service records the pause in the audit log.

` + stateStoreHelp,
	}

	cmd.Flags().StringVar(&reason, "reason", "", "reason for the pause, shown in the cluster's status (required)")
	cli.AddCheck(cmd, func() error {
		if strings.TrimSpace(reason) == "" {
			return errors.New("--reason is required: say why the cluster is paused")
		}
		return nil
	})

	ask := func(ctx context.Context, out io.Writer, cluster string) error {
		header, err := target.service.post(ctx, cluster, "pause", url.Values{"reason": {reason}})
		if err != nil {
			return fmt.Errorf("%s may not be paused: %w; with --state-store, this command needs no service", cluster, err)
		}

		fmt.Fprintf(out, pausedMessage, cluster)
		if previous, err := url.QueryUnescape(header.Get(web.ReplacedPauseHeader)); err == nil && previous != "" {
			fmt.Fprintf(out, "It was already paused: %s\n", printable.Line(previous))
		}
		return nil
	}

	target.configureCommand(cmd, ask, func(ctx context.Context, out io.Writer, found locatedCluster) error {
		previous, err := found.store.SetPause(ctx, state.Request{Reason: reason, By: found.caller, Source: "cli"})
		if err != nil {
			return fmt.Errorf("%s may not be paused: %w", found.name, err)
		}

		fmt.Fprintf(out, pausedMessage, found.name)
		if previous != nil {
			fmt.Fprintf(out, "It was already paused: %s\n", previous)
		}
		if found.isNew {
			fmt.Fprintf(out, "Warning: %s has nothing else of this cluster. If the cluster exists, check configBase in %s.\n",
				found.storeURL, found.manifest.file)
		}
		fmt.Fprintf(out, "To continue: quorate resume %s --state-store %s\n", found.name, found.storeURL)
		return nil
	})
	return cmd
}

func resumeCommand() *cobra.Command {
	var target pauseTarget
	cmd := &cobra.Command{
		Use:     "resume CLUSTER",
		Short:   "Resume changes to a paused cluster",
		Example: "  quorate resume ha.example.com",
		Long: fmt.Sprintf(`End the pause of a cluster, whether it came from quorate pause or the UI.
A running service continues within its poll interval. Exits %d if the
annotation quorate.dev/paused is still set, or if a rollout has halted: both
need a commit.

`, exitFailure) + stateStoreHelp,
	}

	target.configureCommand(cmd, target.resumeThroughService, func(ctx context.Context, out io.Writer, found locatedCluster) error {
		ended, err := found.store.Resume(ctx, state.Request{By: found.caller, Source: "cli"})
		if err != nil {
			return fmt.Errorf("%s may still be paused: %w", found.name, err)
		}

		// A service of 0.2.0 drops the record of a resume, and never removes the copy that quorate apply has made. A newer one does, so
		// it is no error that the role for on call may not.
		if ended != nil && ended.IsLost {
			_ = records.CopyPause(ctx, found.store, state.Pauses{
				PauseState: state.PauseState{Resumed: ended.Since},
				PauseCopy:  state.PauseCopy{SeenPause: ended},
			})
		}

		if ended != nil {
			fmt.Fprintf(out, "Ended the pause of %s: %s\n", found.name, ended)
		} else {
			fmt.Fprintf(out, "%s was not paused by quorate pause or the UI.\n", found.name)
		}
		return reportRemainingBlockers(ctx, out, found)
	})
	return cmd
}

// How often and for how long quorate resume --server asks whether the service has reconciled the cluster again.
const (
	resumePollInterval = 200 * time.Millisecond
	resumeTimeout      = time.Minute
)

// resumeThroughService ends the pause, and waits until the status no longer reports it. Otherwise a quorate status --wait in the next
// line of a script would give up, because the cluster "needs a person".
func (t *pauseTarget) resumeThroughService(ctx context.Context, out io.Writer, name string) error {
	cluster, err := t.service.getCluster(ctx, name)
	if err != nil {
		return fmt.Errorf("%s is not resumed: %w", name, err)
	}
	if _, err := t.service.post(ctx, name, "resume", url.Values{}); err != nil {
		return fmt.Errorf("%s may still be paused: %w", name, err)
	}

	ended := cluster.Pause
	if ended != nil {
		fmt.Fprintf(out, "Ended the pause of %s: %s\n", name, ended)
	} else {
		fmt.Fprintf(out, "%s was not paused by quorate pause or the UI.\n", name)
	}
	if cluster.Operation.Restore.Is(condition.RestoreWaits) {
		fmt.Fprintln(out, "Warning: the manifests ask to restore etcd. That begins now if its confirmation is still valid.")
	}

	deadline := time.Now().Add(resumeTimeout)
	for ended != nil && reportsPause(cluster.Status, *ended) {
		if time.Now().After(deadline) {
			fmt.Fprintln(out, "The status shows the pause until the service has reconciled the cluster again.")
			return explainHalt(name, cluster.Operation)
		}

		clock.Sleep(ctx, resumePollInterval)
		if cluster, err = t.service.getCluster(ctx, name); err != nil {
			return fmt.Errorf("cannot tell whether %s continues: %w", name, err)
		}
	}

	if cluster.Sync == status.Paused && cluster.Pause == nil {
		return fmt.Errorf("%s is still paused by the annotation quorate.dev/paused; remove it from the manifest, and push that", name)
	}
	return explainHalt(name, cluster.Operation)
}

// reportsPause reports whether the status still gives this pause as its reason.
func reportsPause(s status.Status, pause state.Pause) bool {
	return s.Sync == status.Paused && strings.Contains(s.SyncReason().String(), pause.String())
}

// explainHalt returns an error if a rollout has halted.
func explainHalt(cluster string, operation status.Operation) error {
	if !operation.Halted {
		return nil
	}

	halt := operation.Halt
	if operation.HaltedBy != "" {
		halt = halt.Prefix(fmt.Sprintf("commit %.7s: ", operation.HaltedBy))
	}
	return fmt.Errorf("the rollout of %s has halted, and quorate resume does not end that: %s", cluster, printable.Line(halt.WithRemedy()))
}

// reportRemainingBlockers is called after a resume. It warns of a requested restore that may now begin. It fails if a rollout
// has stopped after making something unhealthy, or if quorate.dev/paused is set in the local manifest or in the last one that
// Quorate accepted.
func reportRemainingBlockers(ctx context.Context, out io.Writer, cluster locatedCluster) error {
	// Unreadable settings are empty. That error is reported last, because the local manifest may still show the annotation.
	accepted, _, readErr := records.AcceptedSettings(ctx, cluster.store)
	if accepted.WaitingRestore != "" {
		fmt.Fprintf(out, "Warning: the manifests ask to restore etcd from %s. "+
			"That begins now if its confirmation is still valid.\n", printable.Line(accepted.WaitingRestore))
	}

	switch {
	case accepted.Paused != "":
		return fmt.Errorf("%s is still paused by the annotation quorate.dev/paused (%s); "+
			"remove it from the manifest, and push or apply that",
			cluster.name, printable.Line(accepted.Paused))
	case desired.PauseReason(cluster.manifest.Paused) != "":
		return fmt.Errorf("%s is still paused by the annotation quorate.dev/paused (%s); remove it from %s, and push or apply that",
			cluster.name, printable.Line(desired.PauseReason(cluster.manifest.Paused)), cluster.manifest.file)
	case readErr != nil:
		return fmt.Errorf("cannot tell whether the annotation quorate.dev/paused still pauses %s: %w", cluster.name, readErr)
	}

	// The pause has ended in any case, so an unreadable status does not fail the command.
	stored, _, err := state.Get[status.Stored](ctx, cluster.store, status.StoredFileName)
	if err != nil {
		fmt.Fprintf(out, "Warning: cannot tell whether a rollout of %s has halted: %v\n", cluster.name, explainAWSError(err))
		return nil
	}
	return explainHalt(cluster.name, stored.Status.Operation)
}

// pauseTarget holds the flags that pause and resume share.
type pauseTarget struct {
	files              *[]string
	stateStore, region string
	access             access.Config
	service            serviceClient
}

// A locatedCluster is a cluster whose state store was found.
type locatedCluster struct {
	name, storeURL string
	store          *state.Store
	// manifest is the zero value if no local file describes the cluster.
	manifest manifestSummary
	// isNew is true if the cluster has a manifest, but does not exist in the state store yet.
	isNew bool
	// caller identifies the user, for the audit log.
	caller string
}

// configureCommand adds the shared flags and the CLUSTER argument to cmd. With --server, the command then calls ask. Otherwise it
// locates the cluster and calls run.
func (t *pauseTarget) configureCommand(
	cmd *cobra.Command,
	ask func(ctx context.Context, out io.Writer, cluster string) error,
	run func(context.Context, io.Writer, locatedCluster) error,
) {
	flags := cmd.Flags()
	t.files = flags.StringSliceP("file", "f", nil, "manifest or folder of manifests (default the current folder)")
	flags.StringVar(&t.stateStore, "state-store", "", "kops state store of the cluster, s3://BUCKET; with it, no manifest is needed")
	flags.StringVar(&t.region, "region", "",
		"region in which to look up the bucket's location (default the manifest's region, then $AWS_REGION, then us-east-1)")
	flags.StringVar(&t.access.Role, "role-arn", "", "IAM role to assume for the cluster's account")
	flags.StringVar(&t.access.ExternalID, "external-id", "", externalIDUsage)

	t.service.addFlags(cmd)
	takeClusterName(cmd)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if t.service.url != "" {
			return ask(cmd.Context(), cmd.OutOrStdout(), args[0])
		}

		found, err := t.locateCluster(cmd.Context(), args[0])
		if err != nil {
			return explainAWSError(err)
		}
		if err := run(cmd.Context(), cmd.OutOrStdout(), found); err != nil {
			return explainAWSError(err)
		}
		return nil
	}
}

// locateCluster finds and opens the cluster's state store. It fails unless the cluster is in a manifest or in the state store,
// so that pausing a misspelled name does not appear to succeed.
func (t *pauseTarget) locateCluster(ctx context.Context, name string) (locatedCluster, error) {
	manifest, configBase, err := t.findConfigBase(ctx, name)
	if err != nil {
		return locatedCluster{}, err
	}
	storeURL := topology.ParentFolder(configBase)

	cluster := desired.Cluster{
		Name:       name,
		ConfigBase: configBase,
		Region:     cmp.Or(t.region, manifest.Region, os.Getenv("AWS_REGION"), "us-east-1"),
	}
	provider := access.New(t.access)
	exists, err := provider.ClusterExists(ctx, cluster)
	if err != nil {
		return locatedCluster{}, err
	}

	namesOtherStore := manifest.ConfigBase != "" && manifest.ConfigBase != configBase
	isInManifest := manifest.file != "" && !namesOtherStore
	if !exists && !isInManifest {
		return locatedCluster{}, fmt.Errorf("there is no cluster %s in %s; check the name and the state store", name, storeURL)
	}

	store, err := provider.ClusterStore(ctx, cluster)
	if err != nil {
		return locatedCluster{}, fmt.Errorf("open Quorate's state of %s: %w", name, err)
	}

	return locatedCluster{
		name:     name,
		storeURL: storeURL,
		store:    store,
		manifest: manifest,
		isNew:    !exists,
		caller:   callerIdentity(ctx, provider, cluster.Region),
	}, nil
}

// findConfigBase returns the cluster's manifest, which may be zero, and the URL of its folder in the state store.
func (t *pauseTarget) findConfigBase(ctx context.Context, name string) (manifestSummary, string, error) {
	paths := *t.files
	if len(paths) == 0 {
		paths = []string{"."}
	}

	// With only --state-store, the current folder is not searched.
	var manifest manifestSummary
	if len(*t.files) > 0 || t.stateStore == "" {
		found, err := findManifest(ctx, name, paths)
		if err != nil {
			return manifestSummary{}, "", err
		}
		manifest = found
	}

	configBase := resolveConfigBase(t.stateStore, manifest.ConfigBase, cmp.Or(manifest.file, paths[0]), name)
	if configBase == "" {
		return manifestSummary{}, "", fmt.Errorf(
			"no manifest in %s names the state store of %s; check the name, or give --state-store s3://BUCKET",
			strings.Join(paths, ", "), name)
	}
	return manifest, configBase, nil
}

// callerTimeout is how long STS may delay a pause.
const callerTimeout = 3 * time.Second

// callerIdentity returns the ARN of the AWS caller. It falls back to the local user and host, because pausing must work during an
// outage of STS.
func callerIdentity(ctx context.Context, provider *access.Provider, region string) string {
	ctx, cancel := context.WithTimeout(ctx, callerTimeout)
	defer cancel()
	if arn, err := provider.CallerARN(ctx, region); err == nil {
		return arn
	}
	return localUser() + ", AWS identity unknown"
}

// localUser returns USER@HOST.
func localUser() string {
	name := "unknown"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	return name + "@" + access.Identity("").Host
}
