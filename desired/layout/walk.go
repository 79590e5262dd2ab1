package layout

import (
	"errors"
	"fmt"
	"path"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/filetree"
)

// rulesFile is the path of the file with the repository's rules. The file is read separately and belongs to no cluster.
const rulesFile = "quorate.yaml"

// A walk is one scan of a [source]. It reads the manifests below some paths. It also searches all other files for kops documents,
// so that a misplaced manifest is reported and not taken for a deleted one.
//
// A walk skips what has not changed since the previous commit; see listingcache.go.
type walk struct {
	source source
	limits limits
	// isRulesFile recognizes the file with the rules, which the walk skips. By default that is the one at the root.
	isRulesFile func(entry) bool
	// isIgnored recognizes what a search skips because it is never committed. It may be nil.
	isIgnored  func(entry) bool
	classifier classifier
	visits     visitLog

	// visited has the paths that are done, and must not be read or searched again.
	visited map[string]bool
	// reading and searching count what has been read and searched. Exceeding the limits is an error when reading. A search just
	// stops, so that a small --path works in a large repository.
	reading, searching usage

	found findings
}

// findings are the results of a walk, or of a part of it.
type findings struct {
	manifests []manifest
	// refused are the paths, other than manifests, that cannot be read.
	refused []UnreadablePath
	// skipped are the files that mention kops, but do not count as manifests.
	skipped []SkippedFile
}

func (f *findings) add(more findings) {
	f.manifests = append(f.manifests, more.manifests...)
	f.refused = append(f.refused, more.refused...)
	f.skipped = append(f.skipped, more.skipped...)
}

func (f *findings) isEmpty() bool {
	return len(f.manifests) == 0 && len(f.refused) == 0 && len(f.skipped) == 0
}

// A manifest is a YAML file of the source. If it cannot be read, data is nil and refused says why.
type manifest struct {
	path    string
	hash    filetree.Hash
	data    []byte
	kinds   kopsspec.Kinds
	refused string

	// mayBeManifest marks a refused entry that has kops documents, or is YAML of which that is unknown.
	mayBeManifest bool
	// isEmpty marks a file that is refused because it has no content.
	isEmpty bool
	// isExternal marks a submodule or a link to a folder, either of which may contain instance groups.
	isExternal bool
	// isExplicit marks a file that the user named on the command line. It counts as a cluster's manifest whatever it contains.
	isExplicit bool
	// template is set for a quorate-template.yaml. It has the templates, values and snippets that the file names.
	template *templateData
}

// A position is where in the source an entry is read.
type position struct {
	// depth counts the folders between the entry and the start of the walk.
	depth int
	// ignores are the rules of the ignore files above the entry.
	ignores ignoreRules
	// besideCluster is true if the entry is directly in a cluster's folder.
	besideCluster bool
}

func newWalk(files source, limits limits, cache *listingCache) *walk {
	return &walk{
		source:      files,
		limits:      limits,
		isRulesFile: func(e entry) bool { return e.path == rulesFile },
		classifier:  classifier{source: files, fileBytes: limits.fileBytes, known: cache.classes},
		visits:      newVisitLog(cache),
		visited:     map[string]bool{},
	}
}

// scanCommit reads the manifests at or below top, and searches the rest of the commit.
func (w *walk) scanCommit(top entry) (findings, error) {
	err := w.visitOnce(top, visitKey{}, func() error {
		// The parents of top are not visited, so the key does not cover their ignore files.
		w.visits.markVolatile()
		return w.readFrom(top)
	})
	if err != nil {
		return findings{}, err
	}

	if err := w.searchParents(top.path, ".", w.limits.depth); err != nil {
		return findings{}, err
	}
	return w.found, nil
}

// readFrom reads the manifests at or below start. The ignore files of the folders above it apply too.
func (w *walk) readFrom(start entry) error {
	if start.mode != filetree.Dir || start.path == "." {
		return w.read(start, position{})
	}

	ignores, err := loadIgnoreRules(w.source, path.Dir(start.path))
	if err != nil {
		return err
	}
	return w.read(start, position{ignores: ignores})
}

// read reads a folder or a YAML file, and searches any other file. It never enters a submodule, which leads out of the commit.
func (w *walk) read(e entry, at position) error {
	if w.visited[e.path] || w.isRulesFile(e) {
		return nil
	}

	switch {
	case e.mode == filetree.Dir:
		return w.readFolder(e, at)
	case e.mode == filetree.Submodule:
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: "submodules are not read", isExternal: true})
		return nil
	case e.mode == filetree.Symlink:
		return w.refuseLink(e)
	case IsYAML(e.name) || isKustomization(e.name):
		return w.readFile(e)
	default:
		return w.search(e, reasonNotYAML, 0)
	}
}

// readFolder reads each entry of a folder. It fails if there are too many entries, or they are nested too deeply.
func (w *walk) readFolder(dir entry, at position) error {
	if at.depth > w.limits.depth {
		return fmt.Errorf("%w: folders nested deeper than %d at %s", filetree.ErrTooLarge, w.limits.depth, dir.path)
	}
	w.visited[dir.path] = true

	entries, err := w.source.list(dir)
	if errors.Is(err, filetree.ErrTooLarge) && at.depth > 0 {
		return w.refuse(dir, "the folder's listing is malformed or too large")
	}
	if err != nil {
		return err
	}

	w.reading.entries += len(entries)
	if w.reading.entries > w.limits.entries {
		return fmt.Errorf("%w: more than %d files and folders", filetree.ErrTooLarge, w.limits.entries)
	}

	ignores, err := at.ignores.extend(w.source, dir.path, entries)
	if err != nil {
		return err
	}
	hasCluster, err := w.classifier.hasCluster(entries)
	if err != nil {
		return err
	}

	inside := position{depth: at.depth + 1, ignores: ignores, besideCluster: hasCluster}
	key := visitKey{depth: inside.depth, ignores: ignores.hash, besideCluster: hasCluster}
	for _, e := range entries {
		read := func() error { return w.readEntry(e, inside) }
		if err := w.visitOnce(e, key, read); err != nil {
			return err
		}
	}
	return nil
}

