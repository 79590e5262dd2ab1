// Package manifests answers: which clusters does a commit describe, and what is wrong with their manifests?
//
// The service, pull request plans and the CLI all get their clusters from [Reader.Read], so they agree on which files
// make a cluster. A Reader decodes the same files only once: it knows them by their hash.
package manifests

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A Unit is the manifests that are read together, as one commit has them.
type Unit struct {
	Hash string // of the files, and of what files elsewhere have against them
	// Clusters must not be planned or applied while the unit has errors: they may lack the groups of a broken file.
	Clusters []desired.Cluster
	Problems []desired.Problem
	// Names are the clusters that the files describe or name in a label, sorted, as far as that can be read. They are
	// also known for a unit with errors. Every unit that describes one of the Names of such a unit has an error too, unless it is
	// the cluster's [Reader.Owner].
	Names []string
	// Duplicates has, by cluster, the error that another unit describes it too. These are also in Problems.
	Duplicates map[string]desired.Problem
	// Files are the manifests: first the expanded templates, if kops has made anything of them.
	Files []desired.File
	// Template and Inputs are those of [gitrepo.Unit].
	Template *templates.Input
	Inputs   []string
	// Retry says that kops could not be run on the templates, so reading the same commit again may succeed.
	Retry bool
	// NotExpanded says that the templates were not given to kops. The only cluster then has nothing but its name and file.
	NotExpanded bool
}

// Errors are the problems that keep all manifests of the unit from being applied.
func (u Unit) Errors() []desired.Problem {
	return slices.DeleteFunc(slices.Clone(u.Problems), func(p desired.Problem) bool { return p.Severity != desired.Error })
}

// Refuse keeps the clusters of a unit from being run until whatever is in their way is gone.
func (u Unit) Refuse(path, why string) Unit {
	u.Problems = append(slices.Clone(u.Problems), desired.Problem{File: path, Path: "metadata.name", Severity: desired.Error, Message: why})
	return u
}

// WithConflicts adds the errors that files elsewhere cause. They change its hash.
func (u Unit) WithConflicts(conflicts ...desired.Problem) Unit {
	u.Problems = slices.Concat(conflicts, u.Problems)
	u.Hash = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, u.Hash, conflicts)))
	return u
}

// A Reader reads the units of commits, the same files once.
type Reader struct {
	Repository interface {
		Units(commit, dir string) (gitrepo.Listing, error)
	}
	// Path is the folder of the repository that holds the clusters; empty for all of it.
	Path string
	// Judge, if set, says what else is wrong with manifests. It runs kops, so it must be nil for pull requests.
	Judge desired.Judge
	// Expand expands templates. If it is nil, units with templates are [Unit.NotExpanded].
	Expand templates.ExpandFunc
	// Schema, if set, finds the fields that kops does not know.
	Schema desired.SchemaFunc
	// Owner, if set, returns the path of the unit that a cluster is managed from. A second unit that describes the cluster then
	// fails alone. Without an owner both fail.
	Owner func(cluster string) string
	// Parallel is how many units are built at once. Above 1, Judge, Expand and Schema must be safe for concurrent use.
	Parallel int

	expansions cache[expansion]
	units      cache[Unit]
	identities cache[[]kopsspec.Identity]
}

// At gives the units of a commit by their paths. Clusters whose manifests do not name their state store are in this
// one.
func (m *Reader) At(commit, store string) (map[string]Unit, error) {
	return m.AtWith(commit, store, Kops{m.Expand, m.Schema})
}

// Kops is what a [Reader] may ask kops. The zero value starts none.
type Kops struct {
	Expand templates.ExpandFunc
	Schema desired.SchemaFunc
}

// AtWith is [Reader.At] with another [Reader.Expand] and [Reader.Schema].
func (m *Reader) AtWith(commit, store string, kops Kops) (map[string]Unit, error) {
	listing, err := m.Repository.Units(commit, m.Path)
	if err != nil {
		return nil, err
	}
	return m.read(listing, store, kops), nil
}

// Read builds the units of a listing, by their paths. A unit also gets an error for each file elsewhere that is meant
// for one of its clusters: such a file is never merged into the cluster, because approval rules, code owners and
// signers go by the cluster's folder, and it is not ignored, because what it describes would be deleted.
func (m *Reader) Read(listing gitrepo.Listing, store string) map[string]Unit {
	return m.read(listing, store, Kops{m.Expand, m.Schema})
}

func (m *Reader) read(listing gitrepo.Listing, store string, kops Kops) map[string]Unit {
	name := listing.LocalName
	if name == nil {
		name = func(path string) string { return path }
	}
	defer m.expansions.endRead()
	defer m.units.endRead()
	defer m.identities.endRead()
	expanded := make([]expansion, len(listing.Units))
	built := make([]Unit, len(listing.Units))
	m.forEach(listing.Units, func(i int, u gitrepo.Unit) {
		if expanded[i] = m.expand(u, kops.Expand); expanded[i].err != nil {
			built[i] = unexpanded(u, expanded[i].err, name)
		} else {
			built[i] = m.buildOnce(u, expanded[i], store, kops.Schema, name)
		}
	})
	index := m.newIndex(listing, expanded, name)
	units := make(map[string]Unit, len(built))
	for i, u := range listing.Units {
		unit := built[i]
		unit.Names = index.namesOf(u.Path)
		unit.Template = u.Template
		unit.Inputs = u.Inputs
		if conflicts, duplicates := index.conflictsOf(u.Path); len(conflicts) > 0 && !unit.NotExpanded {
			unit = unit.WithConflicts(conflicts...)
			unit.Duplicates = duplicates
			unit.Clusters = slices.DeleteFunc(slices.Clone(unit.Clusters), func(c desired.Cluster) bool { return index.isOwnedElsewhere(c.Name, u.Path) })
		}
		units[u.Path] = unit
	}
	return units
}

