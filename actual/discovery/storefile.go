package discovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// ObserveStore returns state with the cluster's files and secrets from the kops state store added. base is the URL of the cluster's
// folder. It makes two list calls, one stat for each desired file that the lists do not cover, and one read for each file that
// differs from the desired content. It never reads secrets, and removes the IPsec keys from the Cilium addon after reading it.
func ObserveStore(ctx context.Context, stores kopsstore.Opener, base string, want topology.Topology, state actual.State) (actual.State, error) {
	observer := storeObserver{
		stores:   stores,
		base:     base,
		want:     want,
		state:    state,
		found:    map[string]kopsstore.Object{},
		contents: map[string]string{},
	}

	if err := observer.readStore(ctx); err != nil {
		return actual.State{}, fmt.Errorf("observe the state store: %w", err)
	}
	return observer.buildState(base)
}

// completedSpec is the file in which kops stores the cluster's spec with all its defaults.
const completedSpec = "cluster-completed.spec"

// A storeObserver is the working state of one call to [ObserveStore].
type storeObserver struct {
	stores       kopsstore.Opener
	base         string
	clusterStore kopsstore.Store
	want         topology.Topology
	state        actual.State
	// found has the metadata of the existing objects, and contents has the content of the relevant ones. Both are keyed by the
	// path relative to the cluster's folder, or by the URL for a file outside it.
	found    map[string]kopsstore.Object
	contents map[string]string
}

// readStore fills in found and contents. Its errors need no wrapping, because the store's own name the action and the URL.
func (s *storeObserver) readStore(ctx context.Context) error {
	store, err := s.stores.Open(ctx, s.base)
	if err != nil {
		return err
	}
	s.clusterStore = store

	// Both are tried, so that a user sees all missing permissions at once.
	listErr := s.listObjects(ctx)
	statErr := s.statUnlisted(ctx)
	if err := errors.Join(listErr, statErr); err != nil {
		return err
	}
	return s.readContents(ctx)
}

// listObjects lists the cluster's folder in two ranges, to skip the backups that sort between them.
func (s *storeObserver) listObjects(ctx context.Context) error {
	type keyRange struct{ prefix, after string }
	ranges := []keyRange{{prefix: kopsstore.AddonsFolder}, {after: kopsstore.AfterBackups}}
	objects, err := fetchLists(ctx, ranges, func(ctx context.Context, keys keyRange) ([]kopsstore.Object, error) {
		return s.clusterStore.Objects(ctx, keys.prefix, keys.after)
	})
	if err != nil {
		return err
	}

	for _, object := range objects {
		s.found[object.Key] = object
	}
	return nil
}

// isListed reports whether [storeObserver.listObjects] covers a path.
func isListed(path string) bool {
	if isURL := strings.Contains(path, "://"); isURL {
		return false
	}
	return strings.HasPrefix(path, kopsstore.AddonsFolder) || path > kopsstore.AfterBackups
}

// statUnlisted reads the metadata of each desired file that [storeObserver.listObjects] does not cover.
func (s *storeObserver) statUnlisted(ctx context.Context) error {
	var paths []string
	for _, file := range topology.Of[topology.StoreFile](s.want) {
		if !isListed(file.Path) {
			paths = append(paths, file.Path)
		}
	}

	objects, err := fetchByKey(ctx, paths, s.statFile)
	if err != nil {
		return err
	}

	for path, object := range objects {
		if object != nil {
			s.found[path] = *object
		}
	}
	return nil
}