// readEntry reads one entry of a folder. Ignored, hidden and foreign entries are only searched, so they cannot fail the walk.
func (w *walk) readEntry(e entry, at position) error {
	switch {
	case at.ignores.matches(e) && !w.isRulesFile(e):
		return w.search(e, "a "+IgnoreFile+" lists it", w.limits.depth)
	case !filetree.IsSafeName(e.name):
		return w.refuse(e, "its name is not one a file can have here")
	case e.isHidden():
		return w.search(e, reasonHidden, w.limits.depth)
	case at.besideCluster && e.isRegular(): // all YAML in a cluster's folder belongs to the cluster
		return w.read(e, at)
	}

	class, err := w.classifier.classify(e, 0)
	if err != nil {
		return err
	}
	if class.isForeign() {
		return w.search(e, reasonNotKops, w.limits.depth)
	}
	return w.read(e, at)
}

// readFile adds a YAML file to the manifests, unless it has the comment "# quorate: ignore". A file that is empty or too large,
// or a Template under the wrong file name, is recorded as unreadable.
func (w *walk) readFile(file entry) error {
	data, err := w.source.readShared(file, w.limits.fileBytes)
	if errors.Is(err, filetree.ErrTooLarge) {
		return w.refuseLargeFile(file)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", file.path, err)
	}

	text := kopsspec.Text(data)
	w.reading.bytes += int64(max(len(data), len(text)))
	if w.reading.bytes > w.limits.totalBytes {
		return fmt.Errorf("%w: manifests of more than %d bytes", filetree.ErrTooLarge, w.limits.totalBytes)
	}

	if HasIgnoreMarker(text) {
		return nil
	}
	if file.name != templates.ConfigFile && hasTemplateDocument(text) {
		return w.refuse(file, "a Template is read only from a file named "+templates.ConfigFile+"; rename this one")
	}

	hash := file.hash
	if hash.IsZero() { // a file on disk gets the hash that it would have in a commit
		hash = filetree.HashFile(data)
	}
	if isEmptyManifest(text) && !hasOwnFormat(file.name) {
		w.addManifest(manifest{path: file.path, hash: hash, refused: reasonEmpty, isEmpty: true})
		return nil
	}
	w.addManifest(manifest{path: file.path, hash: hash, data: text, kinds: kopsspec.ScanKinds(text)})
	return nil
}

// refuseLargeFile records a YAML file that exceeds the limit, with the kinds of its documents as far as a search may read. Without
// them, the folder of a large Cluster would not be a cluster's folder, and the cluster would seem to be deleted.
func (w *walk) refuseLargeFile(file entry) error {
	reason := fmt.Sprintf("the file is larger than %d bytes", w.limits.fileBytes)
	refused := manifest{path: file.path, hash: file.hash, refused: reason, mayBeManifest: true}

	w.searching.entries++
	if w.isSearchExhausted() {
		w.addManifest(refused)
		return nil
	}
	data, err := w.source.read(file, searchFactor*w.limits.fileBytes)
	if err != nil {
		w.addManifest(refused)
		return ignoreUnlessCorrupt(err)
	}
	w.searching.bytes += int64(len(data))

	text := kopsspec.Text(data)
	if HasIgnoreMarker(text) {
		return nil
	}
	if kopsspec.MentionsKops(text) {
		w.addFindings(findings{skipped: []SkippedFile{{File: File{Path: file.path, Data: text}, Reason: reason}}})
	}

	refused.kinds = kopsspec.ScanKinds(text)
	refused.mayBeManifest = !classifyText(text).isForeign()
	w.addManifest(refused)
	return nil
}

// refuseLink records a symbolic link. It is never followed, because it can lead out of the commit.
func (w *walk) refuseLink(link entry) error {
	const reason = "symbolic links are not followed"
	w.visits.markVolatile() // the result depends on the link's target, which may be anywhere

	if !IsYAML(link.name) && w.source.linksToFolder(link) {
		w.addManifest(manifest{path: link.path, hash: link.hash, refused: reason, isExternal: true})
		return nil
	}
	return w.refuse(link, reason)
}

// refuse records an entry that cannot be read. A folder or YAML file may contain instance groups, so it is kept with the
// manifests of its folder, which blocks planning that cluster.
func (w *walk) refuse(e entry, reason string) error {
	skippedBefore := len(w.found.skipped)
	if err := w.search(e, reason, w.limits.depth); err != nil {
		return err
	}
	mayBeManifest := IsYAML(e.name) || len(w.found.skipped) > skippedBefore

	if e.mode == filetree.Dir || IsYAML(e.name) {
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: reason, mayBeManifest: mayBeManifest})
	} else {
		w.addFindings(findings{refused: []UnreadablePath{{Path: e.path, Reason: reason}}})
	}
	return nil
}

func (w *walk) addManifest(found manifest) {
	w.visited[found.path] = true
	w.addFindings(findings{manifests: []manifest{found}})
}
