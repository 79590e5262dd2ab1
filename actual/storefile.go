package actual

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/topology"
)

// IsEtcdCreated reports whether etcd-manager has created the etcd cluster whose backup store is at the URL backups.
func IsEtcdCreated(ctx context.Context, stores kopsstore.Opener, backups string) (bool, error) {
	store, err := stores.Open(ctx, backups)
	if err != nil {
		return false, err
	}

	if _, err = store.Stat(ctx, "control/etcd-cluster-created"); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// ObserveStore returns state with the cluster's files and secrets from the kops state store added. base is the URL of the cluster's
// folder. It makes two list calls, one stat for each desired file that the lists do not cover, and one read for each file that
// differs from the desired content. It never reads secrets, and removes the IPsec keys from the Cilium addon after reading it.
func ObserveStore(ctx context.Context, stores kopsstore.Opener, base string, want topology.Topology, state State) (State, error) {
	observer := storeObserver{
		stores:   stores,
		want:     want,
		state:    state,
		found:    map[string]kopsstore.Object{},
		contents: map[string]string{},
	}

	var err error
	observer.clusterStore, err = stores.Open(ctx, base)
	if err == nil {
		err = errors.Join(observer.listObjects(ctx), observer.statUnlisted(ctx))
	}
	if err == nil {
		err = observer.readContents(ctx)
	}
	if err != nil {
		return State{}, fmt.Errorf("observe the state store: %w", err)
	}

	return observer.buildState(base)
}

const completedSpec = "cluster-completed.spec"

// A storeObserver is the working state of one call to [ObserveStore].
type storeObserver struct {
	stores       kopsstore.Opener
	clusterStore kopsstore.Store
	want         topology.Topology
	state        State
	// found has the metadata of the existing objects, and contents has the content of the relevant ones. Both are keyed by the
	// path relative to the cluster's folder, or by the URL for a file outside it.
	found    map[string]kopsstore.Object
	contents map[string]string
}

// listObjects lists the cluster's folder in two ranges, to skip the backups that sort between them.
func (s *storeObserver) listObjects(ctx context.Context) error {
	type keyRange struct{ prefix, after string }
	ranges := []keyRange{{kopsstore.AddonsFolder, ""}, {"", kopsstore.AfterBackups}}
	lists, err := awsapi.MapConcurrently(ctx, ranges, func(ctx context.Context, r keyRange) ([]kopsstore.Object, error) {
		return s.clusterStore.Objects(ctx, r.prefix, r.after)
	})
	for _, o := range slices.Concat(lists...) {
		s.found[o.Key] = o
	}
	return err
}

// isListed reports whether [storeObserver.listObjects] covers a path.
func isListed(path string) bool {
	return !strings.Contains(path, "://") && (strings.HasPrefix(path, kopsstore.AddonsFolder) || path > kopsstore.AfterBackups)
}

// statUnlisted reads the metadata of each desired file that [storeObserver.listObjects] does not cover.
func (s *storeObserver) statUnlisted(ctx context.Context) error {
	var paths []string
	for _, f := range topology.Of[topology.StoreFile](s.want) {
		if !isListed(f.Path) {
			paths = append(paths, f.Path)
		}
	}

	objects, err := awsapi.MapConcurrently(ctx, paths, func(ctx context.Context, path string) (*kopsstore.Object, error) {
		store, key, err := kopsstore.ResolvePath(ctx, s.stores, s.clusterStore, path)
		if err != nil {
			return nil, err
		}
		object, err := store.Stat(ctx, key)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return &object, err
	})

	for i, o := range objects {
		if o != nil {
			s.found[paths[i]] = *o
		}
	}
	return err
}

// readContents fills in contents. It only downloads a file if its digest differs from that of the desired content.
func (s *storeObserver) readContents(ctx context.Context) error {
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
	for path := range s.found {
		if _, known := wanted[path]; !known && strings.HasPrefix(path, groupFolder) && len(wanted) > 0 {
			wanted[path] = "" // read the manifest of a removed group, which shows the resources that it owns
		}
	}

	var changed []string
	for _, path := range slices.Sorted(maps.Keys(wanted)) {
		switch object, exists := s.found[path]; {
		case !exists:
		case object.Digest == kopsstore.DigestOf([]byte(wanted[path])):
			s.contents[path] = wanted[path]
		default:
			changed = append(changed, path)
		}
	}

	texts, err := fetchByKey(ctx, changed, func(ctx context.Context, path string) (string, error) {
		store, key, err := kopsstore.ResolvePath(ctx, s.stores, s.clusterStore, path)
		if err != nil {
			return "", err
		}
		text, err := store.Read(ctx, key)
		return string(text), err
	})
	maps.Copy(s.contents, texts)
	s.hideIPsecKeys()
	return err
}

// hideIPsecKeys replaces the IPsec keys in the Cilium addon with a placeholder before any other code sees them. If the keys are
// outdated, it uses a different placeholder, so that the plan rewrites the addon. The keys are outdated if the secret is newer
// than the addon, or if kops's bootstrap channel does not have the addon's hash.
func (s *storeObserver) hideIPsecKeys() {
	for path, addon := range s.contents {
		if !strings.HasPrefix(path, topology.CiliumFolder) {
			continue
		}

		keys := topology.NoIPsecKeys
		channel := s.contents[topology.BootstrapChannel]
		isSecretNewer := s.found[topology.CiliumPassword].LastModified.After(s.found[path].LastModified)
		if isSecretNewer || topology.WithIPsecKeys(channel, addon, keys) == channel {
			keys = "stringData:\n  keys: older-than-the-secret\n"
		}

		s.contents[path] = topology.WithIPsecKeys(addon, addon, keys)
		s.contents[topology.BootstrapChannel] = topology.WithIPsecKeys(channel, addon, keys)
	}
}

// buildState returns a copy of the AWS state with the observed files and secrets added.
func (s *storeObserver) buildState(base string) (State, error) {
	resources := append(s.storeSecrets(), s.storeFiles()...)
	for _, r := range s.state.Topology.All() {
		if group, ok := r.(topology.AutoScalingGroup); ok {
			r = s.withBootFiles(group)
		}
		resources = append(resources, r)
	}

	state := s.state
	var err error
	if state.Topology, err = topology.New(resources...); err != nil {
		return State{}, fmt.Errorf("the state store does not fit: %w", err)
	}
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
	for _, f := range wanted.BootFiles {
		if text, exists := s.contents[f.Path]; exists {
			group.BootFiles = append(group.BootFiles, topology.BootFile{Path: f.Path, Content: text})
		}
	}

	if version := topology.BootVersion(group.BootFiles); version != "" && group.HasMatchingBootConfig() {
		group.KubernetesVersion = version
	}
	return group
}

// withKubernetesVersions returns the instances of state. An instance that was launched from its group's current template
// version gets the group's Kubernetes version.
func (s *storeObserver) withKubernetesVersions(state State) []topology.Instance {
	instances := slices.Clone(state.Instances)
	for i, instance := range instances {
		group, _ := topology.Find[topology.AutoScalingGroup](state.Topology, instance.Group)
		if instance.KubernetesVersion == "" && instance.Template == group.Template && len(group.BootFiles) > 0 {
			instances[i].KubernetesVersion = group.KubernetesVersion
		}
	}
	return instances
}

// ReadImageFiles returns the state store files in which kops refers to container images, oldest first. others are the already
// listed objects that sort after the addons folder. It makes one list call, and one read for each file that is not cached.
func ReadImageFiles(ctx context.Context, store kopsstore.Store, others []kopsstore.Object) ([]topology.BootFile, error) {
	files, err := store.Objects(ctx, kopsstore.AddonsFolder, "")
	if err != nil {
		return nil, err
	}

	for _, o := range others {
		if strings.HasPrefix(o.Key, "igconfig/") || strings.HasPrefix(o.Key, "manifests/") || o.Key == completedSpec {
			files = append(files, o)
		}
	}
	slices.SortStableFunc(files, func(a, b kopsstore.Object) int { return a.LastModified.Compare(b.LastModified) })

	return awsapi.MapConcurrently(ctx, files, func(ctx context.Context, o kopsstore.Object) (topology.BootFile, error) {
		text, err := store.Read(ctx, o.Key)
		return topology.BootFile{Path: o.Key, Content: string(text)}, err
	})
}
