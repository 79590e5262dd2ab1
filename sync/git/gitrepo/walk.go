package gitrepo

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"

	"github.com/quorate/quorate/desired/templates"
)

// A source is a tree of files: a commit, or folders on disk. Both are read by the same [walk], so that the service
// and the CLI see the same manifests.
type source interface {
	// find returns the entry for a trusted path, such as the configured folder or one of its parents.
	find(path string) (entry, error)
	// lookup returns the entry for an untrusted path, without following links. It fails with ErrPathMissing.
	lookup(path string) (entry, error)
	list(dir entry) ([]entry, error)
	// read fails with ErrTooLarge for a file of more than limit bytes.
	read(file entry, limit int64) ([]byte, error)
	linksToFolder(link entry) bool
}

// entry is a file, folder, link or submodule of a source.
type entry struct {
	name string
	path string // from the root, which is "."; safe to print
	mode filemode.FileMode
	hash plumbing.Hash // zero on disk
	file string        // its name for the operating system; empty in a commit
}

func (e entry) child(name string, mode filemode.FileMode) entry {
	shown := name
	if !isSafeName(name) {
		shown = quoteName(name)
	}
	return entry{name: name, path: path.Join(e.path, shown), mode: mode}
}

func (e entry) isRegular() bool { return e.mode.IsFile() && e.mode != filemode.Symlink }

func (e entry) isHidden() bool { return strings.HasPrefix(e.name, ".") }

// manifest is a YAML file of the tree; if it cannot be read, data is nil and refused says why.
type manifest struct {
	path    string
	hash    plumbing.Hash
	data    []byte
	kinds   documentKinds
	refused string

	// isExternal marks a submodule or a link to a folder, either of which may contain instance groups.
	isExternal bool
	// isExplicit marks a file that the user named on the command line. It counts as a cluster's manifest whatever it contains.
	isExplicit bool
	// template is set for a quorate-template.yaml. It has the templates, values and snippets that the file names.
	template *templateData
}

// rulesFile is the path of the file with the repository's rules. The file is read separately and
// belongs to no cluster.
const rulesFile = "quorate.yaml"

// A walk is one scan of a source. It reads the manifests below some paths. It also searches all other files for kops
// documents, so that a misplaced manifest is reported and not taken for a deleted one.
//
// This file has the reading, search.go the search, and visit.go the reuse of results from the previous commit.
type walk struct {
	source      source
	limits      Limits
	isRulesFile func(entry) bool
	classifier  classifier
	memo        walkMemo

	visited map[string]bool // by path
	// reading and searching count what has been read and searched. Exceeding the limits is an error when reading. A search
	// just stops, so that a small --path works in a large repository.
	reading, searching usage
	// inputs counts what has been read for templates.
	inputs usage
	// patterns are those of the ignore files, by the folder in which they apply.
	patterns map[string]ignoreRules

	manifests []manifest
	refused   []UnreadablePath
	skipped   []SkippedFile
}

// usage counts entries and bytes, for comparison with the [Limits].
type usage struct {
	entries int
	bytes   int64
}

// searchFactor is how many times more than the [Limits] a search may read.
const searchFactor = 4

func newWalk(s source, limits Limits, cache *listingCache) *walk {
	return &walk{
		source:     s,
		limits:     limits,
		classifier: classifier{source: s, fileBytes: limits.FileBytes, known: cache.classes},
		memo:       newWalkMemo(cache),
		visited:    map[string]bool{},
		patterns:   map[string]ignoreRules{},
	}
}

// buildListing reads the files that templates need, and groups the manifests that the walk has found by cluster. A group whose
// files are sources for Helm or Kustomize gets an error.
func (w *walk) buildListing() (Listing, error) {
	if err := w.readTemplates(); err != nil {
		return Listing{}, err
	}

	generators := findGenerators(w.manifests)
	listing := groupIntoUnits(w.manifests, w.refused, w.skipped)
	refuseGenerated(listing.Units, generators)
	if len(listing.Units) == 0 && len(generators) > 0 {
		listing.Refused = append(listing.Refused, UnreadablePath{generators[0].file, generators[0].errorMessage()})
	}
	return listing, nil
}

// read reads a folder or a YAML file, and searches any other file. It never follows a link or enters a submodule, because
// both lead out of the commit.
func (w *walk) read(e entry, depth int) error {
	if w.visited[e.path] || w.isRulesFile(e) {
		return nil
	}
	if e.mode == filemode.Symlink {
		w.markVolatile() // its target may be anywhere
	}

	const linkReason = "symbolic links are not followed"
	switch {
	case e.mode == filemode.Dir:
		return w.readFolder(e, depth)
	case e.mode == filemode.Submodule:
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: "submodules are not read", isExternal: true})
	case e.mode == filemode.Symlink && !IsYAML(e.name) && w.source.linksToFolder(e):
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: linkReason, isExternal: true})
	case e.mode == filemode.Symlink:
		return w.refuse(e, linkReason)
	case IsYAML(e.name) || isKustomization(e.name):
		return w.readFile(e)
	default:
		return w.search(e, reasonNotYAML, 0)
	}
	return nil
}

