package layout

import (
	"path"
	"sync"

	"github.com/quorate/quorate/internal/filetree"
)

// A Lister finds the manifests of commits. It reads only what differs from the commit that it listed last. The zero value is ready
// for use, also by several goroutines.
type Lister struct {
	mu     sync.Mutex
	caches map[string]*listingCache // by the folder that was listed
}

// List returns the manifest files of a commit, grouped by cluster. dir is the folder, or the one file, to read; "" is the
// repository root. Listings share the data of their files, which must not be modified. Its errors wrap
// [filetree.ErrPathMissing], [filetree.ErrTooLarge] or [filetree.ErrCorrupt].
func (l *Lister) List(commit filetree.Tree, dir string) (Listing, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	dir = cleanPath(dir)
	return listTree(newCommitTree(commit), dir, defaultLimits, l.cacheOf(dir))
}

// Fork returns a Lister that starts with what l knows about dir. Neither waits for the other afterwards.
func (l *Lister) Fork(dir string) *Lister {
	l.mu.Lock()
	defer l.mu.Unlock()

	dir = cleanPath(dir)
	return &Lister{caches: map[string]*listingCache{dir: l.cacheOf(dir).clone()}}
}

// cacheOf returns the cache for the listings of one folder. It starts a new one if the old one has grown too large.
func (l *Lister) cacheOf(dir string) *listingCache {
	if l.caches == nil {
		l.caches = map[string]*listingCache{}
	}
	if cache := l.caches[dir]; cache == nil || len(cache.unrelated)+len(cache.classes) > maxCachedHashes {
		l.caches[dir] = newListingCache()
	}
	return l.caches[dir]
}

// cleanPath returns the canonical form of a path from the repository root, which is ".".
func cleanPath(name string) string { return path.Clean("./" + path.Clean("/"+name)) }

// listTree returns the units below dir, and searches the rest of the commit for kops documents that are not read. It reuses
// results from cache, and updates the cache on success.
func listTree(tree commitTree, dir string, limits limits, cache *listingCache) (Listing, error) {
	top, err := tree.find(cleanPath(dir))
	if err != nil {
		return Listing{}, err
	}

	scan := newWalk(tree, limits, cache)
	found, err := scan.scanCommit(top)
	if err != nil {
		return Listing{}, err
	}

	inputs := templateReader{source: tree, limits: limits, previous: cache.templated}
	templated, err := inputs.readAll(found.manifests)
	if err != nil {
		return Listing{}, err
	}

	listing := buildListing(found, templated)
	if listing.StrayRules, err = findStrayRules(tree, found, func(file string) bool { return file != rulesFile }); err != nil {
		return Listing{}, err
	}

	cache.root = scan.visits.current
	cache.templated = templated
	return listing, nil
}
