package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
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
quorate.dev/roll-at.

A replaced secret is kept beside the new one, and --from takes the URL of that
copy. If the new one lacks a key that may be in use, the command names the key,
and prints an ID for --confirm.`,
	}

	opts.addClusterFlags(cmd)
	for _, name := range []string{"keys-from-state", "kubeconfig", "proxy"} { // this command never connects to the cluster
		cobra.CheckErr(cmd.Flags().MarkHidden(name))
	}

	cmd.Flags().StringVar(&opts.from, "from", "", "`FILE` with the secret, - for standard input, or the URL of a replaced version")
	cmd.Flags().BoolVar(&opts.force, "force", false, "replace the secret if it exists, and keep a copy")
	cmd.Flags().StringSliceVar(&opts.confirmed, "confirm", nil, "drop a key, by the `ID` that the command prints")
	cobra.CheckErr(cmd.MarkFlagRequired("from"))

	opts.configureStoreEdit(cmd, kopskeys.Secrets, opts.putSecret)
	return cmd
}

// secretOptions holds the flags of quorate secret.
type secretOptions struct {
	clusterOptions
	from      string
	force     bool
	confirmed []string
}

// secretEffects has, by secret, what a dropped key breaks, and when running nodes get a new version.
var secretEffects = map[string]struct{ loss, delay string }{
	kopskeys.EncryptionConfig: {
		loss: "The API servers could no longer read what was written with it, in etcd or in a backup. " +
			"Keep it until every object has been rewritten",
		delay: "running API servers keep the old configuration until the service or quorate apply has replaced them",
	},
	kopskeys.CiliumPassword: {
		loss:  "Nodes with different keys cannot reach each other's pods, unless the new key has the next ID",
		delay: "running nodes keep the old key until the service or quorate apply has updated Cilium's addon",
	},
	kopskeys.DockerConfig: {
		loss:  "New nodes could no longer pull private images from there",
		delay: "running nodes keep the old credentials; before you revoke those, replace the nodes by setting quorate.dev/roll-at",
	},
}

// putSecret writes the secret with the given name into the cluster's state store.
func (o *secretOptions) putSecret(cmd *cobra.Command, name string, cluster desired.Cluster) error {
	ctx := cmd.Context()
	notWritten := func(err error) error { return fmt.Errorf("%s is not written: %w", name, explainAWSError(err)) }

	url := topology.StoreURL(cluster.ConfigBase, cluster.CustomStores(), "secrets/")
	store, err := kopskeys.OpenSecretStore(ctx, o.access().WritableBuckets(cluster), url)
	if err != nil {
		return notWritten(err)
	}

	var data []byte
	switch {
	case o.from == "-":
		data, err = io.ReadAll(cmd.InOrStdin())
	case strings.HasPrefix(o.from, "s3://"):
		data, err = store.ReadCopy(ctx, name, strings.TrimPrefix(o.from, url))
	default:
		data, err = os.ReadFile(o.from)
	}
	if err != nil {
		return fmt.Errorf("--from: %w", explainAWSError(err))
	}

	edit, err := store.Prepare(ctx, name, data, o.force)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s%s exists; --force replaces it, and keeps a copy", url, name)
	}
	if err != nil {
		return notWritten(err)
	}

	isInUse, err := o.mayUseSecrets(ctx, cluster)
	if err != nil {
		return notWritten(err)
	}
	if isInUse && len(edit.Dropped) > 0 {
		request := withConfirmations(cluster, o.confirmed).Confirmations().Request(confirm.DropKey, "replace "+name, edit.Digest)
		if !request.Confirmed {
			message := fmt.Sprintf("%s is not written, because it would drop %s", name, printable.Line(strings.Join(edit.Dropped, ", ")))
			return errorWithHint(message, secretEffects[name].loss+". To drop it now, add --confirm "+request.ID)
		}
	}

	change := newLocalChange(cmd, o.access(), cluster, name)
	if err := change.editStore(ctx, url+name, func(ctx context.Context) error { return store.Write(ctx, edit) }); err != nil {
		return notWritten(err)
	}

	out := cmd.OutOrStdout()
	fmt.Fprintln(out, "wrote", url+name)
	if edit.Copy != "" {
		fmt.Fprintln(out, "the replaced version is kept; to restore it, use --force --from", url+edit.Copy)
	}
	if isChanged := edit.Copy != "" || !edit.Exists; isChanged && isInUse {
		fmt.Fprintln(out, secretEffects[name].delay)
	}
	return nil
}

// mayUseSecrets reports whether any node may have read the cluster's secrets. That is ruled out only if its folder has nothing else:
// the backups of a deleted cluster still need their keys, and other clusters may share a secretStore.
func (o *secretOptions) mayUseSecrets(ctx context.Context, cluster desired.Cluster) (bool, error) {
	if cluster.CustomStores()["secrets"] != "" {
		return true, nil
	}

	folder, err := o.access().Buckets(cluster).Open(ctx, cluster.ConfigBase)
	if err != nil {
		return false, err
	}
	objects, err := folder.Objects(ctx, "", "")
	if err != nil {
		return false, fmt.Errorf("find out whether the cluster exists: %w", err)
	}
	return slices.ContainsFunc(objects, func(object kopsstore.Object) bool { return !strings.HasPrefix(object.Key, "secrets/") }), nil
}
