package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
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
instances.

etcd loses quorum if its members do not trust each other, so a step is refused
until the plan has no changes and the control plane is ready. Repeating a step
changes nothing.`,
	}

	opts.addClusterFlags(cmd)
	cmd.Flags().StringVar(&opts.keyset, "keyset", "", "rotate only this keyset, such as kubernetes-ca or service-account (default: all)")

	opts.configureStoreEdit(cmd, rendering.RotationSteps, opts.rotate)
	return cmd
}

// rotateOptions holds the flags of quorate rotate.
type rotateOptions struct {
	clusterOptions
	keyset string
}

// rotate runs one step of a rotation, and writes the new keysets into the cluster's state store.
func (o *rotateOptions) rotate(cmd *cobra.Command, step string, cluster desired.Cluster) error {
	ctx := cmd.Context()
	url := topology.StoreURL(cluster.ConfigBase, cluster.CustomStores(), "pki/")
	runStep := func(keysets map[string]string) (map[string]string, error) {
		return rotateKeysets(ctx, o.access(), cluster, rendering.Rotation{Step: step, Keysets: keysets})
	}

	var written []string
	change := newLocalChange(cmd, o.access(), cluster, step, cmp.Or(o.keyset, "all"))
	err := change.editStore(ctx, url, func(ctx context.Context) (err error) {
		written, err = kopskeys.Rotate(ctx, o.access().WritableBuckets(cluster), url, o.keyset, runStep)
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

// rotateKeysets runs one step of a rotation with kops, and returns the new keysets. It refuses unless every instance has booted with
// the current keysets.
func rotateKeysets(
	ctx context.Context,
	provider *access.Provider,
	cluster desired.Cluster,
	rotation rendering.Rotation,
) (map[string]string, error) {
	planner, err := provider.Planner(ctx, cluster)
	if err != nil {
		return nil, err
	}

	planned, err := planner.Plan(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("check for pending changes: %w", err)
	}

	if !planned.Plan.Empty() {
		return nil, fmt.Errorf("no keyset is changed while the plan has %s; let the service or quorate apply finish first",
			printable.Count(len(planned.Plan.Changes), "change"))
	}
	if outdated := condition.First(planned.Plan.HeldNotice(), planned.Plan.KarpenterNotice()); outdated.IsSet() {
		return nil, fmt.Errorf("no keyset is changed while nodes may lack the last step of a rotation: %s", outdated)
	}

	controlPlane, err := planner.ControlPlane(ctx, planned.Cluster, planned.State.Bindings, planned.Nodes)
	if err != nil {
		return nil, fmt.Errorf("check the control plane: %w", err)
	}

	// An empty plan is not enough: it is empty as soon as the last old instance is gone. If the replacement then fails, the group
	// rolls back to the old keys.
	allMarks := slices.Collect(maps.Values(planned.State.Facts.Marks))
	mayRollBack := slices.ContainsFunc(allMarks, func(marks groupstatus.Marks) bool { return marks.RolledFrom.IsSet() })
	if mayRollBack || !controlPlane.Ready() {
		return nil, errors.New("no keyset is changed until the last roll has ended and the control plane is ready; run quorate check")
	}

	kops, err := provider.InstalledKopsRenderer()
	if err != nil {
		return nil, err
	}

	// Without this file the version is empty, which selects the default kops.
	versionFile := topology.StoreFile{Path: topology.KopsVersionFile}
	version, _ := topology.Find[topology.StoreFile](planned.Cluster.Topology, versionFile.Ref())
	return kops.Rotate(ctx, version.Content, rotation)
}
