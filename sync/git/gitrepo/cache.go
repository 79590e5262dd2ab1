package gitrepo

import (
	"maps"

	"github.com/go-git/go-git/v5/plumbing"
)

// A listingCache carries results from the listing of one commit to that of the next, so that a push costs only as much as it
// changes. It never decides anything: with an empty cache, the listing is the same.
type listingCache struct {
	// root is what the last [walk] found in each file and folder.
	root *visit
	// templated has the files that the [templateReader] read for each quorate-template.yaml, by its path.
	templated map[string]*templateData
	// unrelated is the set of blobs and trees in which a search found no kops documents.
	unrelated map[plumbing.Hash]bool
	// classes has the results of the [classifier].
	classes map[version]class
}

func newListingCache() *listingCache {
	return &listingCache{
		unrelated: map[plumbing.Hash]bool{},
		classes:   map[version]class{},
	}
}

// maxCachedHashes limits the maps of a [listingCache] to about 100 MB.
const maxCachedHashes = 2_000_000

func (c *listingCache) isFull() bool { return len(c.unrelated)+len(c.classes) > maxCachedHashes }

// clone returns a copy for another goroutine. It shares the parts that a listing replaces and does not modify.
func (c *listingCache) clone() *listingCache {
	return &listingCache{
		root:      c.root,
		templated: c.templated,
		unrelated: maps.Clone(c.unrelated),
		classes:   maps.Clone(c.classes),
	}
}

// listingCacheOf returns the cache for the listings of one folder. It starts a new one if the old one has grown too large.
func (r *Repo) listingCacheOf(dir string) *listingCache {
	if cache := r.listed[dir]; cache == nil || cache.isFull() {
		r.listed[dir] = newListingCache()
	}
	return r.listed[dir]
}
