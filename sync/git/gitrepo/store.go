package gitrepo

import (
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// objectCacheBytes bounds the memory that one mirror uses for decoded objects.
const objectCacheBytes = 16 * cache.MiByte

// A mirrorStore holds the objects and refs of a mirror. Only its [Repo] writes to it, but any goroutine may read objects.
type mirrorStore struct {
	*filesystem.Storage
	dir     string
	decoded cache.Object
	// alternate, if set, lends its objects as in Git's objects/info/alternates. It is asked first, so that nothing in this
	// store can replace one of its objects. go-git's own alternates load every pack index again for each object.
	alternate *mirrorStore

	// indexMu guards go-git's table of pack indexes, which it loads on demand. It is never held during a network call.
	indexMu sync.Mutex
}

func newMirrorStore(dir string) *mirrorStore {
	decoded := cache.NewObjectLRU(objectCacheBytes)
	return &mirrorStore{
		Storage: filesystem.NewStorage(osfs.New(dir), decoded),
		decoded: decoded,
		dir:     dir,
	}
}

func (s *mirrorStore) EncodedObject(kind plumbing.ObjectType, hash plumbing.Hash) (plumbing.EncodedObject, error) {
	return findObject(s, func(in *filesystem.Storage) (plumbing.EncodedObject, error) { return in.EncodedObject(kind, hash) })
}

func (s *mirrorStore) EncodedObjectSize(hash plumbing.Hash) (int64, error) {
	return findObject(s, func(in *filesystem.Storage) (int64, error) { return in.EncodedObjectSize(hash) })
}

func (s *mirrorStore) HasEncodedObject(hash plumbing.Hash) error {
	_, err := findObject(s, func(in *filesystem.Storage) (any, error) { return nil, in.HasEncodedObject(hash) })
	return err
}

// findObject calls find on the alternate, and then on the store itself if the object is not there.
func findObject[T any](s *mirrorStore, find func(*filesystem.Storage) (T, error)) (T, error) {
	if s.alternate != nil {
		result, err := findObject(s.alternate, find)
		if !errors.Is(err, plumbing.ErrObjectNotFound) {
			return result, err
		}
	}

	s.indexMu.Lock()
	defer s.indexMu.Unlock()
	return find(s.Storage)
}

// packPath returns the name of a pack's file with the given extension, ".pack" or ".idx".
func (s *mirrorStore) packPath(pack plumbing.Hash, extension string) string {
	return filepath.Join(s.dir, "objects", "pack", "pack-"+pack.String()+extension)
}

// packSizes returns the size in bytes of each pack.
func (s *mirrorStore) packSizes() (map[plumbing.Hash]int64, error) {
	packs, err := s.ObjectPacks()
	if err != nil {
		return nil, err
	}

	sizes := map[plumbing.Hash]int64{}
	for _, pack := range packs {
		info, err := os.Stat(s.packPath(pack, ".pack"))
		if err != nil {
			return nil, err
		}
		sizes[pack] = info.Size()
	}
	return sizes, nil
}
