package layout

import (
	"crypto/sha256"
	"maps"

	"github.com/quorate/quorate/internal/filetree"
)

// A listingCache carries results from the listing of one commit to that of the next, so that a push costs only as much as it
// changes. It never decides anything: with an empty cache, the listing is the same.
type listingCache struct {
	// root is what the last [walk] found in each file and folder.
	root *visit
	// templated has the files that the [templateReader] read for each quorate-template.yaml, by its path.
	templated map[string]*templateData
	// unrelated is the set of blobs and trees in which a search found no kops documents.
	unrelated map[filetree.Hash]bool
	// classes has the results of the [classifier].
	classes map[version]class
}

func newListingCache() *listingCache {
	return &listingCache{
		unrelated: map[filetree.Hash]bool{},
		classes:   map[version]class{},
	}
}

// maxCachedHashes limits the maps of a [listingCache] to about 100 MB.
const maxCachedHashes = 2_000_000

// clone returns a copy for another goroutine. It shares the parts that a listing replaces and does not modify.
func (c *listingCache) clone() *listingCache {
	return &listingCache{
		root:      c.root,
		templated: c.templated,
		unrelated: maps.Clone(c.unrelated),
		classes:   maps.Clone(c.classes),
	}
}

// A visit is what a [walk] found in one file or folder. The next walk reuses it if that entry is unchanged, and so reads only what
// differs from the previous commit. A visit is not modified after its walk has ended.
type visit struct {
	key visitKey

	// own is what was found in the entry itself. What was found below it is in children, in the order of the walk.
	own      findings
	children []*visit

	// reading and searching are what the visit has cost, including its children.
	reading, searching usage
	// visited is true if the walk marked the entry's path as done.
	visited bool
	// volatile is true if the result depends on more than the key, so that it cannot be reused.
	volatile bool
}

// A visitKey holds the inputs that determine the result of a visit.
type visitKey struct {
	path    string
	version version
	depth   int

	// ignores and besideCluster are from the [position] of an entry that is read.
	ignores       [sha256.Size]byte
	besideCluster bool
	// reason is why an entry is only searched.
	reason string
}

// A visitLog records the visits of a walk, and holds those of the previous walk. Files on disk have no hashes, and are not recorded.
type visitLog struct {
	// current is the visit in progress. Once the walk has ended, it is the root of all visits.
	current *visit
	// previous has the previous walk's visits to the children of current, by path.
	previous map[string]*visit
	// unrelated stands in for the visits of searches that found nothing, and takes much less memory.
	unrelated map[filetree.Hash]bool
}

func newVisitLog(cache *listingCache) visitLog {
	return visitLog{
		current:   &visit{},
		previous:  cache.root.indexChildren(),
		unrelated: cache.unrelated,
	}
}

// markVolatile keeps the next walk from reusing the visit in progress.
func (l *visitLog) markVolatile() { l.current.volatile = true }

// markUnrelated records that the search in progress found nothing in a blob or tree.
func (l *visitLog) markUnrelated(hash filetree.Hash) {
	l.unrelated[hash] = true
	l.current.children = nil
}

// addFindings adds to the results of the walk, and of the visit in progress.
func (w *walk) addFindings(found findings) {
	w.found.add(found)
	w.visits.current.own.add(found)
}

// visitOnce calls do to process e, and records what it finds for the next walk. If the previous walk has a reusable result for
// the same key, that result is added instead. The path and the version of the key are taken from e.
func (w *walk) visitOnce(e entry, key visitKey, do func() error) error {
	if e.hash.IsZero() { // on disk
		return do()
	}
	key.path = e.path
	key.version = e.version()

	parent := w.visits.current
	old := w.visits.previous[e.path]
	if w.canReuse(old, key) {
		w.reuseVisit(old)
		parent.children = append(parent.children, old)
		return nil
	}

	fresh, err := w.recordVisit(key, old, do)
	if err != nil {
		return err
	}
	if fresh.volatile {
		parent.volatile = true
	}

	// A search that found nothing is in the set of unrelated hashes, unless its result depends on the name.
	if !fresh.isEmpty() || hasYAMLLikeName(e.name) {
		parent.children = append(parent.children, fresh)
	}
	return nil
}

// canReuse reports whether old, which may be nil, is the result for key. A visit that would exceed a limit must be repeated, to
// find where the limit is reached.
func (w *walk) canReuse(old *visit, key visitKey) bool {
	if old == nil || old.key != key || old.volatile {
		return false
	}
	reading := w.reading.plus(old.reading)
	searching := w.searching.plus(old.searching)
	return reading.isWithin(w.limits, 1) && searching.isWithin(w.limits, searchFactor)
}

// reuseVisit has the same effect on the walk as making the visit again.
func (w *walk) reuseVisit(old *visit) {
	w.reading = w.reading.plus(old.reading)
	w.searching = w.searching.plus(old.searching)
	if old.visited {
		w.visited[old.key.path] = true
	}
	old.addTo(&w.found)
}

// recordVisit calls do, and returns its effect on the walk. old is the previous visit to the same path, or nil.
func (w *walk) recordVisit(key visitKey, old *visit, do func() error) (*visit, error) {
	outer := w.visits
	defer func() { w.visits = outer }()

	fresh := &visit{key: key}
	w.visits.current = fresh
	w.visits.previous = old.indexChildren()

	readingBefore := w.reading
	searchingBefore := w.searching
	if err := do(); err != nil {
		return nil, err
	}

	fresh.reading = w.reading.minus(readingBefore)
	fresh.searching = w.searching.minus(searchingBefore)
	fresh.visited = w.visited[key.path]
	if w.isSearchExhausted() {
		fresh.volatile = true // it may have stopped early
	}
	return fresh, nil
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

// isEmpty reports whether the visit has read nothing and found nothing.
func (v *visit) isEmpty() bool {
	return v.own.isEmpty() && len(v.children) == 0 && v.reading == usage{}
}

// addTo adds what the visit and its children have found.
func (v *visit) addTo(all *findings) {
	for _, child := range v.children {
		child.addTo(all)
	}
	all.add(v.own)
}