// readFolder reads each entry of a folder, or reuses the previous walk's result for an unchanged one. It fails if there are
// too many entries or they are nested too deeply.
func (w *walk) readFolder(dir entry, depth int) error {
	if depth > w.limits.Depth {
		return fmt.Errorf("%w: folders nested deeper than %d at %s", ErrTooLarge, w.limits.Depth, dir.path)
	}

	w.visited[dir.path] = true
	entries, err := w.source.list(dir)
	if errors.Is(err, ErrTooLarge) && depth > 0 {
		return w.refuse(dir, "the folder's listing is malformed or too large")
	}
	if err != nil {
		return err
	}

	w.reading.entries += len(entries)
	if w.reading.entries > w.limits.Entries {
		return fmt.Errorf("%w: more than %d files and folders", ErrTooLarge, w.limits.Entries)
	}

	ignores, err := w.readIgnoreRules(dir.path, entries)
	if err != nil {
		return err
	}
	hasCluster, err := w.classifier.hasCluster(entries)
	if err != nil {
		return err
	}

	key := visitKey{ignores: ignores.hash, depth: depth, besideCluster: hasCluster}
	for _, e := range entries {
		if err := w.visitOnce(e, key, func() error { return w.readEntry(e, ignores, hasCluster, depth) }); err != nil {
			return err
		}
	}
	return nil
}

// readEntry reads one entry of a folder. Ignored, hidden and foreign entries are only searched, so they count against no limit.
func (w *walk) readEntry(e entry, ignores ignoreRules, besideCluster bool, depth int) error {
	switch {
	case ignores.matches(e) && !w.isRulesFile(e):
		return w.search(e, "a "+IgnoreFile+" lists it", w.limits.Depth)
	case !isSafeName(e.name):
		return w.refuse(e, "its name is not one a file can have here")
	case e.isHidden():
		return w.search(e, reasonHidden, w.limits.Depth)
	case besideCluster && e.isRegular(): // all YAML in a cluster's folder belongs to the cluster
		return w.read(e, depth+1)
	}

	class, err := w.classifier.classify(e, 0)
	if err != nil {
		return err
	}
	if class.isForeign() {
		return w.search(e, reasonNotKops, w.limits.Depth)
	}
	return w.read(e, depth+1)
}

var templateKind = regexp.MustCompile(`(?m)^kind: *Template\s*$`)

func hasTemplateDocument(data []byte) bool {
	return bytes.Contains(data, []byte("quorate.dev/v1")) && templateKind.Match(data)
}

// readFile adds a YAML file to the manifests, unless it has the comment "# quorate: ignore". A file that is too large, or a
// Template under the wrong file name, is recorded as unreadable.
func (w *walk) readFile(e entry) error {
	data, err := w.readBlob(e)
	if errors.Is(err, ErrTooLarge) {
		return w.refuse(e, fmt.Sprintf("the file is larger than %d bytes", w.limits.FileBytes))
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", e.path, err)
	}

	if w.reading.bytes += int64(len(data)); w.reading.bytes > w.limits.TotalBytes {
		return fmt.Errorf("%w: manifests of more than %d bytes", ErrTooLarge, w.limits.TotalBytes)
	}

	if bytes.Contains(data, []byte("quorate:")) && IgnoreMarker.Match(data) {
		return nil
	}
	if e.name != templates.ConfigFile && hasTemplateDocument(data) {
		return w.refuse(e, "a Template is read only from a file named "+templates.ConfigFile+"; rename this one")
	}

	if e.hash.IsZero() {
		e.hash = plumbing.ComputeHash(plumbing.BlobObject, data)
	}
	w.addManifest(manifest{path: e.path, hash: e.hash, data: data, kinds: detectKinds(data)})
	return nil
}

// refuse records an entry that cannot be read. A folder or YAML file may contain instance groups, so it is kept with the
// manifests of its folder, which blocks planning that cluster.
func (w *walk) refuse(e entry, reason string) error {
	err := w.search(e, reason, w.limits.Depth)
	if e.mode == filemode.Dir || IsYAML(e.name) {
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: reason})
	} else {
		w.addRefused(UnreadablePath{e.path, reason})
	}
	return err
}
