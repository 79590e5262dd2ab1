package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

func rotateCommand() *cobra.Command {
	var opts rotateOptions
	cmd := &cobra.Command{
		Use:     "rotate",
		Short:   "Rotate a cluster's certificate authorities, one step at a time",
		Example: "  quorate rotate add clusters/ha.example.com --keyset kubernetes-ca",
		Long: `Rotate keysets in three steps: add creates a new key pair and trusts it, promote
makes it the signing key, and distrust stops trusting the older ones. Each step
only edits the state store; the service or quorate apply then replaces the
instances. quorate.dev/rotate-keys does the same by a commit.

etcd loses quorum if its members do not trust each other, so a step is refused
until every node has the last one and the control plane is ready. Repeating a
step changes nothing.

Pods keep their tokens for up to a day, so distrust of service-account is
refused for that long. If the key has leaked, give --confirm the ID in the
refusal.`,
	}

	opts.addClusterFlags(cmd)
	cmd.Flags().StringVar(&opts.keyset, "keyset", "", "rotate only this keyset, such as kubernetes-ca or service-account (default: all)")
	addConfirmFlag(cmd, &opts.confirmed)

	var steps []string
	for _, step := range kopskeyset.Steps {
		steps = append(steps, string(step))
	}
	opts.configureStoreEdit(cmd, steps, opts.rotate)
	return cmd
}

// rotateOptions holds the flags of quorate rotate.
type rotateOptions struct {
	clusterOptions
	keyset    string
	confirmed []string
}

// rotate runs one step of a rotation, and writes the new keysets into the cluster's state store.
func (o *rotateOptions) rotate(cmd *cobra.Command, step string, cluster desired.Cluster) error {
	url := topology.StoreURL(cluster.ConfigBase, cluster.CustomStores(), "pki/")

	var written []string
	change := newLocalChange(cmd, o.access(), cluster, step, cmp.Or(o.keyset, "all"))
	err := change.editStore(cmd.Context(), url, func(ctx context.Context) (err error) {
		written, err = o.writeStep(ctx, kopskeyset.Step(step), cluster)
		return err
	})

	// Some keysets may have been written before an error.
	for _, name := range written {
		fmt.Fprintln(cmd.OutOrStdout(), "wrote", name)
	}
	if err != nil {
		return explainAWSError(err)
	}

	if len(written) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "no keyset has a key pair to", step)
	} else {
		fmt.Fprintln(cmd.OutOrStdout(), "next: let the service or quorate apply replace the instances")
	}
	return nil
}

// writeStep returns the keysets that it wrote, even beside an error.
func (o *rotateOptions) writeStep(ctx context.Context, step kopskeyset.Step, cluster desired.Cluster) ([]string, error) {
	planner, err := o.access().Planner(ctx, cluster)
	if err != nil {
		return nil, err
	}
	planned, err := planner.Plan(ctx, withConfirmations(cluster, o.confirmed))
	if err != nil {
		return nil, fmt.Errorf("check for pending changes: %w", err)
	}

	write, err := planner.PlanRotationStep(ctx, planned, step, o.keyset)
	if err != nil || !write.IsSet() {
		return nil, err
	}

	written, err := o.access().RotateKeys(ctx, cluster, write)
	if err == nil && len(written) < len(write.From) {
		err = errors.New("another writer changed a keyset meanwhile; run quorate status")
	}
	return written, err
}
