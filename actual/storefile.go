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

// EtcdCreated reports that etcd-manager has created the etcd cluster whose backups are at a URL.
func EtcdCreated(ctx context.Context, stores kopsstore.Opener, backups string) (bool, error) {
	store, err := stores.Open(ctx, backups)
	if err != nil {
		return false, err
	}
	if _, err = store.Stat(ctx, "control/etcd-cluster-created"); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Store adds to a state what the kops state store has of the cluster, whose folder is at base. It costs two lists, one
// check for each wanted file that is among the backups or elsewhere, and one read for each file that differs from the
// wanted one. Secrets are never opened, and the copy of one in Cilium's addon is dropped as it is read.
func Store(ctx context.Context, stores kopsstore.Opener, base string, want topology.Topology, state State) (State, error) {
	l := storeObserver{stores: stores, want: want, state: state, found: map[string]kopsstore.Object{}, texts: map[string]string{}}
	var err error
	if l.home, err = stores.Open(ctx, base); err == nil {
		err = errors.Join(l.list(ctx), l.observeElsewhere(ctx))
	}
	if err == nil {
		err = l.read(ctx)
	}
	if err != nil {
		return State{}, fmt.Errorf("observe the state store: %w", err)
	}
	return l.added(base)
}

// storeObserver is one check of a state store.
type storeObserver struct {
	stores kopsstore.Opener
	home   kopsstore.Store
	want   topology.Topology
	state  State
	// found are the objects, and texts what is in those that are wanted, both by the paths of the topology.
	found map[string]kopsstore.Object
	texts map[string]string
}

func (l *storeObserver) list(ctx context.Context) error {
	type span struct{ prefix, after string }
	lists, err := awsapi.Each(ctx, []span{{kopsstore.AddonsFolder, ""}, {"", kopsstore.AfterBackups}}, func(ctx context.Context, s span) ([]kopsstore.Object, error) {
		return l.home.Objects(ctx, s.prefix, s.after)
	})
	for _, o := range slices.Concat(lists...) {
		l.found[o.Key] = o
	}
	return err
}

// listed reports whether the lists would have shown a file.
func listed(path string) bool {
	return !strings.Contains(path, "://") && (strings.HasPrefix(path, kopsstore.AddonsFolder) || path > kopsstore.AfterBackups)
}

// observeElsewhere checks wanted files one by one that the lists leave out.
func (l *storeObserver) observeElsewhere(ctx context.Context) error {
	var paths []string
	for _, f := range topology.Of[topology.StoreFile](l.want) {
		if !listed(f.Path) {
			paths = append(paths, f.Path)
		}
	}
	objects, err := awsapi.Each(ctx, paths, func(ctx context.Context, path string) (*kopsstore.Object, error) {
		store, key, err := kopsstore.Place(ctx, l.stores, l.home, path)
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
			l.found[paths[i]] = *o
		}
	}
	return err
}

// read opens the wanted files that are there with another content.
func (l *storeObserver) read(ctx context.Context) error {
	wanted := map[string]string{}
	for _, f := range topology.Of[topology.StoreFile](l.want) {
		if f.Pending == "" {
			wanted[f.Path] = f.Content
		}
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](l.want) {
		for _, f := range g.BootFiles {
			wanted[f.Path] = f.Content
		}
	}
	for path := range l.found {
		if _, known := wanted[path]; !known && strings.HasPrefix(path, groupFolder) && len(wanted) > 0 {
			wanted[path] = "" // the group's manifest tells which resources it owns
		}
	}
	var differ []string
	for _, path := range slices.Sorted(maps.Keys(wanted)) {
		switch object, there := l.found[path]; {
		case !there:
		case object.Digest == kopsstore.DigestOf([]byte(wanted[path])):
			l.texts[path] = wanted[path]
		default:
			differ = append(differ, path)
		}
	}
	texts, err := byKey(ctx, differ, func(ctx context.Context, path string) (string, error) {
		store, key, err := kopsstore.Place(ctx, l.stores, l.home, path)
		if err != nil {
			return "", err
		}
		text, err := store.Read(ctx, key)
		return string(text), err
	})
	maps.Copy(l.texts, texts)
	l.hideIPsecKeys()
	return err
}

// hideIPsecKeys takes the keys out of Cilium's addon before anything else sees it. That they were replaced in their secret
// is told by the times of the two files, or by a channel that has the hash of other keys.
func (l *storeObserver) hideIPsecKeys() {
	for path, addon := range l.texts {
		if !strings.HasPrefix(path, topology.CiliumFolder) {
			continue
		}
		keys := topology.NoIPsecKeys
		channel := l.texts[topology.Channel]
		if l.found[topology.CiliumPassword].Changed.After(l.found[path].Changed) || topology.WithIPsecKeys(channel, addon, keys) == channel {
			keys = "stringData:\n  keys: older-than-the-secret\n"
		}
		l.texts[path] = topology.WithIPsecKeys(addon, addon, keys)
		l.texts[topology.Channel] = topology.WithIPsecKeys(channel, addon, keys)
	}
}

// added is the state with everything that was found.
func (l *storeObserver) added(base string) (State, error) {
	resources := append(l.storeSecrets(), l.storeFiles()...)
	for _, r := range l.state.Topology.All() {
		if group, ok := r.(topology.AutoScalingGroup); ok {
			r = l.booting(group)
		}
		resources = append(resources, r)
	}
	state := l.state
	var err error
	if state.Topology, err = topology.New(resources...); err != nil {
		return State{}, fmt.Errorf("the state store does not fit: %w", err)
	}
	state.Instances = l.versions(state)
	state.Bindings = state.Bindings.Clone()
	state.Bindings[topology.Ref{Kind: topology.KindStateStore}] = base
	for ref := range state.Topology.All() {
		if ref.Kind == topology.KindStoreFile || ref.Kind == topology.KindStoreSecret {
			state.Bindings[ref] = ref.Name
		}
	}
	return state, nil
}

// groupFolder has what kops knows of each instance group. It is the only one from which kops removes files, when a
// group is deleted: what is left elsewhere is read by nothing.
const groupFolder = "instancegroup/"

func (l *storeObserver) storeFiles() []topology.Resource {
	var found []topology.Resource
	wanted := map[string]bool{}
	wantsGroups := false
	for _, f := range topology.Of[topology.StoreFile](l.want) {
		wanted[f.Path] = true
		wantsGroups = wantsGroups || strings.HasPrefix(f.Path, groupFolder)
		if _, there := l.found[f.Path]; there {
			found = append(found, topology.StoreFile{Path: f.Path, Content: l.texts[f.Path], Ownership: topology.Owned})
		}
	}
	for _, path := range slices.Sorted(maps.Keys(l.found)) {
		if strings.HasPrefix(path, groupFolder) && !wanted[path] && wantsGroups {
			found = append(found, topology.StoreFile{Path: path, Content: l.texts[path], Ownership: topology.Owned})
		}
	}
	return found
}

// booting adds to a group what its instances boot from. The files of another template version, which a roll that
// was cut off can leave, do not tell what runs.
func (l *storeObserver) booting(group topology.AutoScalingGroup) topology.AutoScalingGroup {
	wanted, _ := topology.Find[topology.AutoScalingGroup](l.want, group.Ref())
	for _, f := range wanted.BootFiles {
		if text, there := l.texts[f.Path]; there {
			group.BootFiles = append(group.BootFiles, topology.BootFile{Path: f.Path, Content: text})
		}
	}
	if version := topology.BootVersion(group.BootFiles); version != "" && group.Boots() {
		group.KubernetesVersion = version
	}
	return group
}

// versions adds to instances of the version that their group is pinned to what they run.
func (l *storeObserver) versions(state State) []topology.Instance {
	instances := slices.Clone(state.Instances)
	for i, m := range instances {
		group, _ := topology.Find[topology.AutoScalingGroup](state.Topology, m.Group)
		if m.KubernetesVersion == "" && m.Template == group.Template && len(group.BootFiles) > 0 {
			instances[i].KubernetesVersion = group.KubernetesVersion
		}
	}
	return instances
}

// ImageFiles are the files of a store in which kops names container images, the oldest first. others are the objects of the
// cluster's folder that come after its addons. It costs a list, and a read of each file that is not cached.
func ImageFiles(ctx context.Context, store kopsstore.Store, others []kopsstore.Object) ([]topology.BootFile, error) {
	files, err := store.Objects(ctx, kopsstore.AddonsFolder, "")
	if err != nil {
		return nil, err
	}
	for _, o := range others {
		if strings.HasPrefix(o.Key, "igconfig/") || strings.HasPrefix(o.Key, "manifests/") || o.Key == "cluster-completed.spec" {
			files = append(files, o)
		}
	}
	slices.SortStableFunc(files, func(a, b kopsstore.Object) int { return a.Changed.Compare(b.Changed) })
	return awsapi.Each(ctx, files, func(ctx context.Context, o kopsstore.Object) (topology.BootFile, error) {
		text, err := store.Read(ctx, o.Key)
		return topology.BootFile{Path: o.Key, Content: string(text)}, err
	})
}
