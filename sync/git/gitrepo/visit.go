package gitrepo

import (
	"path"
	"slices"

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
}

// listingCache carries results from the walk of one commit to the walk of the next.
type listingCache struct {
	root *visit
	// templated has the template files that were read for each quorate-template.yaml, by its path.
	templated map[string]*templateData
	// unrelated is the set of blobs and trees in which a search found no kops documents.
	unrelated map[plumbing.Hash]bool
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
	parent := w.current
	siblings := w.previous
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
	v := &visit{key: key}
	readingBefore := w.reading
	searchingBefore := w.searching
	w.current = v
	w.previous = old.indexChildren()
	err := do()
	w.current = parent
	w.previous = siblings
	v.reading = w.reading.minus(readingBefore)
	v.searching = w.searching.minus(searchingBefore)
	v.visited = w.visited[e.path]
	v.volatile = v.volatile || w.isSearchExhausted()
	parent.volatile = parent.volatile || v.volatile
	// A search that found nothing is not kept as a visit, because the cache's set of unrelated hashes takes less memory.
	hasResults := len(v.manifests)+len(v.refused)+len(v.skipped)+len(v.children) > 0
	if hasResults || v.reading != (usage{}) || hasYAMLLikeName(e.name) {
		parent.children = append(parent.children, v)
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

// dropOtherYAML keeps the YAML files of other tools out of the cache, because they may be most of a repository. They matter
// only in a cluster's folder, and are read again when their folder changes.
func (v *visit) dropOtherYAML() {
	hasFile := func(child *visit, matches func(manifest) bool) bool {
		return slices.ContainsFunc(child.manifests, matches)
	}
	isCluster := func(m manifest) bool { return m.kinds.cluster || m.isTemplateConfig() }
	isOther := func(m manifest) bool {
		name := path.Base(m.path)
		isGenerator := name == helmChart || isKustomization(name)
		return m.refused == "" && !mentionsKops(m.data) && !isGenerator
	}
	if !slices.ContainsFunc(v.children, func(child *visit) bool { return hasFile(child, isCluster) }) {
		v.children = slices.Clone(slices.DeleteFunc(v.children, func(child *visit) bool { return hasFile(child, isOther) }))
	}
}

func (u usage) plus(v usage) usage  { return usage{u.entries + v.entries, u.bytes + v.bytes} }
func (u usage) minus(v usage) usage { return usage{u.entries - v.entries, u.bytes - v.bytes} }

func (u usage) isWithin(l Limits, factor int) bool {
	return u.entries <= factor*l.Entries && u.bytes <= int64(factor)*l.TotalBytes
}