// statFile returns the metadata of a file, or nil if it does not exist.
func (s *storeObserver) statFile(ctx context.Context, path string) (*kopsstore.Object, error) {
	store, key, err := kopsstore.ResolvePath(ctx, s.stores, s.clusterStore, path)
	if err != nil {
		return nil, err
	}

	object, err := store.Stat(ctx, key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &object, nil
}

// readContents fills in contents. It only downloads a file if its digest differs from that of the desired content.
func (s *storeObserver) readContents(ctx context.Context) error {
	wanted := s.wantedContents()

	var changed, ciliumAddons []string
	for _, path := range slices.Sorted(maps.Keys(wanted)) {
		object, exists := s.found[path]
		if !exists {
			continue
		}

		switch {
		case object.Digest == kopsstore.DigestOf([]byte(wanted[path])):
			s.contents[path] = wanted[path]
		case strings.HasPrefix(path, topology.CiliumFolder):
			ciliumAddons = append(ciliumAddons, path)
		default:
			changed = append(changed, path)
		}
	}

	texts, err := fetchByKey(ctx, changed, s.readFile)
	if err != nil {
		return err
	}

	maps.Copy(s.contents, texts)

	// These come last, because they are checked against the channel.
	for _, path := range ciliumAddons {
		addon, err := ReadSecretAddon(ctx, s.stores, s.base, s.found[path])
		if err != nil {
			return err
		}
		if addon.Hash == "" {
			addon.AddonCopy = s.inferCiliumAddon(path, wanted)
		}
		s.addCiliumAddon(path, addon.AddonCopy)
	}
	return nil
}

// wantedContents returns the files whose content the plan needs, by path, each with its desired content.
func (s *storeObserver) wantedContents() map[string]string {
	wanted := map[string]string{}
	for _, file := range topology.Of[topology.StoreFile](s.want) {
		if file.Pending == "" || file.Path == completedSpec { // the guards compare the spec before its keys exist
			wanted[file.Path] = file.Content
		}
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](s.want) {
		for _, file := range group.BootFiles {
			wanted[file.Path] = file.Content
		}
	}
	if len(wanted) == 0 {
		return nil
	}

	// The manifest of a removed group shows the resources that it owns.
	for path := range s.found {
		if _, known := wanted[path]; !known && strings.HasPrefix(path, groupFolder) {
			wanted[path] = ""
		}
	}
	return wanted
}

func (s *storeObserver) readFile(ctx context.Context, path string) (string, error) {
	store, key, err := kopsstore.ResolvePath(ctx, s.stores, s.clusterStore, path)
	if err != nil {
		return "", err
	}

	text, err := store.Read(ctx, key)
	if err != nil {
		return "", err
	}
	return string(text), nil
}

// buildState returns a copy of the AWS state with the observed files and secrets added.
func (s *storeObserver) buildState(base string) (actual.State, error) {
	resources := append(s.storeSecrets(), s.storeFiles()...)
	for _, resource := range s.state.Topology.All() {
		if group, ok := resource.(topology.AutoScalingGroup); ok {
			resource = s.withBootFiles(group)
		}
		resources = append(resources, resource)
	}

	combined, err := topology.New(resources...)
	if err != nil {
		return actual.State{}, fmt.Errorf("add the state store's files to the observed resources: %w", err)
	}

	state := s.state
	state.Topology = combined
	state.Instances = s.withKubernetesVersions(state)

	state.Bindings = state.Bindings.Clone()
	state.Bindings[topology.Ref{Kind: topology.KindStateStore}] = base
	for ref := range state.Topology.All() {
		if ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret {
			state.Bindings[ref] = ref.Name
		}
	}
	return state, nil
}

// groupFolder has the manifest of each instance group. kops deletes one with its group.
const groupFolder = "instancegroup/"

// storeFiles returns the desired files that exist. If any instance group manifest or SSH key is desired, it also returns those
// that are no longer desired.
func (s *storeObserver) storeFiles() []topology.Resource {
	var found []topology.Resource
	wanted := map[string]bool{}
	wantsGroups := false
	wantsKey := false
	for _, file := range topology.Of[topology.StoreFile](s.want) {
		wanted[file.Path] = true
		wantsGroups = wantsGroups || strings.HasPrefix(file.Path, groupFolder)
		wantsKey = wantsKey || strings.HasPrefix(file.Path, topology.SSHKeyFolder)
		if _, exists := s.found[file.Path]; exists {
			found = append(found, topology.StoreFile{Path: file.Path, Content: s.contents[file.Path], Ownership: topology.Owned})
		}
	}

	for _, path := range slices.Sorted(maps.Keys(s.found)) {
		isGroup := wantsGroups && strings.HasPrefix(path, groupFolder)
		isKey := wantsKey && strings.HasPrefix(path, topology.SSHKeyFolder)
		if !wanted[path] && (isGroup || isKey) {
			found = append(found, topology.StoreFile{Path: path, Content: s.contents[path], Ownership: topology.Owned})
		}
	}
	return found
}

// withBootFiles returns the group with the state store files that its instances read at boot, and the Kubernetes version that
// those files specify. The version is only set if the files match the group's user data, because an interrupted rollout can leave
// the files of a different template version.
func (s *storeObserver) withBootFiles(group topology.AutoScalingGroup) topology.AutoScalingGroup {
	wanted, _ := topology.Find[topology.AutoScalingGroup](s.want, group.Ref())
	for _, file := range wanted.BootFiles {
		if text, exists := s.contents[file.Path]; exists {
			group.BootFiles = append(group.BootFiles, topology.BootFile{Path: file.Path, Content: text})
		}
	}

	if version := topology.BootVersion(group.BootFiles); version != "" && group.HasMatchingBootConfig() {
		group.KubernetesVersion = version
	}
	return group
}

// withKubernetesVersions returns the instances of state. An instance that was launched from its group's current template
// version gets the group's Kubernetes version.
func (s *storeObserver) withKubernetesVersions(state actual.State) []topology.Instance {
	instances := slices.Clone(state.Instances)
	for i, instance := range instances {
		group, _ := topology.Find[topology.AutoScalingGroup](state.Topology, instance.Group)
		bootedFromGroupFiles := instance.Template == group.Template && len(group.BootFiles) > 0
		if instance.KubernetesVersion == "" && bootedFromGroupFiles {
			instances[i].KubernetesVersion = group.KubernetesVersion
		}
	}
	return instances
}
