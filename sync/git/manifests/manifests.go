// Package manifests answers: which clusters does a commit describe, and what is wrong with their manifests?
//
// The service and the reviews of pull requests read commits through a [Reader]. It decodes the same files only once: it
// knows them by the hash of their Git tree. Start with [Reader.At].
package manifests

import (
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A Unit is the manifests that are read together, as one commit has them.
type Unit struct {
	Hash     string // of the files
	Clusters []desired.Cluster
	Problems []desired.Problem
	// LastValid, if set, is the earlier commit that Clusters are from: the service sets it for a unit with errors.
	LastValid string
}

// Errors are the problems that keep all manifests of the unit from being applied.
func (u Unit) Errors() []desired.Problem {
	return slices.DeleteFunc(slices.Clone(u.Problems), func(p desired.Problem) bool { return p.Severity != desired.Error })
}

// Refuse keeps the clusters of a unit from being run until whatever is in their way is gone.
func (u Unit) Refuse(path, why string) Unit {
	u.Problems = append(slices.Clone(u.Problems), desired.Problem{File: path, Path: "metadata.name", Severity: desired.Error, Message: why})
	u.LastValid = ""
	return u
}

// A Reader reads the units of commits, the same files once.
type Reader struct {
	Repository interface {
		Units(commit, dir string) (gitrepo.Listing, error)
	}
	// Path is the folder of the repository that holds the clusters; empty for all of it.
	Path string
	// Judge, if set, says what else is wrong with manifests that have an error.
	Judge desired.Judge

	mu    sync.Mutex
	known map[string]Unit
}

// maxKnown bounds the units that are kept read.
const maxKnown = 2000

// At gives the units of a commit by their paths. Clusters whose manifests do not name their state store are in this
// one.
func (m *Reader) At(commit, store string) (map[string]Unit, error) {
	listing, err := m.Repository.Units(commit, m.Path)
	if err != nil {
		return nil, err
	}
	units := map[string]Unit{}
	for _, u := range listing.Units {
		key := u.Path + " " + u.TreeHash + " " + store
		m.mu.Lock()
		unit, read := m.known[key]
		m.mu.Unlock()
		if !read {
			unit = m.read(u, store) // which may take a while, if the judge is asked
			m.mu.Lock()
			if m.known == nil || len(m.known) > maxKnown {
				m.known = map[string]Unit{}
			}
			m.known[key] = unit
			m.mu.Unlock()
		}
		units[u.Path] = unit
	}
	return units, nil
}

func (m *Reader) read(u gitrepo.Unit, store string) Unit {
	var files []desired.File
	for _, f := range u.Files {
		files = append(files, desired.File{Name: f.Path, Data: f.Data})
	}
	var clusters []desired.Cluster
	var problems []desired.Problem
	if bug := func() (bug error) { // manifests are hostile input, and one bug must not end the service for all
		defer condition.Recover(&bug)
		clusters, problems = desired.BuildIn(store, files, m.Judge)
		return nil
	}(); bug != nil {
		u.Refused = append(u.Refused, gitrepo.Refused{Path: u.Path, Reason: bug.Error()})
	}
	for _, r := range u.Refused {
		problems = append(problems, desired.Problem{File: r.Path, Severity: desired.Error, Message: r.Reason})
	}
	return Unit{Hash: u.TreeHash, Clusters: clusters, Problems: problems}
}

// Clusters are the clusters of units by their names.
func Clusters(units map[string]Unit) map[string]desired.Cluster {
	clusters := map[string]desired.Cluster{}
	for _, u := range units {
		for _, c := range u.Clusters {
			clusters[c.Name] = c
		}
	}
	return clusters
}

// Paths are the units that describe each cluster, sorted.
func Paths(units map[string]Unit) map[string][]string {
	paths := map[string][]string{}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		for _, c := range units[path].Clusters {
			paths[c.Name] = append(paths[c.Name], path)
		}
	}
	return paths
}
