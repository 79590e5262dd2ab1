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

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/topology"
)

// An edit changes what a cluster's state store has and Git must not. Like a commit it needs no lease: it says what is
// wanted, and a reconcile carries that out.
type edit func(ctx context.Context, word string, cluster desired.Cluster, stores *kopsstore.Buckets) error

// edits gives a command with the flags of a cluster its arguments: one of the words, then the paths of one cluster's manifests.
func (x *chosen) edits(c *cobra.Command, words []string, do edit) *cobra.Command {
	paths := c.Args
	c.Use += " " + strings.Join(words, "|") + " [PATH…]"
	c.ValidArgs, c.Args = words, func(c *cobra.Command, args []string) error {
		if len(args) == 0 || !slices.Contains(words, args[0]) {
			return errors.New("the first argument must be one of " + strings.Join(words, ", "))
		}
		return paths(c, args[1:])
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		cluster, _, err := x.cluster(c.Context(), c.ErrOrStderr())
		if err != nil {
			return err
		}
		return do(c.Context(), args[0], cluster, x.access().WritableBuckets(cluster))
	}
	return c
}

func secretCommand() *cobra.Command {
	var x chosen
	c := &cobra.Command{
		Use:     "secret",
		Short:   "Store a secret in a cluster's state store",
		Example: "  quorate secret encryptionconfig --from encryption.yaml clusters/ha.example.com",
		Long: `Store a secret that a manifest needs but that must not be in Git. The cluster
does not have to exist yet. The next reconcile applies the secret, except for
dockerconfig: instances read that at boot, so replace them by setting
quorate.dev/roll-at.`,
	}
	x.clusterFlags(c)
	cobra.CheckErr(errors.Join(c.Flags().MarkHidden("keys-from-state"), c.Flags().MarkHidden("kubeconfig"), c.Flags().MarkHidden("proxy"))) // it asks no instance
	from := c.Flags().String("from", "", "`FILE` with the secret, or - for standard input")
	force := c.Flags().Bool("force", false, "replace the secret if it exists")
	cobra.CheckErr(c.MarkFlagRequired("from"))
	return x.edits(c, kopskeys.Secrets, func(ctx context.Context, name string, cluster desired.Cluster, stores *kopsstore.Buckets) error {
		data, err := os.ReadFile(*from)
		if *from == "-" {
			data, err = io.ReadAll(c.InOrStdin())
		}
		if err != nil {
			return fmt.Errorf("--from: %w", err)
		}
		url := topology.StoreURL(cluster.ConfigBase, cluster.Elsewhere(), "secrets/")
		if err := kopskeys.PutSecret(ctx, stores, url, name, data, *force); errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%s%s exists; --force replaces it, and keeps no copy", url, name)
		} else if err != nil {
			return fmt.Errorf("%s is not written: %w", name, explained(err))
		}
		fmt.Fprintln(c.OutOrStdout(), "wrote", url+name)
		return nil
	})
}

func rotateCommand() *cobra.Command {
	var x chosen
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
	x.clusterFlags(c)
	only := c.Flags().String("keyset", "", "rotate only this keyset, such as kubernetes-ca or service-account (default: all)")
	return x.edits(c, rendering.RotationSteps, func(ctx context.Context, step string, cluster desired.Cluster, stores *kopsstore.Buckets) error {
		url := topology.StoreURL(cluster.ConfigBase, cluster.Elsewhere(), "pki/")
		written, err := kopskeys.Rotate(ctx, stores, url, *only, func(keysets map[string]string) (map[string]string, error) {
			return rotateKeysets(ctx, x.access(), cluster, rendering.Rotation{Step: step, Keysets: keysets})
		})
		for _, name := range written {
			fmt.Fprintln(c.OutOrStdout(), "wrote", name)
		}
		if err != nil {
			return explained(err)
		}
		if len(written) == 0 {
			fmt.Fprintln(c.OutOrStdout(), "no keyset has a key pair to", step)
		} else {
			fmt.Fprintln(c.OutOrStdout(), "next: let the service or quorate apply replace the instances")
		}
		return nil
	})
}

// rotateKeysets takes a step only if every instance has booted with the keysets as they are.
func rotateKeysets(ctx context.Context, provider *access.Provider, cluster desired.Cluster, rotation rendering.Rotation) (map[string]string, error) {
	planner, err := provider.Planner(ctx, cluster)
	if err != nil {
		return nil, err
	}
	planned, err := planner.Plan(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if !planned.Plan.Empty() {
		return nil, fmt.Errorf("no keyset is changed while the plan has %s; let the service or quorate apply finish first", printable.Count(len(planned.Plan.Changes), "change"))
	}
	status, err := planner.Status(ctx, planned.Cluster, planned.State.Bindings)
	if err != nil {
		return nil, err
	}
	// The plan is empty once the last old instance is gone. If its successor fails, the group steps back to the old keys.
	rolls := func(marks topology.Tags) bool { return marks[topology.TagRolledFrom] != "" }
	if !status.Ready() || slices.ContainsFunc(slices.Collect(maps.Values(planned.State.Facts.Marks)), rolls) {
		return nil, errors.New("no keyset is changed until the last roll has ended and the control plane is ready; run quorate check")
	}
	kops, err := provider.KopsProgram()
	if err != nil {
		return nil, err
	}
	version, _ := topology.Find[topology.StoreFile](planned.Cluster.Topology, topology.StoreFile{Path: topology.KopsVersionFile}.Ref())
	return kops.Rotate(ctx, version.Content, rotation)
}
