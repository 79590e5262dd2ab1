package bootfiles

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// encryptionConfigHash matches the hash of the API servers' encryption config in a nodeup configuration.
var encryptionConfigHash = regexp.MustCompile(`(?m)^\s+EncryptionConfigSecretHash: (\S+)$`)

// findEncryptionConfigHash returns the hash of the encryption config in a nodeup configuration, or "" if it has none.
func findEncryptionConfigHash(nodeup string) string {
	match := encryptionConfigHash.FindStringSubmatch(nodeup)
	if match == nil {
		return ""
	}
	return match[1]
}

// addPublic adds the public parts of the keysets and of the encryption config to files. It reads them from the copies that
// Quorate publishes next to the cluster's folder, so that planning needs no private key. It returns the paths of those that have
// changed and must be published. Published parts take precedence over the nodeup configuration, which lags during a rollout and
// is reverted when a rollout fails.
func (f TopologyBuilder) addPublic(
	ctx context.Context, c desired.Cluster, objects []kopsstore.Object, config kopsstore.Object, files map[string]string,
) (unpublished []string, err error) {
	parent, published, err := f.listPublished(ctx, c)
	if err != nil {
		return nil, err
	}

	for _, object := range objects {
		// These two secrets are never read. kops learns only that they exist, and the hash that the nodes already have.
		switch object.Key {
		case topology.CiliumPassword:
			files[object.Key] = ""
		case topology.EncryptionConfig:
			files[object.Key] = findEncryptionConfigHash(files[config.Key])
		}

		name := topology.StoreSecret{Path: object.Key}.PublicPartName()
		if name == "" {
			continue
		}

		current := kopskeys.PublicPath(c.Name, name, object.Digest)
		if slices.ContainsFunc(published, func(part kopsstore.Object) bool { return part.Key == current }) {
			public, err := parent.Read(ctx, current)
			if err != nil {
				return nil, fmt.Errorf("read the public part of %s: %w", name, err)
			}
			files[object.Key] = string(public)
			continue
		}

		// A secret that was never published is known from the nodeup configuration, unless it is newer than that.
		anyVersion := strings.TrimSuffix(kopskeys.PublicPath(c.Name, name, ""), ".yaml")
		hasOlderPart := slices.ContainsFunc(published, func(part kopsstore.Object) bool { return strings.HasPrefix(part.Key, anyVersion) })
		if hasOlderPart || object.LastModified.After(config.LastModified) {
			unpublished = append(unpublished, object.Key)
		}
	}
	return unpublished, nil
}

// listChangedSecrets returns those of the secrets at the used paths that exist, and whose public part must be published.
func (r request) listChangedSecrets(used []string) (secrets []topology.Ref) {
	for _, secretPath := range r.unpublished {
		if slices.Contains(used, secretPath) {
			secrets = append(secrets, topology.StoreSecret{Path: secretPath}.Ref())
		}
	}
	return secrets
}

// listPublished lists the published public parts of the cluster's keysets. It also returns their store, which is the parent of
// the cluster's folder.
func (f TopologyBuilder) listPublished(
	ctx context.Context, c desired.Cluster,
) (parent kopsstore.Store, published []kopsstore.Object, err error) {
	parent, err = f.Stores.Open(ctx, topology.ParentFolder(c.ConfigBase))
	if err != nil {
		return nil, nil, err
	}

	folder := path.Dir(kopskeys.PublicPath(c.Name, "", "")) + "/"
	published, err = parent.Objects(ctx, folder, "")
	if err != nil {
		return nil, nil, fmt.Errorf("list the public parts of the keysets: %w", err)
	}
	return parent, published, nil
}
