package changelog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/utils/lru"

	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/sync/git/manifests"
)

// A version is the manifests of one cluster at one commit.
type version struct {
	commit string
	// exists is false if the commit does not have the cluster.
	exists bool
	// path is the folder or the file of the manifests, and inputs are the files that they are generated from.
	path   string
	inputs []string

	objects      ManifestObjects
	isUnreadable bool
}

func (v version) isReadable() bool { return v.exists && !v.isUnreadable }

// hasFile reports whether a file is one of the manifests, or one that they are generated from.
func (v version) hasFile(file string) bool {
	if v.path == "" || v.path == "." {
		return true
	}
	isInUnit := file == v.path || strings.HasPrefix(file, v.path+"/")
	return isInUnit || layout.DependsOn(v.inputs, file)
}

// readVersion reads a cluster at a commit, which is empty for the parent of the first one. laterPath is where a later commit has
// the cluster, because a broken file may not tell its name.
func (r *Reader) readVersion(commit, cluster, laterPath string) (version, error) {
	if commit == "" {
		return version{}, nil
	}

	units, err := r.readUnits(commit)
	if errors.Is(err, filetree.ErrPathMissing) {
		return version{commit: commit}, nil
	}
	if err != nil {
		return version{}, fmt.Errorf("read the manifests of commit %.10s: %w", commit, err)
	}

	path, found := findUnit(units, cluster, laterPath)
	if !found {
		return version{commit: commit}, nil
	}

	var files []string
	for _, file := range units[path].Files {
		files = append(files, string(file.Data))
	}
	objects, isYAML := ReadManifestObjects(cluster, files)

	return version{
		commit:       commit,
		exists:       true,
		path:         path,
		inputs:       units[path].Inputs,
		objects:      objects,
		isUnreadable: !isYAML || len(files) == 0,
	}, nil
}

// findUnit returns the path of a cluster's manifests. A second unit that names the cluster is refused, so a valid one comes first.
func findUnit(units map[string]manifests.Unit, cluster, laterPath string) (string, bool) {
	var invalid []string
	for _, path := range slices.Sorted(maps.Keys(units)) {
		if !slices.Contains(units[path].Names, cluster) {
			continue
		}
		if len(units[path].Errors()) == 0 {
			return path, true
		}
		invalid = append(invalid, path)
	}

	if len(units[laterPath].Errors()) > 0 {
		return laterPath, true
	}
	if len(invalid) > 0 {
		return invalid[0], true
	}
	return "", false
}

// maxCachedCommits is the number of commits whose units a [Reader] keeps.
const maxCachedCommits = 32

// readUnits returns the units of a commit. It caches them, because one push can change all clusters.
func (r *Reader) readUnits(commit string) (map[string]manifests.Unit, error) {
	r.createCache.Do(func() { r.unitsByCommit = lru.New(maxCachedCommits) })
	if cached, found := r.unitsByCommit.Get(commit); found {
		return cached.(map[string]manifests.Unit), nil
	}

	units, err := r.Units(commit)
	if err != nil {
		return nil, err
	}
	r.unitsByCommit.Add(commit, units)
	return units, nil
}
