package resource

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// Boot files are the state store files that a group's instances read at boot. They belong to the launch template version that the
// group launches. If the hash of nodeupconfig.yaml differs from the one in its user data, an instance does not boot, and retries
// every 30 seconds.
//
// Quorate therefore archives (copies to another S3 folder) the boot files of a version before it writes that version. If it is
// interrupted, the next reconcile takes the right files from the archive. So does a rollback.

// BootFiles writes the files in the state store that instances boot from, and archives them per launch template version.
type BootFiles struct {
	store   *stateStore
	cluster string
	groups  Groups
	ids     func() topology.Bindings
}

// archiveFolder returns the folder for the archived boot files of a launch template version. It is outside the cluster's folder,
// because kops refuses to delete a cluster whose folder contains unknown files.
func (b BootFiles) archiveFolder(ids topology.Bindings, group, version string) (s3Path, error) {
	folder, err := clusterFolder(ids)
	if err != nil {
		return s3Path{}, err
	}
	return folder.sibling(".quorate", b.cluster, "boot", group, version), nil
}

// archiveFiles saves a copy of the group's boot files for a launch template version. It does nothing if the version is empty or
// an alias such as $Latest.
func (b BootFiles) archiveFiles(ctx context.Context, ids topology.Bindings, group topology.AutoScalingGroup, version string) error {
	isNumber := version != "" && !strings.HasPrefix(version, "$")
	if !isNumber || len(group.BootFiles) == 0 {
		return nil
	}

	folder, err := b.archiveFolder(ids, group.Name, version)
	if err != nil {
		return fmt.Errorf("archive the boot files: %w", err)
	}

	for _, file := range group.BootFiles {
		if err := b.store.put(ctx, folder.join(file.Path), file.Content); err != nil {
			return fmt.Errorf("archive the boot files: %w", err)
		}
	}
	return nil
}

// writeFiles writes boot files to the paths that instances read. nodeupconfig.yaml is written last. Instances wait for that
// file, so they never combine it with older versions of the other files.
func (b BootFiles) writeFiles(ctx context.Context, ids topology.Bindings, files []topology.BootFile) error {
	configuration, others := lists.Partition(files, topology.BootFile.IsNodeupConfig)
	for _, file := range slices.Concat(others, configuration) {
		location, err := resolveStorePath(ids, file.Path)
		if err != nil {
			return fmt.Errorf("locate %s: %w", file.Path, err)
		}
		if err := b.store.put(ctx, location, file.Content); err != nil {
			return fmt.Errorf("write the boot files: %w", err)
		}
	}
	return nil
}

// Read returns a group's archived boot files for a launch template version, or none if the state store's location is unknown.
func (b BootFiles) Read(ctx context.Context, group, version string) ([]topology.BootFile, error) {
	ids := b.ids()
	if _, known := ids[topology.Ref{Kind: topology.KindStateStore}]; !known {
		return nil, nil
	}

	folder, err := b.archiveFolder(ids, group, version)
	if err != nil {
		return nil, err
	}
	names, err := b.store.listFiles(ctx, folder)
	if err != nil {
		return nil, err
	}

	return awsapi.MapConcurrently(ctx, names, func(ctx context.Context, name string) (topology.BootFile, error) {
		text, _, err := b.store.getObject(ctx, folder.join(name))
		if err != nil {
			return topology.BootFile{}, err
		}
		return topology.BootFile{Path: name, Content: text}, nil
	})
}

// groupWithBootFiles returns r as an Auto Scaling group, and whether it is a group that has boot files. Only groups of
// Kubernetes nodes have them.
func groupWithBootFiles(r topology.Resource) (topology.AutoScalingGroup, bool) {
	group, ok := r.(topology.AutoScalingGroup)
	return group, ok && len(group.BootFiles) > 0
}

// Archive saves a group's boot files as those of a launch template version. It skips files that do not match the hash in the
// group's user data.
func (b BootFiles) Archive(ctx context.Context, have topology.Resource, version string) error {
	group, hasBootFiles := groupWithBootFiles(have)
	if !hasBootFiles || !group.HasMatchingBootConfig() {
		return nil
	}
	return b.archiveFiles(ctx, b.ids(), group, version)
}

