package gitrepo

import (
	"path"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
)

// A visit is what a [walk] found at one entry of a commit. The next walk takes it over if the entry is the same, so a listing reads
// only what differs from the previous one. A visit is not modified once its walk has ended.
type visit struct {
	key visitKey
	// manifests, refused and skipped are the entry's own. Those below it are in children, in the order of the walk.
	manifests []manifest
	refused   []Refused
	skipped   []SkippedFile
	children  []*visit
	// reading and searching include the children.
	reading, searching usage
	// visited is the entry's value in [walk.visited].
	visited bool
	// volatile says that the result depends on more than the key.
	volatile bool
}

// visitKey has all that decides the result of a visit.
type visitKey struct {
	path string
	version
	// ignores identifies the ignore files above an entry that is read. reason is why an entry is only searched.
	ignores plumbing.Hash
	reason  string
	depth   int
}

// listingCache is what one listing of a commit leaves to the next.
type listingCache struct {
	root *visit
	// templated is by the path of the template config.
	templated map[string]*templated
	// unrelated are the blobs and trees that were searched for kops documents in vain.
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

// visitOnce calls do, unless the previous walk has the result for the same key.
func (w *walk) visitOnce(e entry, key visitKey, do func() error) error {
	if e.hash.IsZero() { // on disk
		return do()
	}
	key.path = e.path
	key.version = version{e.hash, e.mode}
	parent := w.current
	siblings := w.previous
	old := siblings[e.path]
	if old != nil && old.key == key && !old.volatile && w.hasRoomFor(old) {
		w.reading, w.searching = w.reading.plus(old.reading), w.searching.plus(old.searching)
		w.visited[e.path] = w.visited[e.path] || old.visited
		w.replay(old)
		parent.children = append(parent.children, old)
		return nil
	}
	v := &visit{key: key}
	reading := w.reading
	searching := w.searching
	w.current, w.previous = v, old.indexChildren()
	err := do()
	w.current = parent
	w.previous = siblings
	v.reading, v.searching, v.visited = w.reading.minus(reading), w.searching.minus(searching), w.visited[e.path]
	v.volatile = v.volatile || w.searchExhausted()
	parent.volatile = parent.volatile || v.volatile
	// For other entries without a result, [listingCache.unrelated] is the smaller record.
	if len(v.manifests)+len(v.refused)+len(v.skipped)+len(v.children) > 0 || v.reading != (usage{}) || namedLikeYAML(e.name) {
		parent.children = append(parent.children, v)
	}
	return err
}

// hasRoomFor is false if a visit must be repeated to find where it reaches a limit.
func (w *walk) hasRoomFor(v *visit) bool {
	return w.reading.plus(v.reading).isWithin(w.limits, 1) && w.searching.plus(v.searching).isWithin(w.limits, searchFactor)
}

func (w *walk) replay(v *visit) {
	for _, child := range v.children {
		w.replay(child)
	}
	w.manifests = append(w.manifests, v.manifests...)
	w.refused = append(w.refused, v.refused...)
	w.skipped = append(w.skipped, v.skipped...)
}

// dropOtherYAML keeps the files of other tools, which may be most of a repository, out of the cache. They matter only in a
// cluster's folder, and are read again when their folder changes.
func (v *visit) dropOtherYAML() {
	hasFile := func(child *visit, matches func(manifest) bool) bool {
		return slices.ContainsFunc(child.manifests, matches)
	}
	isCluster := func(m manifest) bool { return m.content.cluster || m.isTemplateConfig() }
	isOther := func(m manifest) bool {
		name := path.Base(m.path)
		return m.refused == "" && !mentionsKops(m.data) && name != helmChart && !isKustomization(name)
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
