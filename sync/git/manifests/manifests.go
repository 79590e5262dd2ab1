// Package manifests decodes and validates the clusters that a commit describes.
//
// The service, pull request plans and the CLI all get their clusters from [Reader.Read], so they agree on which files make up
// a cluster. A Reader caches its results by the hash of the files.
package manifests

import (
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/condition"
)

// A Reader reads the units of commits, and caches the results for unchanged files.
type Reader struct {
	Repository interface {
		Units(commit, dir string) (layout.Listing, error)
	}
	// Path is the folder of the repository that holds the clusters; empty for all of it.
	Path string

	// Validate, if set, performs additional validation. It runs kops, so it must be nil for pull requests.
	Validate desired.ValidateFunc
	// Expand expands templates. If it is nil, a unit with templates yields only its cluster's name, and has NotExpanded set.
	Expand templates.ExpandFunc
	// Schema, if set, finds the fields that kops does not know.
	Schema desired.SchemaFunc
	// Owner, if set, returns the path of the unit that a cluster is managed from. A second unit that describes the cluster then
	// fails alone. Without an owner both fail.
	Owner func(cluster string) string
	// Parallel is how many units are built at once. Above 1, Validate, Expand and Schema must be safe for concurrent use.
	Parallel int

	expansions cache[expansion]
	units      cache[Unit]
	identities cache[[]kopsspec.Identity]
}

// At returns the units of a commit, by path. store is the state store for clusters whose manifests do not name one.
func (m *Reader) At(commit, store string) (map[string]Unit, error) {
	return m.AtWith(commit, store, Kops{Expand: m.Expand, Schema: m.Schema})
}

// Kops holds the functions through which a [Reader] runs kops. With the zero value, kops is not run.
type Kops struct {
	Expand templates.ExpandFunc
	Schema desired.SchemaFunc
}

// AtWith returns the units of a commit like [Reader.At], but runs kops through the given functions instead of the Reader's
// own.
func (m *Reader) AtWith(commit, store string, kops Kops) (map[string]Unit, error) {
	listing, err := m.Repository.Units(commit, m.Path)
	if err != nil {
		return nil, err
	}
	return m.readListing(listing, store, kops), nil
}

// Read decodes and validates the files that a scan of a commit or a working copy has found, and returns the units by path. A
// unit also gets an error for each file elsewhere that is meant for one of its clusters. Such a file cannot be merged into the
// cluster, because approval rules are tied to the cluster's folder. It cannot be ignored either,
// because what it describes would be deleted.
func (m *Reader) Read(listing layout.Listing, store string) map[string]Unit {
	return m.readListing(listing, store, Kops{Expand: m.Expand, Schema: m.Schema})
}

// readListing expands the templates of each unit and decodes it. It then adds the errors for clusters that several units
// describe, for documents that are outside their cluster's unit, and for rules that would not be obeyed.
func (m *Reader) readListing(listing layout.Listing, store string, kops Kops) map[string]Unit {
	localName := listing.LocalName
	if localName == nil {
		localName = func(path string) string { return path }
	}

	defer m.expansions.endRead()
	defer m.units.endRead()
	defer m.identities.endRead()

	expanded := make([]expansion, len(listing.Units))
	built := make([]Unit, len(listing.Units))
	m.forEach(listing.Units, func(i int, source layout.Unit) {
		expanded[i] = m.expandTemplates(source, kops.Expand)
		if expanded[i].err != nil {
			built[i] = newUnexpandedUnit(source, expanded[i].err, localName)
		} else {
			built[i] = m.buildCached(source, expanded[i], store, kops.Schema, localName)
		}
	})

	index := m.newIndex(listing, expanded, localName)
	units := make(map[string]Unit, len(built))
	for i, source := range listing.Units {
		unit := built[i]
		unit.Names = index.clusterNames(source.Path)
		unit.Template = source.Template
		unit.Inputs = source.Inputs

		conflicts, duplicates := index.findConflicts(source.Path)
		if len(conflicts) > 0 && !unit.NotExpanded {
			unit = unit.WithConflicts(conflicts...)
			unit.Duplicates = duplicates
			unit.Clusters = slices.DeleteFunc(slices.Clone(unit.Clusters), func(c desired.Cluster) bool {
				return index.isOwnedElsewhere(c.Name, source.Path)
			})
		}
		if len(listing.StrayRules) > 0 {
			unit = unit.WithConflicts(withLocalNames(slices.Clone(listing.StrayRules), localName)...)
		}
		units[source.Path] = unit
	}
	return units
}

