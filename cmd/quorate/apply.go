package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sync"
)

func applyCommand() *cobra.Command {
	var selected selection
	var opts applyOptions
	cmd := &cobra.Command{
		Use:   "apply [CLUSTER] [PATH…]",
		Short: "Apply manifests to AWS, and wait until the clusters are ready",
		Example: `  quorate apply clusters/ha.example.com
  quorate apply clusters --cluster ha.example.com --yes`,
		Long: fmt.Sprintf(`Print the plan, ask for confirmation, and apply it, one cluster at a time, until
AWS matches the manifests and the cluster is healthy. While it waits (for AWS, a
zone or etcd), it prints why. Like quorate run, it logs each write to AWS and
each halt to standard error; --log-level warn leaves out the writes.

Answering yes, or --yes, confirms a first plan. A restore, the retry of a halted
rollout and the correction of reported drift each need the ID that the plan
prints, in --confirm or in quorate.dev/confirm.

It obeys the approvals, freezes, windows, order and limits in quorate.yaml. If
one holds a plan back, it fails, and prints an ID that passes. A change has its
approvals if a service has found them, or if the Git host of --repo shows them.

If a service manages the cluster, the command waits until that is idle, and its
changes reach the audit log. A clone that lacks the service's commit needs the
ID that the command prints, in --confirm.

Stopping it at any point loses nothing: run it again to continue. Exits %d on
success, and %d if a step failed, a change is forbidden, or there was no progress
for the time given by --progress-deadline.`, exitOK, exitFailure),
	}

	selected.addFlags(cmd)
	cmd.Flags().BoolVarP(&opts.yes, "yes", "y", false, "apply without asking for confirmation")
	addConfirmFlag(cmd, &opts.confirmed)
	cmd.Flags().DurationVar(&opts.interval, "interval", 5*time.Second, "shortest interval between reconciles while waiting")
	cmd.Flags().DurationVar(&opts.progressDeadline, "progress-deadline", 20*time.Minute, "give up after this long without progress")
	addApprovalFlags(cmd, &opts.repository)
	accessConfig := addAccessFlags(cmd, keysByDefault)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		runner, err := newApplier(cmd, opts, accessConfig())
		if err != nil {
			return err
		}

		clusters, warnings, err := selected.loadClusters(cmd.Context(), cmd.ErrOrStderr())
		if err != nil {
			return err
		}

		sortByEnvironment(clusters)
		var changes []localChange
		for _, cluster := range clusters {
			changes = append(changes, newLocalChange(cmd, runner.service.Access(), cluster))
		}

		for _, change := range changes {
			if err := runner.applyCluster(cmd.Context(), change, selected.files[change.cluster.Name], warnings); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

// applyOptions holds the flags of quorate apply and quorate restore.
type applyOptions struct {
	yes              bool
	confirmed        []string // the IDs in --confirm
	interval         time.Duration
	progressDeadline time.Duration
	// repository is where approvals are looked up. It is zero without --repo.
	repository sync.RepositoryConfig
}

// planConfirmations returns the IDs in --confirm that are for the plan. [localChange] uses the others.
func (o applyOptions) planConfirmations() []string {
	return slices.DeleteFunc(slices.Clone(o.confirmed), func(id string) bool {
		action, _ := confirm.ActionOf(id)
		return action == confirm.ApplyStale || action == confirm.ApplyUnapproved
	})
}

func addConfirmFlag(cmd *cobra.Command, ids *[]string) {
	cmd.Flags().StringSliceVar(ids, "confirm", nil,
		"confirm one action by the `ID` that the plan prints, as quorate.dev/confirm does; can be repeated")
}

// withConfirmations returns a copy of cluster with ids added, as if they were in the annotation quorate.dev/confirm. Each ID
// approves one risky action that a plan has printed.
func withConfirmations(cluster desired.Cluster, ids []string) desired.Cluster {
	cluster.Policy.Confirm = slices.Concat(cluster.Policy.Confirm, ids)
	return cluster
}