// forEach calls do for [Reader.Parallel] units at once. The first unit goes alone: what kops says about its fields serves the others.
func (m *Reader) forEach(units []gitrepo.Unit, do func(int, gitrepo.Unit)) {
	var tasks errgroup.Group
	tasks.SetLimit(max(m.Parallel, 1))
	for i, u := range units {
		if i == 0 || m.Parallel <= 1 {
			do(i, u)
			continue
		}
		tasks.Go(func() error {
			do(i, u)
			return nil
		})
	}
	_ = tasks.Wait() // none fails
}

// buildOnce does not keep a unit whose fields kops could not be asked about.
func (m *Reader) buildOnce(u gitrepo.Unit, e expansion, store string, schemaOf desired.SchemaFunc, name func(string) string) Unit {
	key := u.Path + " " + u.TreeHash + " " + store
	if unit, ok := m.units.lookup("checked " + key); ok {
		return unit
	}
	if schemaOf == nil {
		return m.units.get("unchecked "+key, func() Unit { return m.build(u, e, store, nil, name) })
	}
	failed := false
	unit := m.build(u, e, store, func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		schema, err := schemaOf(version, documents)
		failed = failed || err != nil && !errors.Is(err, kopsspec.ErrTooManyFields)
		return schema, err
	}, name)
	if failed {
		return unit
	}
	return m.units.get("checked "+key, func() Unit { return unit })
}

func (m *Reader) build(u gitrepo.Unit, e expansion, store string, schemaOf desired.SchemaFunc, name func(string) string) Unit {
	if problems := slices.Concat(u.Problems, e.problems); len(problems) > 0 {
		return Unit{Hash: u.TreeHash, Problems: withLocalNames(problems, name)}
	}
	var files []desired.File
	if u.Template != nil {
		files = append(files, desired.File{Name: templates.OutputName(name(u.Template.Config)), Data: e.text})
	}
	for _, f := range u.Files {
		files = append(files, desired.File{Name: name(f.Path), Data: f.Data})
	}
	var clusters []desired.Cluster
	var problems []desired.Problem
	if bug := func() (bug error) { // manifests are hostile input, and one bug must not end the service for all
		defer condition.Recover(&bug)
		clusters, problems = desired.BuildChecked(store, files, schemaOf, m.Judge)
		return nil
	}(); bug != nil {
		u.Refused = append(u.Refused, gitrepo.Refused{Path: u.Path, Reason: bug.Error()})
	}
	for _, r := range u.Refused {
		problems = append(problems, desired.Problem{File: name(r.Path), Severity: desired.Error, Message: r.Reason})
	}
	if u.Template != nil {
		replaceIgnoreRemedy(problems, templates.OutputName(name(u.Template.Config)))
		problems = append(problems, withLocalNames(checkCluster(u.Template, files), name)...)
		clusters = slices.DeleteFunc(clusters, func(c desired.Cluster) bool { return c.Name != u.Template.Cluster })
		for i := range clusters {
			clusters[i].File = name(u.Template.Config) // environments and code owners go by it
		}
	}
	return Unit{Hash: u.TreeHash, Clusters: clusters, Problems: problems, Files: files}
}

// cache has the results that the latest reads used, so its size follows that of the repository.
type cache[V any] struct {
	mu     sync.Mutex
	values map[string]*cached[V]
	reads  int
}

type cached[V any] struct {
	value V
	// usedAt is the cache's number of reads when it was last used.
	usedAt int
}

// keptReads is how many reads a result outlasts unused. A pull request takes three.
const keptReads = 6

func (c *cache[V]) lookup(key string) (value V, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, found := c.values[key]
	if found {
		value = entry.value
		entry.usedAt = c.reads
	}
	return value, found
}

// get holds no lock while it computes, which takes a while if kops is asked.
func (c *cache[V]) get(key string, compute func() V) V {
	value, ok := c.lookup(key)
	if ok {
		return value
	}
	value = compute()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil {
		c.values = map[string]*cached[V]{}
	}
	c.values[key] = &cached[V]{value, c.reads}
	return value
}

// endRead drops what the latest reads have not used.
func (c *cache[V]) endRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	maps.DeleteFunc(c.values, func(_ string, entry *cached[V]) bool { return c.reads-entry.usedAt > keptReads })
}

// Valid returns the clusters of the units that have no error, sorted by name, and the problems of all units.
func Valid(units map[string]Unit) (clusters []desired.Cluster, problems []desired.Problem) {
	for _, u := range units {
		if len(u.Errors()) == 0 {
			clusters = append(clusters, u.Clusters...)
		}
		problems = append(problems, u.Problems...)
	}
	slices.SortFunc(clusters, func(a, b desired.Cluster) int { return cmp.Compare(a.Name, b.Name) })
	kopsspec.SortProblems(problems)
	return clusters, problems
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
