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
	"github.com/go-git/go-git/v5/plumbing/format/gitignore"

	"github.com/quorate/quorate/desired/templates"
)

// A source is a tree of files: a commit, or folders on disk. Both are read by the same [walk], so that the service
// and the CLI see the same manifests.
type source interface {
	find(path string) (entry, error)
	// lookup finds a file or folder without following a link. It fails with ErrPathMissing.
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
	if !plainName(name) {
		shown = quoted(name)
	}
	return entry{name: name, path: path.Join(e.path, shown), mode: mode}
}

func (e entry) isRegular() bool { return e.mode.IsFile() && e.mode != filemode.Symlink }

// manifest is a YAML file of the tree; data is nil if it was refused.
type manifest struct {
	path    string
	hash    plumbing.Hash
	data    []byte
	content content
	refused string
	// leadsOut marks a submodule or a link to a folder, which may hold instance groups.
	leadsOut bool
	// named marks a file that the user gave by its name, so that it is in a unit whatever it holds.
	named bool
	// templated is set for a template config that was read.
	templated *templated
}

// rulesFile holds the rules of the repository, from its root. It is read on its own, and belongs to no cluster.
const rulesFile = "quorate.yaml"

// walk reads the manifests below some paths, and searches all other files for kops documents.
type walk struct {
	source  source
	limits  Limits
	isRules func(entry) bool
	// cache is that of the previous listing; empty on disk, where no hashes are known.
	cache listingCache
	// current is the visit in progress, and previous has the children that it had in the previous listing.
	current  *visit
	previous map[string]*visit
	// templated is the next [listingCache.templated]. blobs lets files with the same content share it.
	templated map[string]*templated
	blobs     map[plumbing.Hash][]byte

	visited map[string]bool // by path
	// Reading fails at the limits. Searching only stops there, so that a large repository can have a small --path.
	reading, searching usage
	// inputs is what was read for templates.
	inputs usage
	// patterns are those of the ignore files, by the folder in which they apply.
	patterns map[string]ignoreRules

	manifests []manifest
	refused   []Refused
	skipped   []SkippedFile
}

type usage struct {
	entries int
	bytes   int64
}

// searchFactor is how many times more than the [Limits] a search may read.
const searchFactor = 4

func newWalk(s source, limits Limits) *walk {
	return &walk{
		source: s, limits: limits, visited: map[string]bool{}, patterns: map[string]ignoreRules{},
		current: &visit{}, templated: map[string]*templated{}, blobs: map[plumbing.Hash][]byte{},
	}
}

func (w *walk) listing() (Listing, error) {
	if err := w.readTemplates(); err != nil {
		return Listing{}, err
	}
	generators := findGenerators(w.manifests)
	listing := group(w.manifests, w.refused, w.skipped)
	refuseGenerated(listing.Units, generators)
	if len(listing.Units) == 0 && len(generators) > 0 {
		listing.Refused = append(listing.Refused, Refused{generators[0].file, generators[0].explain()})
	}
	return listing, nil
}

// read never follows a link and never enters a submodule: both lead out of the commit.
func (w *walk) read(e entry, depth int) error {
	if w.visited[e.path] || w.isRules(e) {
		return nil
	}
	const link = "symbolic links are not followed"
	w.current.volatile = w.current.volatile || e.mode == filemode.Symlink // its target may be anywhere
	switch {
	case e.mode == filemode.Dir:
		return w.readFolder(e, depth)
	case e.mode == filemode.Submodule:
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: "submodules are not read", leadsOut: true})
	case e.mode == filemode.Symlink && !IsYAML(e.name) && w.source.linksToFolder(e):
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: link, leadsOut: true})
	case e.mode == filemode.Symlink:
		return w.refuse(e, link)
	case IsYAML(e.name) || isKustomization(e.name):
		return w.readFile(e)
	default:
		return w.search(e, "its name does not end in .yaml or .yml", 0)
	}
	return nil
}

func (w *walk) readFolder(dir entry, depth int) error {
	if depth > w.limits.Depth {
		return fmt.Errorf("%w: folders nested deeper than %d at %s", ErrTooLarge, w.limits.Depth, dir.path)
	}
	w.visited[dir.path] = true
	entries, err := w.source.list(dir)
	if err != nil {
		return err
	}
	ignores, err := w.readIgnoreRules(dir.path, entries)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if w.reading.entries++; w.reading.entries > w.limits.Entries {
			return fmt.Errorf("%w: more than %d files and folders", ErrTooLarge, w.limits.Entries)
		}
		if err := w.visitOnce(e, visitKey{ignores: ignores.hash, depth: depth}, func() error { return w.readEntry(e, ignores.patterns, depth) }); err != nil {
			return err
		}
	}
	w.current.dropOtherYAML()
	return nil
}

// readEntry reads or searches one entry of a folder at a depth.
func (w *walk) readEntry(e entry, patterns []gitignore.Pattern, depth int) error {
	switch {
	case len(patterns) > 0 && gitignore.NewMatcher(patterns).Match(strings.Split(e.path, "/"), e.mode == filemode.Dir) && !w.isRules(e):
		return w.search(e, "a "+IgnoreFile+" lists it", w.limits.Depth)
	case !plainName(e.name):
		return w.refuse(e, "its name is not one a file can have here")
	case strings.HasPrefix(e.name, "."):
		return w.search(e, "hidden files and folders are skipped", w.limits.Depth)
	}
	return w.read(e, depth+1)
}

var templateKind = regexp.MustCompile(`(?m)^kind: *Template\s*$`)

