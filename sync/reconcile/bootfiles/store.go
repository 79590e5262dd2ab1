package bootfiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// addStored reads the state store's files that kops's output depends on into req: the kops version, the manifests, a nodeup
// configuration, the SSH keys, the files that name container images, and the public parts of the keysets.
func (f TopologyBuilder) addStored(ctx context.Context, c desired.Cluster, req *request) error {
	store, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return err
	}
	objects, err := store.Objects(ctx, "", kopsstore.AfterBackups)
	if err != nil {
		return err
	}
	req.objects = objects

	config := nodeupConfig(objects)
	inputs := slices.DeleteFunc(slices.Clone(objects), func(o kopsstore.Object) bool {
		isInputFile := slices.Contains([]string{topology.KopsVersionFile, "config", addonsFile, config.Key}, o.Key)
		isInInputFolder := strings.HasPrefix(o.Key, "instancegroup/") || strings.HasPrefix(o.Key, "pki/ssh/public/")
		return !isInputFile && !isInInputFolder
	})
	texts, err := awsapi.MapConcurrently(ctx, inputs, func(ctx context.Context, o kopsstore.Object) ([]byte, error) {
		return store.Read(ctx, o.Key)
	})
	if err != nil {
		return err
	}
	for i, o := range inputs {
		req.Store[o.Key] = string(texts[i])
	}

	if req.imageFiles, err = discovery.ReadImageFiles(ctx, f.Stores, c.ConfigBase, objects); err != nil {
		return err
	}

	// This comes last, because it needs the nodeup configuration in req.Store.
	req.unpublished, err = f.addPublic(ctx, c, objects, config, req.Store)
	return err
}

// findReplacedAddons returns [desired.Cluster.ReplacedAddons].
func findReplacedAddons(stored []topology.BootFile, rendered map[string]string) map[string]string {
	channel := slices.IndexFunc(stored, func(file topology.BootFile) bool { return file.Path == topology.BootstrapChannel })
	if channel < 0 {
		return nil
	}

	// Only whole words count: dns/a.yaml is not in coredns/a.yaml.
	listed := strings.FieldsFunc(stored[channel].Content, separatesWords)

	replaced := map[string]string{}
	for i, file := range stored {
		// The store also has the manifests of addons that were removed long ago.
		manifest, isAddon := strings.CutPrefix(file.Path, kopsstore.AddonsFolder)
		isInstalled := isAddon && slices.Contains(listed, manifest)
		if !isInstalled && i != channel {
			continue
		}

		if file.Content != rendered[file.Path] {
			replaced[file.Path] = file.Content
		}
	}
	return replaced
}

// nodeupConfig returns the nodeup configuration of the first control-plane group that still exists. That of a deleted group stays
// in the store with old certificates, and is used only if there is no other.
func nodeupConfig(objects []kopsstore.Object) kopsstore.Object {
	var config kopsstore.Object
	for _, object := range slices.Backward(objects) {
		group, isControlPlane := strings.CutPrefix(path.Dir(object.Key), "igconfig/control-plane/")
		if !isControlPlane {
			continue
		}

		exists := slices.ContainsFunc(objects, func(manifest kopsstore.Object) bool { return manifest.Key == "instancegroup/"+group })
		if exists || config.Key == "" {
			config = object
		}
	}
	return config
}

// StoredImage reads an instance group's spec.image from the state store. found is false if the store has no such group.
func StoredImage(
	ctx context.Context, stores kopsstore.Opener, c desired.Cluster, instanceGroup string,
) (image string, found bool, err error) {
	store, err := stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return "", false, err
	}
	text, err := store.Read(ctx, "instancegroup/"+instanceGroup)
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}
	if err != nil {
		return "", false, err
	}

	var group struct {
		Spec struct {
			Image string `json:"image"`
		} `json:"spec"`
	}
	if err := yaml.Unmarshal(text, &group); err != nil {
		return "", false, fmt.Errorf("decode its manifest: %w", err)
	}
	return group.Spec.Image, true, nil
}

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
			if isPublicPart(object.Key, public) {
				files[object.Key] = string(public)
				continue
			}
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

// isPublicPart reports whether the published copy of a secret can be used. A damaged one is published again, as an outdated one is.
func isPublicPart(secretPath string, content []byte) bool {
	if (topology.StoreSecret{Path: secretPath}).Keyset() == "" {
		return len(content) > 0
	}
	_, err := kopskeyset.Parse(content)
	return err == nil
}

// listUnpublishedAddons returns [desired.Cluster.UnpublishedAddons]. It repeats only requests that the context has cached.
func (f TopologyBuilder) listUnpublishedAddons(ctx context.Context, c desired.Cluster) (map[string]topology.AddonCopy, error) {
	store, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return nil, err
	}
	stored, err := store.Objects(ctx, topology.CiliumFolder, "")
	if err != nil {
		return nil, err
	}
	_, published, err := f.listPublished(ctx, c)
	if err != nil {
		return nil, err
	}

	copies := map[string]topology.AddonCopy{}
	for _, object := range stored {
		name := topology.AddonCopyName(object.Digest)
		_, isWanted := c.Topology.Get(topology.StoreFile{Path: object.Key}.Ref())
		if !isWanted || slices.ContainsFunc(published, func(part kopsstore.Object) bool { return strings.HasSuffix(part.Key, name) }) {
			continue
		}

		addon, err := discovery.ReadSecretAddon(ctx, f.Stores, c.ConfigBase, object)
		if err != nil {
			return nil, err
		}
		if !addon.Denied {
			copies[name] = addon.AddonCopy
		}
	}
	return copies, nil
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

// Prefetch reads the state store objects that [TopologyBuilder.Complete] will need into the cache that ctx carries, while AWS is
// still being observed. It ignores errors, which Complete reports later.
func (f TopologyBuilder) Prefetch(ctx context.Context, c desired.Cluster) {
	f = f.withMounts(c)
	home, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return
	}

	readInputs := func() error {
		discarded := request{Request: rendering.Request{Store: map[string]string{}}}
		return f.addStored(ctx, c, &discarded)
	}
	listAddons := func() error {
		_, err := home.Objects(ctx, kopsstore.AddonsFolder, "")
		return err
	}
	listPublished := func() error {
		_, _, err := f.listPublished(ctx, c)
		return err
	}

	reads := []func() error{readInputs, listAddons, listPublished}
	for _, etcd := range []string{"main", "events", "cilium"} {
		if c.HasEtcd(etcd) {
			reads = append(reads, func() error { return f.statEtcdSpec(ctx, c, home, etcd) })
		}
	}

	_ = awsapi.RunConcurrently(reads...)
}

// statEtcdSpec requests the metadata of an etcd cluster's spec. Its backup store may be outside home, the cluster's folder.
func (f TopologyBuilder) statEtcdSpec(ctx context.Context, c desired.Cluster, home kopsstore.Store, etcd string) error {
	folder := strings.TrimPrefix(c.BackupStore(etcd), strings.TrimRight(c.ConfigBase, "/")+"/")
	store, key, err := kopsstore.ResolvePath(ctx, f.Stores, home, folder+kopsstore.EtcdClusterSpecSuffix)
	if err != nil {
		return err
	}

	_, err = store.Stat(ctx, key)
	return err
}
