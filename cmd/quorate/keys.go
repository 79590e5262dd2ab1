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
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/topology"
)

// A storeEditFunc changes keys or secrets in a cluster's state store. choice is the command's first argument. It does not need
// to lock the cluster: like a commit, it only changes the desired state, which a later reconcile applies.
type storeEditFunc func(cmd *cobra.Command, choice string, cluster desired.Cluster) error

// configureStoreEdit makes cmd take one of choices as its first argument, followed by the paths of one cluster's manifests, and call
// edit. Call it after addClusterFlags.
func (o *clusterOptions) configureStoreEdit(cmd *cobra.Command, choices []string, edit storeEditFunc) {
	parsePaths := cmd.Args
	cmd.Use += " " + strings.Join(choices, "|") + " [PATH…]"
	cmd.ValidArgs = choices
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || !slices.Contains(choices, args[0]) {
			return errors.New("the first argument must be one of " + strings.Join(choices, ", "))
		}
		return parsePaths(cmd, args[1:])
	}

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cluster, _, err := o.loadSingleCluster(cmd.Context(), cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		return edit(cmd, args[0], cluster)
	}
}

func secretCommand() *cobra.Command {
	var opts secretOptions
	cmd := &cobra.Command{
		Use:     "secret",
		Short:   "Store a secret in a cluster's state store",
		Example: "  quorate secret encryptionconfig --from encryption.yaml clusters/ha.example.com",
		Long: `Store a secret that a manifest needs but that must not be in Git. The cluster
does not have to exist yet. The next reconcile applies the secret, except for
dockerconfig: instances read that at boot, so replace them by setting
quorate.dev/roll-at.`,
	}

	opts.addClusterFlags(cmd)
	for _, name := range []string{"keys-from-state", "kubeconfig", "proxy"} { // this command never connects to the cluster
		cobra.CheckErr(cmd.Flags().MarkHidden(name))
	}

	cmd.Flags().StringVar(&opts.from, "from", "", "`FILE` with the secret, or - for standard input")
	cmd.Flags().BoolVar(&opts.force, "force", false, "replace the secret if it exists")
	cobra.CheckErr(cmd.MarkFlagRequired("from"))

	opts.configureStoreEdit(cmd, kopskeys.Secrets, opts.putSecret)
	return cmd
}

// secretOptions holds the flags of quorate secret.
type secretOptions struct {
	clusterOptions
	from  string
	force bool
}

// putSecret writes the secret with the given name into the cluster's state store.
func (o *secretOptions) putSecret(cmd *cobra.Command, name string, cluster desired.Cluster) error {
	data, err := o.readSecret(cmd.InOrStdin())
	if err != nil {
		return fmt.Errorf("--from: %w", err)
	}

	url := topology.StoreURL(cluster.ConfigBase, cluster.CustomStores(), "secrets/")
	err = kopskeys.PutSecret(cmd.Context(), o.access().WritableBuckets(cluster), url, name, data, o.force)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s%s exists; --force replaces it, and keeps no copy", url, name)
	}
	if err != nil {
		return fmt.Errorf("%s is not written: %w", name, explainAWSError(err))
	}

	fmt.Fprintln(cmd.OutOrStdout(), "wrote", url+name)
	return nil
}

func (o *secretOptions) readSecret(stdin io.Reader) ([]byte, error) {
	if o.from == "-" {
		return io.ReadAll(stdin)
	}
	return os.ReadFile(o.from)
}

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

	// Some keysets may have been written before an error.
	written, err := kopskeys.Rotate(ctx, o.access().WritableBuckets(cluster), url, o.keyset, runStep)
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

	controlPlane, err := planner.ControlPlane(ctx, planned.Cluster, planned.State.Bindings)
	if err != nil {
		return nil, fmt.Errorf("check the control plane: %w", err)
	}

	// An empty plan is not enough: it is empty as soon as the last old instance is gone. If the replacement then fails, the group
	// rolls back to the old keys.
	allMarks := slices.Collect(maps.Values(planned.State.Facts.Marks))
	isRolling := slices.ContainsFunc(allMarks, func(marks topology.Tags) bool { return marks[topology.TagRolledFrom] != "" })
	if isRolling || !controlPlane.Ready() {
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
