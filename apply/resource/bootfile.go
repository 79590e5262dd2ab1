package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// What instances of a group boot from belongs to the template version that the group is pinned to: an instance
// whose configuration has another hash than its user data say waits, and asks again every 30 seconds. So each
// version that a group is pinned to has its files kept first, and a reconcile that finds a group with the files of another
// version, because a roll was cut off or went back, puts those of its own in their place.

// BootFiles keeps and writes the files that instances boot from.
type BootFiles struct {
	store   *stateStore
	cluster string
	groups  Groups
	ids     func() topology.Bindings
}

// kept is the folder of a version. It is beside those of the clusters, for kops deletes no cluster in whose folder
// there is a file that it does not know.
func (b BootFiles) kept(ids topology.Bindings, group, version string) (object, error) {
	folder, err := folderOf(ids)
	return folder.beside(".quorate", b.cluster, "boot", group, version), err
}

// keep writes down the files of a template version. A group that names its version by a word has none of its own.
func (b BootFiles) keep(ctx context.Context, ids topology.Bindings, group topology.AutoScalingGroup, version string) error {
	if version == "" || strings.HasPrefix(version, "$") {
		return nil
	}
	folder, err := b.kept(ids, group.Name, version)
	for _, f := range group.BootFiles {
		if err == nil {
			err = b.store.put(ctx, folder.below(f.Path), f.Content, false)
		}
	}
	return err
}

// write puts files where instances read them. The configuration comes last, as instances wait for it: none finds
// it with another version of the other files.
func (b BootFiles) write(ctx context.Context, ids topology.Bindings, files []topology.BootFile) error {
	for _, f := range slices.Concat(split(files)) {
		at, err := fileAt(ids, f.Path)
		if err == nil {
			err = b.store.put(ctx, at, f.Content, false)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", f.Path, err)
		}
	}
	return nil
}

// split parts the files whose hash instances compare from the others.
func split(files []topology.BootFile) (others, configuration []topology.BootFile) {
	isOther := func(f topology.BootFile) bool { return !f.Configures() }
	return slices.DeleteFunc(slices.Clone(files), topology.BootFile.Configures), slices.DeleteFunc(slices.Clone(files), isOther)
}

// read gives the files that were kept for a version; none without a state store.
func (b BootFiles) read(ctx context.Context, ids topology.Bindings, group, version string) (files []topology.BootFile, err error) {
	if _, known := ids[topology.Ref{Kind: topology.KindStateStore}]; !known {
		return nil, nil
	}
	folder, err := b.kept(ids, group, version)
	if err != nil {
		return nil, err
	}
	names, err := b.store.names(ctx, folder)
	if err != nil {
		return nil, err
	}
	return awsapi.Each(ctx, names, func(ctx context.Context, name string) (topology.BootFile, error) {
		text, _, err := b.store.tagged(ctx, folder.below(name))
		return topology.BootFile{Path: name, Content: text}, err
	})
}

// booted is the group of a change whose instances are nodes, and so boot from files of the state store.
func booted(r topology.Resource) (topology.AutoScalingGroup, bool) {
	group, ok := r.(topology.AutoScalingGroup)
	return group, ok && len(group.BootFiles) > 0
}

// Read returns the files that were kept for a template version of a group.
func (b BootFiles) Read(ctx context.Context, group, version string) ([]topology.BootFile, error) {
	return b.read(ctx, b.ids(), group, version)
}

// Keep saves what a group boots from before its rollout begins: kops may have written it.
func (b BootFiles) Keep(ctx context.Context, have topology.Resource, version string) error {
	group, boots := booted(have)
	if !boots || !group.Boots() {
		return nil
	}
	return b.keep(ctx, b.ids(), group, version)
}

// writeForNewGroup does nothing for a resource of another kind.
func (b BootFiles) writeForNewGroup(ctx context.Context, want topology.Resource) error {
	group, boots := booted(want)
	if pending := bootFilesPending(want); pending != nil || !boots {
		return pending
	}
	ids := b.ids()
	if err := b.keep(ctx, ids, group, ids[versionOf(group.LaunchTemplate)]); err != nil {
		return err
	}
	return b.write(ctx, ids, group.BootFiles)
}

// contentUnknown waits for the content of something that instances boot from.
func contentUnknown(why string) error {
	return condition.WaitIdle(condition.Of(condition.ContentUnknown, "why", why))
}

func bootFilesPending(want topology.Resource) error {
	if group, ok := want.(topology.AutoScalingGroup); ok && group.BootFilesPending != "" {
		return contentUnknown(group.BootFilesPending)
	}
	return nil
}

// Pin pins a group to its new template version and gives it the files of that. Until they are all written its next
// instance waits. Pinned first, a group that AWS is busy with keeps what it has.
func (b BootFiles) Pin(ctx context.Context, group topology.AutoScalingGroup) error {
	if err := bootFilesPending(group); err != nil {
		return err
	}
	ids := b.ids()
	if _, boots := booted(group); boots {
		if err := b.keep(ctx, ids, group, ids[versionOf(group.LaunchTemplate)]); err != nil {
			return err
		}
	}
	if err := b.groups.pin(ctx, group, ids); err != nil {
		return err
	}
	return b.write(ctx, ids, group.BootFiles)
}

// Correct writes boot files that differ although the group is pinned as it is to be.
func (b BootFiles) Correct(ctx context.Context, c diff.Change) error {
	want, boots := booted(c.Want)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if pending := bootFilesPending(c.Want); pending != nil || !boots || c.MovesPin() || slices.Equal(want.BootFiles, have.BootFiles) {
		return pending
	}
	live, err := b.groups.Group(ctx, want.Name)
	if err != nil {
		return err
	}
	if err := b.keep(ctx, b.ids(), want, live.Pinned); err != nil {
		return err
	}
	return b.write(ctx, b.ids(), want.BootFiles)
}

// Restore gives a group back the files of the version that it is pinned to. It reports whether any were kept.
func (b BootFiles) Restore(ctx context.Context, group topology.AutoScalingGroup) (bool, error) {
	live, err := b.groups.Group(ctx, group.Name)
	if err != nil || !live.Templated {
		return false, err
	}
	files, err := b.Read(ctx, group.Name, live.Pinned)
	if err != nil {
		return false, err
	}
	return len(files) > 0, b.write(ctx, b.ids(), files)
}

// StepBack pins a group to the version that worked, and gives it the files of that. Those of etcd go before the pin: no hash
// would tell the next reconcile that they are still to be written.
func (b BootFiles) StepBack(ctx context.Context, group, version string) error {
	files, err := b.Read(ctx, group, version)
	others, configuration := split(files)
	if err == nil {
		err = b.write(ctx, b.ids(), others)
	}
	if err != nil {
		return err
	}
	live, err := b.groups.Live(ctx, topology.AutoScalingGroup{Name: group})
	if err == nil {
		_, err = b.groups.api.UpdateAutoScalingGroup(ctx, pinnedTo(live, version))
	}
	if err != nil {
		return WaitIfBusy(err, GroupBusy)
	}
	return b.write(ctx, b.ids(), configuration)
}
