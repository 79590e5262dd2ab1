package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// What instances of a group boot from belongs to the template version that the group is pinned to: an instance
// whose configuration has another hash than its user data say waits, and asks again every 30 seconds. So each
// version that a group is pinned to has its files kept first, and a reconcile that finds a group with the files of another
// version, because a roll was cut off or went back, puts those of its own in their place.

// bootFiles keeps and writes them.
type bootFiles struct {
	store   *stateStore
	cluster string
}

// kept is the folder of a version. It is beside those of the clusters, for kops deletes no cluster in whose folder
// there is a file that it does not know.
func (b bootFiles) kept(ids topology.Bindings, group, version string) (object, error) {
	folder, err := folderOf(ids)
	return folder.beside(".quorate", b.cluster, "boot", group, version), err
}

// keep writes down the files of a template version. A group that names its version by a word has none of its own.
func (b bootFiles) keep(ctx context.Context, ids topology.Bindings, group topology.AutoScalingGroup, version string) error {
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
func (b bootFiles) write(ctx context.Context, ids topology.Bindings, files []topology.BootFile) error {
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
func (b bootFiles) read(ctx context.Context, ids topology.Bindings, group, version string) (files []topology.BootFile, err error) {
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

// restore writes the files that were kept for a version. It reports whether there are any.
func (b bootFiles) restore(ctx context.Context, ids topology.Bindings, group, version string) (bool, error) {
	files, err := b.read(ctx, ids, group, version)
	if err != nil {
		return false, err
	}
	return len(files) > 0, b.write(ctx, ids, files)
}

// booted is the group of a change whose instances are nodes, and so boot from files of the state store.
func booted(r topology.Resource) (topology.AutoScalingGroup, bool) {
	group, ok := r.(topology.AutoScalingGroup)
	return group, ok && len(group.BootFiles) > 0
}

// KeepBootFiles keeps what a group boots from before its roll begins: kops may have written it.
func (r *run) KeepBootFiles(ctx context.Context, group topology.Ref, version string) error {
	have, boots := booted(r.in.Plan.Change(group).Have)
	if !boots || !have.Boots() {
		return nil
	}
	return r.applier.boot.keep(ctx, r.known(), have, version)
}

// beforeInstances writes what the instances of a group boot from that is about to be made.
func (r *run) beforeInstances(ctx context.Context, want topology.Resource) error {
	group, boots := booted(want)
	if pending := bootFilesPending(want); pending != nil || !boots {
		return pending
	}
	ids := r.known()
	if err := r.applier.boot.keep(ctx, ids, group, ids[versionOf(group.LaunchTemplate)]); err != nil {
		return err
	}
	return r.applier.boot.write(ctx, ids, group.BootFiles)
}

// unknownYet waits for the content of something that instances boot from.
func unknownYet(why string) error {
	return &condition.WaitError{Reason: condition.Of(condition.ContentUnknown, "why", why), Idle: true}
}

func bootFilesPending(want topology.Resource) error {
	if group, ok := want.(topology.AutoScalingGroup); ok && group.BootFilesPending != "" {
		return unknownYet(group.BootFilesPending)
	}
	return nil
}

// move pins a group to its new template version and gives it the files of that. Until they are all written its next
// instance waits. Pinned first, a group that AWS is busy with keeps what it has.
func (r *run) move(ctx context.Context, group topology.AutoScalingGroup) error {
	if err := bootFilesPending(group); err != nil {
		return err
	}
	ids := r.known()
	if _, boots := booted(group); boots {
		if err := r.applier.boot.keep(ctx, ids, group, ids[versionOf(group.LaunchTemplate)]); err != nil {
			return err
		}
	}
	if err := r.applier.groups.pin(ctx, group, ids); err != nil {
		return err
	}
	return r.applier.boot.write(ctx, ids, group.BootFiles)
}

// correct writes boot files that differ although the group is pinned as it is to be.
func (r *run) correct(ctx context.Context, c diff.Change) error {
	want, boots := booted(c.Want)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if pending := bootFilesPending(c.Want); pending != nil || !boots || c.MovesPin() || slices.Equal(want.BootFiles, have.BootFiles) {
		return pending
	}
	live, err := r.applier.groups.live(ctx, want)
	if err != nil {
		return err
	}
	if err := r.applier.boot.keep(ctx, r.known(), want, groupOf(live).Pinned); err != nil {
		return err
	}
	return r.applier.boot.write(ctx, r.known(), want.BootFiles)
}

// reboot gives groups back the files of the version that they are pinned to, before anything else: the turn of a
// group may be far away, and until then its next instance could not boot.
func (r *run) reboot(ctx context.Context) []controlplane.Repair {
	var repairs []controlplane.Repair
	for _, group := range topology.Of[topology.AutoScalingGroup](r.in.Have) {
		if group.Boots() || ctx.Err() != nil {
			continue
		}
		reason := condition.Of(condition.BootFilesRestored, "group", group.Ref()).On(group.Ref())
		done := controlplane.Repair{Advice: repair.Advice{Verb: repair.Restore, Group: group.Ref(), Reason: reason}}
		live, err := r.applier.groups.live(ctx, group)
		if spec := awsapi.TemplateOf(live); err == nil && spec != nil {
			done.Acted, err = r.applier.boot.restore(ctx, r.known(), group.Name, aws.ToString(spec.Version))
		}
		if done.Acted || err != nil {
			repairs = append(repairs, done.With(err))
		}
	}
	return repairs
}

// StepBack pins a group to the version that worked, and gives it the files of that. Those of etcd go before the pin: no hash
// would tell the next reconcile that they are still to be written.
func (r *run) StepBack(ctx context.Context, group, version string) error {
	files, err := r.applier.boot.read(ctx, r.known(), group, version)
	others, configuration := split(files)
	if err == nil {
		err = r.applier.boot.write(ctx, r.known(), others)
	}
	if err != nil {
		return err
	}
	live, err := r.applier.groups.live(ctx, topology.AutoScalingGroup{Name: group})
	if err == nil {
		_, err = r.applier.groups.api.UpdateAutoScalingGroup(ctx, pinnedTo(live, version))
	}
	if err != nil {
		return settling(err, groupBusy)
	}
	return r.applier.boot.write(ctx, r.known(), configuration)
}