// nameSharedArchive returns the folder, below a group's archive, for the shared boot files of a version. They are apart from the
// group's own, because only a rollback may write them. The hash tells the version from that of an earlier cluster of the same name.
func nameSharedArchive(version, bootHash string) string {
	return fmt.Sprintf("shared/%s-%.4x", version, sha256.Sum256([]byte(bootHash)))
}

// ArchiveShared saves the shared files that the instances of a launch template version have booted from.
func (b BootFiles) ArchiveShared(ctx context.Context, group, version, bootHash string, files topology.SharedBootFiles) error {
	archived := topology.AutoScalingGroup{Name: group}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		archived.BootFiles = append(archived.BootFiles, topology.BootFile{Path: path, Content: files[path]})
	}
	return b.archiveFiles(ctx, b.ids(), archived, nameSharedArchive(version, bootHash))
}

// writeForLatest archives and writes the boot files of a group that launches the latest version of its template, as a new one
// does. It does nothing for other kinds of resource.
func (b BootFiles) writeForLatest(ctx context.Context, want topology.Resource) error {
	if err := checkBootFilesKnown(want); err != nil {
		return err
	}

	group, hasBootFiles := groupWithBootFiles(want)
	if !hasBootFiles {
		return nil
	}

	ids := b.ids()
	if err := b.archiveFiles(ctx, ids, group, ids[latestVersionRef(group.LaunchTemplate)]); err != nil {
		return err
	}
	return b.writeFiles(ctx, ids, group.BootFiles)
}

// contentUnknownError returns the wait error for a file or user data whose content cannot be rendered yet.
func contentUnknownError(why string) error {
	return condition.WaitIdle(condition.Of(condition.ContentUnknown, "why", why))
}

// checkBootFilesKnown returns a wait error if want is a group whose boot files cannot be rendered yet.
func checkBootFilesKnown(want topology.Resource) error {
	if group, ok := want.(topology.AutoScalingGroup); ok && group.BootFilesPending != "" {
		return contentUnknownError(group.BootFilesPending)
	}
	return nil
}

// CorrectDrift rewrites a group's boot files if they have drifted although its launch template version stays the same.
func (b BootFiles) CorrectDrift(ctx context.Context, change diff.Change) error {
	if err := checkBootFilesKnown(change.Want); err != nil {
		return err
	}

	want, hasBootFiles := groupWithBootFiles(change.Want)
	have, _ := change.Have.(topology.AutoScalingGroup)
	if !hasBootFiles || change.ChangesTemplateVersion() || slices.Equal(want.BootFiles, have.BootFiles) {
		return nil
	}

	live, err := b.groups.Describe(ctx, want)
	if err != nil {
		return fmt.Errorf("find the version that the group launches: %w", err)
	}

	version := b.ids().VersionNumber(want.LaunchTemplate, discovery.GroupOf(live).Version)
	if err := b.archiveFiles(ctx, b.ids(), want, version); err != nil {
		return err
	}
	return b.writeFiles(ctx, b.ids(), want.BootFiles)
}

// Restore writes the archived boot files of the version that the group launches. It reports whether the archive had them, even if
// writing them fails.
func (b BootFiles) Restore(ctx context.Context, group topology.AutoScalingGroup) (bool, error) {
	described, err := b.groups.Describe(ctx, group)
	if err != nil {
		return false, fmt.Errorf("find the version that the group launches: %w", err)
	}
	live := discovery.GroupOf(described)
	if !live.UsesLaunchTemplate {
		return false, nil
	}

	version := b.ids().VersionNumber(group.LaunchTemplate, live.Version)
	group.BootFiles, err = b.Read(ctx, group.Name, version)
	if err != nil {
		return false, fmt.Errorf("read the archived boot files: %w", err)
	}

	// Files are archived before their version exists, so kops may have taken its number.
	if len(group.BootFiles) == 0 || !group.HasMatchingBootConfig() {
		return false, nil
	}
	return true, b.writeFiles(ctx, b.ids(), group.BootFiles)
}
