package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// readManifests reads YAML files, and of every folder what the service reads of it, with the rules of the repository.
// Hidden folders are left out: they hold other tools' business.
func readManifests(paths ...string) ([]desired.File, error) {
	var files []desired.File
	for _, root := range paths {
		names, err := manifestsBelow(root)
		if err != nil {
			return nil, fmt.Errorf("read manifests: %w", err)
		}
		var below []gitrepo.File
		for _, name := range names {
			data, err := os.ReadFile(name)
			if err != nil {
				return nil, fmt.Errorf("read manifests: %w", err)
			}
			if name == root || filepath.Base(name) == rules.File {
				files = append(files, desired.File{Name: name, Data: data})
				continue
			}
			relative, err := filepath.Rel(root, name)
			if err != nil {
				return nil, fmt.Errorf("read manifests: %w", err)
			}
			below = append(below, gitrepo.File{Path: filepath.ToSlash(relative), Data: data})
		}
		for _, f := range gitrepo.Manifests(below) {
			files = append(files, desired.File{Name: filepath.Join(root, filepath.FromSlash(f.Path)), Data: f.Data})
		}
	}
	read := map[string]bool{}
	return slices.DeleteFunc(files, func(f desired.File) bool { // named twice, or once more with its folder, it is one file
		path, err := filepath.Abs(f.Name)
		again := err == nil && read[path]
		read[path] = true
		return again
	}), nil
}

// manifestsBelow lists the YAML files below a folder; a file is itself, whatever its name.
func manifestsBelow(root string) ([]string, error) {
	var names []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && strings.HasPrefix(entry.Name(), "."):
			return filepath.SkipDir
		case !entry.IsDir() && (path == root || gitrepo.IsYAML(path)):
			names = append(names, path)
		}
		return nil
	})
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("no YAML file in %s", root)
	}
	return names, err
}

// errProblems ends a command whose problems are printed already.
var errProblems = exitError(codeError)

// noCluster is for files in which nothing is wrong, because nothing is in them.
func noCluster(paths ...string) error {
	return fmt.Errorf("no cluster in %s; a manifest holds a kops document of kind Cluster", strings.Join(paths, ", "))
}

// built are the clusters of manifests, and every problem with them: ours, and what kops has against them. If all is set
// the clusters have what kops makes of them; else it is only asked about those that have an error already. Without a kops there is nothing to add.
func built(ctx context.Context, store string, files []desired.File, all bool) (clusters []desired.Cluster, problems []desired.Problem, err error) {
	kops, err := access.NewRenderer("", nil)
	if err != nil {
		return nil, nil, err
	}
	clusters, problems = desired.BuildIn(store, files, bootfiles.Judge(ctx, kops, all, func(failure error) {
		if !errors.Is(failure, rendering.ErrNoProgram) {
			err = failure
		}
	}))
	return clusters, problems, err
}
