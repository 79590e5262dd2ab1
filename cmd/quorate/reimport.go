package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/upgrade"
)

// existingManifests are the files of a cluster that quorate import has found on disk.
type existingManifests struct {
	editor upgrade.Editor
	unit   layout.Unit
}

// findExisting searches --dir for the cluster's manifests. Without that flag it searches the whole clone, in which a second copy
// would stop every change of the cluster.
func (o importOptions) findExisting(ctx context.Context, hasDir bool) (_ existingManifests, found bool, _ error) {
	root, err := filepath.Abs(o.dir)
	if err != nil {
		return existingManifests{}, false, fmt.Errorf("resolve %s: %w", o.dir, err)
	}
	clone, isInClone := layout.FindWorkingCopy(root)
	root = o.dir
	if isInClone && !hasDir {
		root = relativeToWorkingDir(clone)
	}
	if !isFolder(root) {
		return existingManifests{}, false, nil
	}

	// Outside a clone this may be a home directory, which is too large to list.
	if !isInClone {
		resolved, _ := filepath.EvalSymlinks(root) // on an error, the search fails too
		mentions, err := layout.FindMentions(o.name, resolved)
		if err == nil && len(mentions) == 0 {
			return existingManifests{}, false, nil
		}
	}

	listing, _, err := layout.ListLocal(root)
	if err != nil {
		return existingManifests{}, false, fmt.Errorf("search %s for the manifests of %s: %w; name a folder with --dir", root, o.name, err)
	}
	editor := upgrade.Editor{Listing: listing, Reader: &manifests.Reader{Expand: access.ExpandTemplates(ctx)}}

	units := editor.FindCluster(o.name)
	var places []string
	for _, unit := range units {
		place := listing.LocalName(unit.Path)
		isInOwnFolder := slices.Contains([]string{place, filepath.Dir(place)}, filepath.Join(o.dir, o.name))
		if len(units) == 1 || isInOwnFolder {
			return existingManifests{editor: editor, unit: unit}, true, nil
		}
		places = append(places, place)
	}
	if len(places) > 0 {
		return existingManifests{}, false, fmt.Errorf("%s is described in %s; choose one with --dir", o.name, strings.Join(places, " and in "))
	}
	return existingManifests{}, false, nil
}

