package gitrepo

import (
	"maps"

	"github.com/go-git/go-git/v5/plumbing"
)

// A visit is what a walk, a scan of one commit for manifests, found in one file or folder. The next walk reuses it if that
// entry is unchanged, and so reads only what differs from the previous commit. A visit is not modified after its walk has
// ended.
type visit struct {
	key visitKey

	// manifests are the YAML files that were found, refused are other paths that could not be read, and skipped are files that
	// mention kops but do not count as manifests. All three are the entry's own. Those below it are in children, in the order
	// of the walk.
	manifests []manifest
	refused   []UnreadablePath
	skipped   []SkippedFile
	children  []*visit

	// reading counts the entries and bytes that were read as manifests, and searching those that were only searched for
	// misplaced kops documents. Both include the children.
	reading, searching usage
	// visited is true if the walk marked the entry's path as done, so that it is not read or searched again.
	visited bool
	// volatile is true if the result depends on more than the key, so that it cannot be reused.
	volatile bool
}

// visitKey holds the inputs that determine the result of a visit.
type visitKey struct {
	path string
	version
	// ignores identifies the ignore files above an entry that is read. reason is why an entry is only searched.
	ignores plumbing.Hash
	reason  string
	depth   int
	// besideCluster is true if the entry is directly in a cluster's folder.
	besideCluster bool
}

// listingCache carries results from the walk of one commit to the walk of the next.
type listingCache struct {
	root *visit
	// templated has the template files that were read for each quorate-template.yaml, by its path.
	templated map[string]*templateData
	// unrelated is the set of blobs and trees in which a search found no kops documents.
	unrelated map[plumbing.Hash]bool
	// classes has the results of the [classifier].
	classes map[version]class
}

func newListingCache() *listingCache {
	return &listingCache{unrelated: map[plumbing.Hash]bool{}, classes: map[version]class{}}
}

// maxCachedHashes limits the maps of a [listingCache] to about 100 MB.
const maxCachedHashes = 2_000_000

func (c *listingCache) isFull() bool { return len(c.unrelated)+len(c.classes) > maxCachedHashes }

// clone returns a copy for another goroutine. It shares the parts that a walk replaces and does not modify.
func (c *listingCache) clone() *listingCache {
	return &listingCache{
		root:      c.root,
		templated: c.templated,
		unrelated: maps.Clone(c.unrelated),
		classes:   maps.Clone(c.classes),
	}
}

// A walkMemo is what a walk keeps only to save work. Files on disk have no hashes, and gain nothing from it.
type walkMemo struct {
	// last is from the walk of the previous commit.
	last *listingCache
	// current collects the results for the file or folder in progress. previous has the previous walk's results for the
	// children of the same folder, by path.
	current  *visit
	previous map[string]*visit
	// templated replaces last.templated when the walk ends.
	templated map[string]*templateData
	// blobs lets files with the same content share memory.
	blobs map[plumbing.Hash][]byte
}

func newWalkMemo(last *listingCache) walkMemo {
	return walkMemo{
		last:      last,
		current:   &visit{},
		previous:  last.root.indexChildren(),
		templated: map[string]*templateData{},
		blobs:     map[plumbing.Hash][]byte{},
	}
}

// markVolatile keeps the next walk from reusing the result of the entry in progress.
func (w *walk) markVolatile() { w.memo.current.volatile = true }

func (w *walk) readBlob(e entry) ([]byte, error) {
	if data, known := w.memo.blobs[e.hash]; known {
		return data, nil
	}
	data, err := w.source.read(e, w.limits.FileBytes)
	if err == nil && !e.hash.IsZero() {
		w.memo.blobs[e.hash] = data
	}
	return data, err
}

func (w *walk) addManifest(m manifest) {
	w.visited[m.path] = true
	w.manifests = append(w.manifests, m)
	w.memo.current.manifests = append(w.memo.current.manifests, m)
}

func (w *walk) addRefused(p UnreadablePath) {
	w.refused = append(w.refused, p)
	w.memo.current.refused = append(w.memo.current.refused, p)
}

func (w *walk) addSkipped(f SkippedFile) {
	w.skipped = append(w.skipped, f)
	w.memo.current.skipped = append(w.memo.current.skipped, f)
}

// indexChildren returns the children by path. v may be nil.
func (v *visit) indexChildren() map[string]*visit {
	if v == nil || len(v.children) == 0 {
		return nil
	}
	index := make(map[string]*visit, len(v.children))
	for _, child := range v.children {
		index[child.key.path] = child
	}
	return index
}

// visitOnce calls do to process e, and records what it finds for the next walk. If the previous walk has a reusable result for
// the same key, that result is added instead.
func (w *walk) visitOnce(e entry, key visitKey, do func() error) error {
	if e.hash.IsZero() { // on disk
		return do()
	}

	key.path = e.path
	key.version = version{e.hash, e.mode}
	parent := w.memo.current
	siblings := w.memo.previous

	old := siblings[e.path]
	unchanged := old != nil && old.key == key
	if unchanged && !old.volatile && w.hasBudgetFor(old) {
		w.reading = w.reading.plus(old.reading)
		w.searching = w.searching.plus(old.searching)
		w.visited[e.path] = w.visited[e.path] || old.visited
		w.replayVisit(old)
		parent.children = append(parent.children, old)
		return nil
	}

	current := &visit{key: key}
	readingBefore := w.reading
	searchingBefore := w.searching
	w.memo.current = current
	w.memo.previous = old.indexChildren()
	err := do()
	w.memo.current = parent
	w.memo.previous = siblings

	current.reading = w.reading.minus(readingBefore)
	current.searching = w.searching.minus(searchingBefore)
	current.visited = w.visited[e.path]
	current.volatile = current.volatile || w.isSearchExhausted()
	parent.volatile = parent.volatile || current.volatile

	// A search that found nothing is not kept as a visit, because the cache's set of unrelated hashes takes less memory.
	hasResults := len(current.manifests)+len(current.refused)+len(current.skipped)+len(current.children) > 0
	if hasResults || current.reading != (usage{}) || hasYAMLLikeName(e.name) {
		parent.children = append(parent.children, current)
	}
	return err
}

// hasBudgetFor reports whether reusing v keeps the walk within its limits. If not, the visit must be repeated to find where
// the limit is reached.
func (w *walk) hasBudgetFor(v *visit) bool {
	return w.reading.plus(v.reading).isWithin(w.limits, 1) && w.searching.plus(v.searching).isWithin(w.limits, searchFactor)
}

// replayVisit adds the results of a cached visit and its children to the walk.
func (w *walk) replayVisit(v *visit) {
	for _, child := range v.children {
		w.replayVisit(child)
	}
	w.manifests = append(w.manifests, v.manifests...)
	w.refused = append(w.refused, v.refused...)
	w.skipped = append(w.skipped, v.skipped...)
}

func (u usage) plus(v usage) usage  { return usage{u.entries + v.entries, u.bytes + v.bytes} }
func (u usage) minus(v usage) usage { return usage{u.entries - v.entries, u.bytes - v.bytes} }

func (u usage) isWithin(l Limits, factor int) bool {
	return u.entries <= factor*l.Entries && u.bytes <= int64(factor)*l.TotalBytes
}