func (w *walk) readFile(e entry) error {
	data, err := w.readBlob(e)
	if errors.Is(err, ErrTooLarge) {
		return w.refuse(e, fmt.Sprintf("the file is larger than %d bytes", w.limits.FileBytes))
	} else if err != nil {
		return fmt.Errorf("read %s: %w", e.path, err)
	}
	if w.reading.bytes += int64(len(data)); w.reading.bytes > w.limits.TotalBytes {
		return fmt.Errorf("%w: manifests of more than %d bytes", ErrTooLarge, w.limits.TotalBytes)
	}
	if bytes.Contains(data, []byte("quorate:")) && IgnoreMarker.Match(data) {
		return nil
	}
	if e.name != templates.ConfigFile && bytes.Contains(data, []byte("quorate.dev/v1")) && templateKind.Match(data) {
		return w.refuse(e, "a Template is read only from a file named "+templates.ConfigFile+"; rename this one")
	}
	if e.hash.IsZero() {
		e.hash = plumbing.ComputeHash(plumbing.BlobObject, data)
	}
	w.addManifest(manifest{path: e.path, hash: e.hash, data: data, content: contents(data)})
	return nil
}

func (w *walk) readBlob(e entry) ([]byte, error) {
	if data, known := w.blobs[e.hash]; known {
		return data, nil
	}
	data, err := w.source.read(e, w.limits.FileBytes)
	if err == nil && !e.hash.IsZero() {
		w.blobs[e.hash] = data
	}
	return data, err
}

func (w *walk) addManifest(m manifest) {
	w.visited[m.path] = true
	w.manifests = append(w.manifests, m)
	w.current.manifests = append(w.current.manifests, m)
}

// refuse records an entry that cannot be read. If it may hold instance groups it stays part of the cluster of its
// folder, which must not be planned without it.
func (w *walk) refuse(e entry, reason string) error {
	err := w.search(e, reason, w.limits.Depth)
	if e.mode == filemode.Dir || IsYAML(e.name) {
		w.addManifest(manifest{path: e.path, hash: e.hash, refused: reason})
	} else {
		r := Refused{e.path, reason}
		w.refused = append(w.refused, r)
		w.current.refused = append(w.current.refused, r)
	}
	return err
}

// searchAround searches the folders above a path up to root, the nearest first, and depth levels of folders in them.
func (w *walk) searchAround(at, root string, depth int) error {
	for at != root && at != "." {
		at = path.Dir(at)
		dir, err := w.source.find(at)
		if err == nil {
			err = w.searchFolder(dir, "it is outside the path that is read", depth)
		}
		if err != nil {
			return err
		}
		w.visited[at] = true
	}
	return nil
}

// search adds the files at or below an entry that may hold kops documents to the skipped ones. It enters depth levels
// of folders.
func (w *walk) search(e entry, reason string, depth int) (err error) {
	// A blob is judged by its name too, so only the verdict on one that is not named like YAML is remembered.
	cacheable := !e.hash.IsZero() && (e.mode == filemode.Dir || !namedLikeYAML(e.name))
	if w.searching.entries++; w.searchExhausted() || w.visited[e.path] || cacheable && w.cache.unrelated[e.hash] {
		return nil
	}
	before := len(w.skipped)
	switch {
	case e.mode == filemode.Dir && depth > 0:
		err = w.searchFolder(e, reason, depth-1)
	case e.isRegular():
		err = w.searchFile(e, reason)
	default:
		return nil
	}
	if cacheable && err == nil && len(w.skipped) == before && !w.searchExhausted() {
		w.cache.unrelated[e.hash] = true
		w.current.children = nil
	}
	return err
}

func (w *walk) searchExhausted() bool {
	return !w.searching.isWithin(w.limits, searchFactor)
}

func (w *walk) searchFolder(dir entry, reason string, depth int) error {
	entries, err := w.source.list(dir)
	if err != nil {
		return onlyCorruption(err)
	}
	for _, e := range entries {
		if err := w.visitOnce(e, visitKey{reason: reason, depth: depth}, func() error { return w.search(e, reason, depth) }); err != nil {
			return err
		}
	}
	return nil
}

// manifestStart matches a text whose first line, after comments, could be that of a kops document in YAML or JSON.
var manifestStart = regexp.MustCompile(`\A\x{feff}?(\s*#.*\n)*\s*(---\s+(#.*\s+)*)*[\[{\s"]*(apiVersion|kind|metadata|spec)"?\s*:`)

func (w *walk) searchFile(e entry, reason string) error {
	limit := w.limits.FileBytes
	if namedLikeYAML(e.name) {
		limit *= searchFactor
	}
	data, err := w.source.read(e, limit)
	if err != nil {
		return onlyCorruption(err)
	}
	w.searching.bytes += int64(len(data))
	// Documentation and source code quote manifests, but do not begin like one.
	if (namedLikeYAML(e.name) || manifestStart.Match(data)) && mentionsKops(data) {
		f := SkippedFile{File{e.path, data}, reason}
		w.skipped = append(w.skipped, f)
		w.current.skipped = append(w.current.skipped, f)
	}
	return nil
}

// onlyCorruption drops the errors of a search that repeating it would not cure, such as a file that is too large or
// belongs to another user.
func onlyCorruption(err error) error {
	if errors.Is(err, ErrCorrupt) {
		return err
	}
	return nil
}

// namedLikeYAML is true of nodes.yaml, nodes.yaml.bak and nodes.yml~.
func namedLikeYAML(name string) bool {
	name = strings.ToLower(name)
	return strings.Contains(name, ".yaml") || strings.Contains(name, ".yml")
}

func mentionsKops(data []byte) bool {
	const utf16 = "k\x00o\x00p\x00s"
	return bytes.Contains(data, []byte("kops")) || bytes.Contains(data, []byte(utf16))
}
