package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/topology"
)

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
	change := newLocalChange(cmd, o.access(), cluster, name)
	err = change.editStore(cmd.Context(), url+name, func(ctx context.Context) error {
		return kopskeys.PutSecret(ctx, o.access().WritableBuckets(cluster), url, name, data, o.force)
	})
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
