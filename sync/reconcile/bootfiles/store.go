package bootfiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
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

	if req.imageFiles, err = discovery.ReadImageFiles(ctx, store, objects); err != nil {
		return err
	}

	// This comes last, because it needs the nodeup configuration in req.Store.
	req.unpublished, err = f.addPublic(ctx, c, objects, config, req.Store)
	return err
}

// findReplacedAddons returns [desired.Cluster.ReplacedAddons], without Cilium's IPsec keys.
func findReplacedAddons(stored []topology.BootFile, rendered map[string]string) map[string]string {
	channel := slices.IndexFunc(stored, func(file topology.BootFile) bool { return file.Path == topology.BootstrapChannel })
	if channel < 0 {
		return nil
	}

	replaced := map[string]string{}
	for i, file := range stored {
		// The store also has the manifests of addons that were removed long ago.
		manifest, isAddon := strings.CutPrefix(file.Path, kopsstore.AddonsFolder)
		isInstalled := isAddon && strings.Contains(stored[channel].Content, manifest)
		if !isInstalled && i != channel {
			continue
		}

		if strings.HasPrefix(file.Path, topology.CiliumFolder) {
			file.Content = topology.WithIPsecKeys(file.Content, file.Content, topology.NoIPsecKeys)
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
