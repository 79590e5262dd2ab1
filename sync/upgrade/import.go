package upgrade

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// An Import has what [Editor.Import] compares with the files of a cluster.
type Import struct {
	Cluster string
	// Stored are the manifests in the state store.
	Stored []desired.File
	// Record is nil if it is unknown what Quorate has written there.
	Record *Record
	// Render returns the manifests that kops would store for a cluster, or none if kops cannot say.
	Render func(desired.Cluster) []string
	// Annotations are added to the Cluster, unless it has one of that name.
	Annotations map[string]string
	// Force takes the state store's value also where that may undo a change of the files.
	Force bool
	// Exists reports whether a file has this local name. It may be no manifest, and so be missing from the listing.
	Exists func(name string) bool
}

// A Record says what Quorate has written to a state store. Its maps are by the path in the cluster's folder.
type Record struct {
	Files map[string]string
	// InDoubt has the files of which Quorate may have left another version.
	InDoubt map[string]bool
	// MayBeManaged reports whether earlier manifests may have had a file. A group that a commit has removed can stay in the state store.
	MayBeManaged func(path string) bool
}

// Imported is the outcome of [Editor.Import].
type Imported struct {
	// Files are the texts of the edited and the new files in UTF-8, by their paths in [Editor.Listing].
	Files map[string][]byte
	// Manifests are all files of the unit after the edits, with the output of its templates.
	Manifests   []desired.File
	Differences []Difference
}

// FindCluster returns the units that describe a cluster, even if they have errors. If none has its Cluster, which may be misspelled,
// it returns those with its other documents.
func (e Editor) FindCluster(name string) []layout.Unit {
	var withCluster, withOthers []layout.Unit
	for _, unit := range e.Listing.Units {
		var kinds []string
		for _, file := range unit.Files {
			for _, id := range kopsspec.Identify(file.Data) {
				if id.Cluster == name {
					kinds = append(kinds, id.Kind)
				}
			}
		}

		if slices.Contains(kinds, kopsspec.KindCluster) || (unit.Template != nil && unit.Template.Cluster == name) {
			withCluster = append(withCluster, unit)
		} else if len(kinds) > 0 {
			withOthers = append(withOthers, unit)
		}
	}

	if len(withCluster) == 0 {
		return withOthers
	}
	return withCluster
}

// Import copies what was edited with kops into the files of a unit, in memory.
//
// A difference alone does not say which side has changed. Say that a merged commit waits for a window: the state store still has the
// old value, and copying that would revert the commit. So each field is also compared with what Quorate has written there.
func (e Editor) Import(unit layout.Unit, in Import) (Imported, error) {
	session := e.newSession(nil)
	all, err := session.readVersions(unit, in)
	if err != nil {
		return Imported{}, err
	}

	imported := Imported{Files: session.files}
	for _, title := range lists.UnionKeys(all.written, all.stored) {
		written, stored := all.written[title], all.stored[title]
		want, decisions := all.merge(title, in)

		// Templates may be shared, and a new document belongs where the others are.
		isGenerated := unit.Template != nil && (written.fields == nil || written.path == generatedPath)
		failure := Verdict("")
		switch {
		case reflect.DeepEqual(want, written.fields):
		case isGenerated:
			failure = Templated
		case written.fields == nil:
			if unit, err = session.addDocument(unit, in, stored); err != nil {
				failure = Unwritable
			}
		default:
			if err := session.changeDocument(unit, in.Cluster, title, want); err != nil {
				failure = Unwritable
			}
		}

		for _, decided := range decisions {
			if decided.verdict.isCopied() {
				decided.verdict = cmp.Or(failure, decided.verdict)
			}
			imported.Differences = append(imported.Differences, decided.describe(title)...)
		}
	}

	imported.Manifests = session.parseUnit(unit, session.files).Files
	return imported, nil
}

const (
	// generatedPath stands for the file of the documents that templates generate.
	generatedPath = "the output of the templates"
	// storedPrefix comes before the file name of a document in the state store.
	storedPrefix = "the state store's "
)

// documentVersions has the documents of a cluster by their titles, for each of the [versions].
type documentVersions struct {
	written, rendered, stored, applied map[string]document
}

// readVersions fails unless all of the unit can be read: a group in a broken file would seem to be deleted.
func (s editSession) readVersions(unit layout.Unit, in Import) (all documentVersions, err error) {
	parsed := s.parseUnit(unit, nil)
	problems := slices.Clone(unit.Problems)
	if len(unit.Refused) > 0 || len(parsed.Files) == 0 {
		problems = parsed.Errors()
	}

	var files []templates.File
	for i, file := range parsed.Files {
		files = append(files, templates.File{Path: file.Name, Data: file.Data})
		problems = append(problems, checkReadable(files[i])...)
		if i == 0 && unit.Template != nil {
			files[0].Path = generatedPath
		}
	}
	if i := slices.IndexFunc(problems, func(p desired.Problem) bool { return p.Severity == desired.Error }); i >= 0 {
		return documentVersions{}, errors.New(problems[i].String())
	}
	if all.written, err = indexCluster(in.Cluster, files); err != nil {
		return documentVersions{}, err
	}
	if _, found := all.written[kopsspec.KindCluster]; !found {
		return documentVersions{}, fmt.Errorf("%s lacks its Cluster; correct that, or choose an empty --dir", s.localName(unit.Path))
	}

	files = nil
	for _, file := range in.Stored {
		files = append(files, templates.File{Path: storedPrefix + file.Name, Data: file.Data})
	}
	if all.stored, err = indexCluster(in.Cluster, files); err != nil {
		return documentVersions{}, err
	}

	// Another environment may have a cluster of this name.
	configBaseOf := func(documents map[string]document) string {
		return strings.TrimRight(yamldoc.String(documents[kopsspec.KindCluster].fields, "spec", "configBase"), "/")
	}
	ours := configBaseOf(all.written)
	if ours == "" && s.Store != "" {
		ours = strings.TrimRight(s.Store, "/") + "/" + in.Cluster
	}
	if theirs := configBaseOf(all.stored); ours != theirs && ours != "" && theirs != "" {
		return documentVersions{}, fmt.Errorf("%s is for the cluster in %s, not in %s; choose another folder with --dir",
			s.localName(unit.Path), ours, theirs)
	}

	if in.Record != nil {
		if all.applied, err = indexCluster(in.Cluster, in.Record.listManifests()); err != nil {
			return documentVersions{}, err
		}
	}

	// Without kops, a default in the state store looks like any other difference.
	all.rendered = maps.Clone(all.written)
	if i := slices.IndexFunc(parsed.Clusters, func(c desired.Cluster) bool { return c.Name == in.Cluster }); i >= 0 {
		text := strings.Join(in.Render(parsed.Clusters[i]), "\n---\n")
		rendered, err := indexCluster(in.Cluster, []templates.File{{Path: "the output of kops", Data: []byte(text)}})
		if err != nil {
			return documentVersions{}, err
		}
		maps.Copy(all.rendered, rendered)
	}
	return all, nil
}