// forEach calls do for each unit, [Reader.Parallel] at a time. The first unit runs alone, so that the others can reuse the
// schema that kops returns for it.
func (m *Reader) forEach(units []layout.Unit, do func(int, layout.Unit)) {
	var tasks errgroup.Group
	tasks.SetLimit(max(m.Parallel, 1))
	for i, unit := range units {
		if i == 0 || m.Parallel <= 1 {
			do(i, unit)
			continue
		}
		tasks.Go(func() error {
			do(i, unit)
			return nil
		})
	}
	_ = tasks.Wait() // no task returns an error
}

// buildCached is buildUnit with a cache. The result is not cached if kops failed to provide the schema.
func (m *Reader) buildCached(
	source layout.Unit,
	expanded expansion,
	store string,
	schemaOf desired.SchemaFunc,
	localName func(string) string,
) Unit {
	// The key has all that a unit is built from, after a prefix that says whether its fields were checked against a schema.
	// A checked unit also serves a caller without a schema, but not the other way round.
	key := source.Path + " " + source.TreeHash + " " + store
	if unit, ok := m.units.lookup("checked " + key); ok {
		return unit
	}
	if schemaOf == nil {
		return m.units.getOrCompute("unchecked "+key, func() Unit { return m.buildUnit(source, expanded, store, nil, localName) })
	}

	schemaFailed := false
	watchedSchemaOf := func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		schema, err := schemaOf(version, documents)
		if err != nil && !errors.Is(err, kopsspec.ErrTooManyFields) {
			schemaFailed = true
		}
		return schema, err
	}

	unit := m.buildUnit(source, expanded, store, watchedSchemaOf, localName)
	if schemaFailed {
		return unit
	}
	return m.units.getOrCompute("checked "+key, func() Unit { return unit })
}

// buildUnit decodes and validates the files and expanded templates of one unit. localName translates paths for messages.
func (m *Reader) buildUnit(
	source layout.Unit,
	expanded expansion,
	store string,
	schemaOf desired.SchemaFunc,
	localName func(string) string,
) Unit {
	if problems := slices.Concat(source.Problems, expanded.problems); len(problems) > 0 {
		return Unit{Hash: source.TreeHash, Problems: withLocalNames(problems, localName)}
	}

	var files []desired.File
	if source.Template != nil {
		files = append(files, desired.File{Name: templates.OutputName(localName(source.Template.Config)), Data: expanded.text})
	}
	for _, file := range source.Files {
		files = append(files, desired.File{Name: localName(file.Path), Data: file.Data})
	}

	var clusters []desired.Cluster
	var problems []desired.Problem
	decode := func() (bug error) {
		defer condition.Recover(&bug) // manifests are untrusted, and a panic on one must not stop the service
		clusters, problems = desired.BuildChecked(store, files, schemaOf, m.Validate)
		return nil
	}
	if bug := decode(); bug != nil {
		source.Refused = append(source.Refused, layout.UnreadablePath{Path: source.Path, Reason: bug.Error()})
	}
	for _, refused := range source.Refused {
		problems = append(problems, desired.Problem{File: localName(refused.Path), Severity: desired.Error, Message: refused.Reason})
	}

	if source.Template != nil {
		replaceIgnoreRemedy(problems, templates.OutputName(localName(source.Template.Config)))
		clusterProblems := checkCluster(source.Template, files, problems)
		problems = append(problems, withLocalNames(clusterProblems, localName)...)

		clusters = slices.DeleteFunc(clusters, func(c desired.Cluster) bool { return c.Name != source.Template.Cluster })
		for i := range clusters {
			clusters[i].File = localName(source.Template.Config) // environments are matched against this path
		}
	}

	return Unit{Hash: source.TreeHash, Clusters: clusters, Problems: problems, Files: files}
}
