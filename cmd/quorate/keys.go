package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/topology"
)

// A storeEditFunc changes keys or secrets in a cluster's state store. choice is the command's first argument. It does not need
// to lock the cluster: like a commit, it only changes the desired state, which a later reconcile applies.
type storeEditFunc func(ctx context.Context, choice string, cluster desired.Cluster, stores *kopsstore.Buckets) error

// configureStoreEdit makes c take one of choices as its first argument, followed by the paths of one cluster's manifests, and call
// edit. Call it after addClusterFlags.
func (x *clusterOptions) configureStoreEdit(c *cobra.Command, choices []string, edit storeEditFunc) *cobra.Command {
	parsePaths := c.Args
	c.Use += " " + strings.Join(choices, "|") + " [PATH…]"
	c.ValidArgs = choices
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 || !slices.Contains(choices, args[0]) {
			return errors.New("the first argument must be one of " + strings.Join(choices, ", "))
		}
		return parsePaths(c, args[1:])
	}

	c.RunE = func(c *cobra.Command, args []string) error {
		cluster, _, err := x.loadSingleCluster(c.Context(), c.ErrOrStderr())
		if err != nil {
			return err
		}
		return edit(c.Context(), args[0], cluster, x.access().WritableBuckets(cluster))
	}
	return c
}

func secretCommand() *cobra.Command {
	var x clusterOptions
	c := &cobra.Command{
		Use:     "secret",
		Short:   "Store a secret in a cluster's state store",
		Example: "  quorate secret encryptionconfig --from encryption.yaml clusters/ha.example.com",
		Long: `Store a secret that a manifest needs but that must not be in Git. The cluster
does not have to exist yet. The next reconcile applies the secret, except for
dockerconfig: instances read that at boot, so replace them by setting
quorate.dev/roll-at.`,
	}

	x.addClusterFlags(c)
	for _, name := range []string{"keys-from-state", "kubeconfig", "proxy"} { // this command never connects to the cluster
		cobra.CheckErr(c.Flags().MarkHidden(name))
	}
	from := c.Flags().String("from", "", "`FILE` with the secret, or - for standard input")
	force := c.Flags().Bool("force", false, "replace the secret if it exists")
	cobra.CheckErr(c.MarkFlagRequired("from"))

	return x.configureStoreEdit(c, kopskeys.Secrets,
		func(ctx context.Context, name string, cluster desired.Cluster, stores *kopsstore.Buckets) error {
			data, err := os.ReadFile(*from)
			if *from == "-" {
				data, err = io.ReadAll(c.InOrStdin())
			}
			if err != nil {
				return fmt.Errorf("--from: %w", err)
			}

			url := topology.StoreURL(cluster.ConfigBase, cluster.CustomStores(), "secrets/")
			err = kopskeys.PutSecret(ctx, stores, url, name, data, *force)
			if errors.Is(err, fs.ErrExist) {
				return fmt.Errorf("%s%s exists; --force replaces it, and keeps no copy", url, name)
			}
			if err != nil {
				return fmt.Errorf("%s is not written: %w", name, explainAWSError(err))
			}

			fmt.Fprintln(c.OutOrStdout(), "wrote", url+name)
			return nil
		})
}

func rotateCommand() *cobra.Command {
	var x clusterOptions
	c := &cobra.Command{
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
	x.addClusterFlags(c)
	keyset := c.Flags().String("keyset", "", "rotate only this keyset, such as kubernetes-ca or service-account (default: all)")

	return x.configureStoreEdit(c, rendering.RotationSteps,
		func(ctx context.Context, step string, cluster desired.Cluster, stores *kopsstore.Buckets) error {
			url := topology.StoreURL(cluster.ConfigBase, cluster.CustomStores(), "pki/")
			written, err := kopskeys.Rotate(ctx, stores, url, *keyset, func(keysets map[string]string) (map[string]string, error) {
				return rotateKeysets(ctx, x.access(), cluster, rendering.Rotation{Step: step, Keysets: keysets})
			})

			// Some keysets may have been written before an error.
			for _, name := range written {
				fmt.Fprintln(c.OutOrStdout(), "wrote", name)
			}
			if err != nil {
				return explainAWSError(err)
			}

			if len(written) == 0 {
				fmt.Fprintln(c.OutOrStdout(), "no keyset has a key pair to", step)
			} else {
				fmt.Fprintln(c.OutOrStdout(), "next: let the service or quorate apply replace the instances")
			}
			return nil
		})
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
		return nil, err
	}

	if !planned.Plan.Empty() {
		return nil, fmt.Errorf("no keyset is changed while the plan has %s; let the service or quorate apply finish first",
			printable.Count(len(planned.Plan.Changes), "change"))
	}
	if outdated := condition.First(planned.Plan.HeldNotice(), planned.Plan.KarpenterNotice()); outdated.IsSet() {
		return nil, fmt.Errorf("no keyset is changed while nodes may lack the last step of a rotation: %s", outdated)
	}

	status, err := planner.ControlPlane(ctx, planned.Cluster, planned.State.Bindings)
	if err != nil {
		return nil, err
	}
	// An empty plan is not enough: it is empty as soon as the last old instance is gone. If the replacement then fails, the group
	// rolls back to the old keys.
	isRolling := func(marks topology.Tags) bool { return marks[topology.TagRolledFrom] != "" }
	if !status.Ready() || slices.ContainsFunc(slices.Collect(maps.Values(planned.State.Facts.Marks)), isRolling) {
		return nil, errors.New("no keyset is changed until the last roll has ended and the control plane is ready; run quorate check")
	}

	kops, err := provider.InstalledKopsRenderer()
	if err != nil {
		return nil, err
	}
	version, _ := topology.Find[topology.StoreFile](planned.Cluster.Topology, topology.StoreFile{Path: topology.KopsVersionFile}.Ref())
	return kops.Rotate(ctx, version.Content, rotation)
}