// checkReadable returns the problems of a file by itself. One is a document that YAML has, and [readDocuments] would miss.
func checkReadable(file templates.File) []desired.Problem {
	decoded, problems := kopsspec.Decode(file.Path, file.Data)
	documents, _ := readDocuments(file) // a syntax error is among the problems
	if len(documents) < len(decoded.Clusters)+len(decoded.InstanceGroups)+len(decoded.SSHCredentials)+len(decoded.Objects) {
		const message = "its documents cannot be told apart; put a line with --- between them, and end lines with LF or CRLF"
		problems = append(problems, desired.Problem{File: file.Path, Line: 1, Column: 1, Severity: desired.Error, Message: message})
	}
	return problems
}

func indexCluster(cluster string, files []templates.File) (map[string]document, error) {
	documents, err := readDocuments(files...)
	if err != nil {
		return nil, err
	}
	return indexByTitle(selectCluster(documents, cluster))
}

// listManifests returns the manifests among the files.
func (r Record) listManifests() (files []templates.File) {
	for _, path := range slices.Sorted(maps.Keys(r.Files)) {
		text := r.Files[path]
		switch {
		case strings.HasPrefix(path, topology.SSHKeyFolder):
			text = formatJSON(map[string]any{"apiVersion": "kops", "kind": kopsspec.KindSSHCredential, "spec": map[string]any{"publicKey": text}})
		case path != topology.ClusterManifest && path != objectsFile && !strings.HasPrefix(path, groupFolder):
			continue
		}
		files = append(files, templates.File{Path: "the record of " + path, Data: []byte(text)})
	}
	return files
}

// hasPath reports whether a map has a file, or one in a folder that ends in a slash.
func hasPath[V any](files map[string]V, path string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(files)), func(file string) bool {
		return file == path || (strings.HasSuffix(path, "/") && strings.HasPrefix(file, path))
	})
}

// merge returns the fields that a document is to have, which are nil if it is to be absent.
func (all documentVersions) merge(title string, in Import) (want map[string]any, decisions []decision) {
	written, stored := all.written[title], all.stored[title]
	either := written
	if written.fields == nil {
		either = stored
	}

	m := merger{certainty: noRecord, force: in.Force}
	if in.Record != nil {
		m.certainty = certain
		if hasPath(in.Record.InDoubt, either.storePath()) {
			m.certainty = inDoubt
		}
	}
	v := versions{
		written:  written.editable(),
		rendered: all.rendered[title].editable(),
		stored:   stored.editable(),
		applied:  all.applied[title].editable(),
	}

	// Not even Force removes a document that may be a merged one, or brings back one that a commit has removed. If the manifests have
	// no SSH key or no object, the state store keeps those that it had.
	mayBeMerged := stored.fields == nil && m.certainty != certain
	mayBeRemoved := written.fields == nil && in.Record != nil && !hasPath(in.Record.Files, stored.storePath()) &&
		(stored.kind() != kopsspec.KindInstanceGroup || in.Record.MayBeManaged(stored.storePath()))
	if mayBeMerged || mayBeRemoved {
		return written.fields, []decision{{Edit: manifest.Edit{Old: v.written, New: v.stored}, verdict: Left}}
	}

	merged, decisions := m.merge(nil, v)
	editable, isPresent := merged.(map[string]any)
	switch {
	case !isPresent:
		return nil, decisions
	case written.fields == nil:
		return stored.fields, decisions
	case written.kind() != kopsspec.KindCluster:
		return written.withEditable(editable), decisions
	}

	want, annotated := addAnnotations(written.withEditable(editable), in.Annotations)
	return want, append(decisions, annotated...)
}

// addAnnotations returns the fields with the annotations that they lack.
func addAnnotations(fields map[string]any, added map[string]string) (_ map[string]any, decisions []decision) {
	for _, name := range slices.Sorted(maps.Keys(added)) {
		edit := manifest.Edit{Path: []string{"metadata", "annotations", name}, New: added[name]}
		if yamldoc.Value(fields, edit.Path...) == nil {
			fields = cloneFields(edit.Apply(fields))
			decisions = append(decisions, decision{Edit: edit, verdict: Copied})
		}
	}
	return fields, decisions
}