// importEdits copies what was edited with kops into the existing manifests, and validates them.
func (o importOptions) importEdits(cmd *cobra.Command, existing existingManifests, stored kopsstore.Cluster, in upgrade.Import) error {
	ctx := cmd.Context()
	w := cmd.OutOrStdout()
	editor := existing.editor
	place := editor.Listing.LocalName(existing.unit.Path)

	// --state-store may be a copy on disk, which is no place for a cluster.
	nearest, _ := findRules(place) // quorate validate reports the problems
	editor.Store = nearest.StateStore
	for _, summary := range kopsspec.SummarizeCluster(stored.Files[0].Data, o.name) {
		editor.Store = cmp.Or(editor.Store, topology.ParentFolder(summary.ConfigBase))
	}

	kops, err := access.NewOfflineRenderer()
	if err != nil {
		return err
	}
	isRendered := false
	in.Render = func(cluster desired.Cluster) []string {
		cluster.Policy.KopsVersion = cmp.Or(stored.KopsVersion, cluster.Policy.KopsVersion)
		rendered, err := bootfiles.TopologyBuilder{Renderer: kops}.Preview(ctx, cluster)
		isRendered = err == nil // the validation below says why not
		return rendered.RenderedManifests
	}
	in.Exists = func(name string) bool {
		_, err := os.Lstat(name)
		return !errors.Is(err, fs.ErrNotExist)
	}
	for _, file := range stored.Files {
		in.Stored = append(in.Stored, desired.File{Name: file.Name, Data: file.Data})
	}

	imported, err := editor.Import(existing.unit, in)
	if err != nil {
		return fmt.Errorf("cannot edit the manifests of %s: %w", o.name, err)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	isComplete := printDifferences(w, imported.Differences)
	if len(imported.Differences) == 0 {
		fmt.Fprintf(w, "%s has all that the state store has\n", place)
	} else if !isRendered {
		fmt.Fprintln(w, "kops has not rendered the files, so its defaults may be among these differences")
	}

	for _, path := range slices.Sorted(maps.Keys(imported.Files)) {
		name := editor.Listing.LocalName(path)
		if in.Exists(name) {
			err = replaceText(name, imported.Files[path])
		} else {
			err = os.WriteFile(name, imported.Files[path], 0o600)
		}
		if err != nil {
			return fmt.Errorf("import %s: %w", o.name, err)
		}
		fmt.Fprintln(w, "wrote", name)
	}

	target := importTarget{name: o.name, store: editor.Store, path: place, files: imported.Manifests}
	if err := validateImported(cmd, target, stored.KopsVersion); err != nil {
		return err
	}
	if !isComplete {
		return errProblems
	}
	return nil
}

// readRecord returns what Quorate has written to the cluster's state store, or nil if that is unknown.
func (o importOptions) readRecord(ctx context.Context, provider *access.Provider) (*upgrade.Record, error) {
	if !strings.HasPrefix(o.store, "s3://") {
		return nil, nil
	}

	located := desired.Cluster{Name: o.name, Region: o.region, ConfigBase: strings.TrimRight(o.store, "/") + "/" + o.name}
	own, err := provider.ClusterStore(ctx, located)
	if err != nil {
		return nil, err
	}
	history, err := drift.NewStateStore(own).Load(ctx)
	if err != nil {
		return nil, err
	}
	written, found := history.StoreRecord()
	if !found {
		return nil, nil
	}

	settings, found, err := records.AcceptedSettings(ctx, own)
	if err != nil {
		return nil, err
	}
	mayBeManaged := func(path string) bool {
		return !found || slices.Contains(settings.Inventory, topology.StoreFile{Path: path}.Ref().String())
	}
	return &upgrade.Record{Files: written.Files, InDoubt: written.InDoubt, MayBeManaged: mayBeManaged}, nil
}

// printDifferences lists the differences by what has become of them. It reports whether none is left for the user to decide.
func printDifferences(w io.Writer, differences []upgrade.Difference) (isComplete bool) {
	const choose = "edit them by hand, or take the state store's values with --force"

	isComplete = true
	for _, section := range []struct {
		verdict upgrade.Verdict
		heading string
		isOpen  bool
	}{
		{verdict: upgrade.Copied, heading: "copied from the state store"},
		{verdict: upgrade.Forced, heading: "overwritten because of --force; this may undo a merged change that has yet to be applied"},
		{verdict: upgrade.Templated, heading: "not copied, because templates generate them; make these edits in the templates or their values"},
		{verdict: upgrade.Unapplied, heading: "not copied, because that would undo a change of the files that has yet to be applied"},
		{verdict: upgrade.Left, heading: "not copied, because a commit may be the cause; if kops was, add or remove them by hand"},
		{verdict: upgrade.Conflicting, heading: "not copied, because both the files and kops have changed them; " + choose, isOpen: true},
		{verdict: upgrade.Undecided, heading: "not copied, because it is unknown whether kops or a commit has changed them; " + choose, isOpen: true},
		{verdict: upgrade.Unwritable, heading: "not copied, because no edit of the text has only that effect; make these by hand", isOpen: true},
	} {
		listed := slices.DeleteFunc(slices.Clone(differences), func(d upgrade.Difference) bool { return d.Verdict != section.verdict })
		if len(listed) == 0 {
			continue
		}

		isComplete = isComplete && !section.isOpen
		fmt.Fprintln(w, section.heading+":")
		for _, difference := range listed {
			fmt.Fprintln(w, " ", difference)
		}
	}
	return isComplete
}
