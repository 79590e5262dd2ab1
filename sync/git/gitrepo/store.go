package gitrepo

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/format/idxfile"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/storage/filesystem"
	"github.com/go-git/go-git/v5/storage/filesystem/dotgit"
)

// objectCacheBytes bounds the memory that one mirror uses for decoded objects.
const objectCacheBytes = 16 * cache.MiByte

// A mirrorStore holds the objects and refs of a mirror. Only its [Repo] writes to it, but any goroutine may read objects.
type mirrorStore struct {
	*filesystem.Storage // for refs and loose objects

	files   *dotgit.DotGit
	dir     string
	decoded cache.Object
	// alternate, if set, lends its objects as in Git's objects/info/alternates. It is asked first, so that nothing in this
	// store can replace one of its objects. go-git's own alternates load every pack index again for each object.
	alternate *mirrorStore

	// mu guards packs and all reading of objects. It is never held during a network call.
	mu sync.Mutex
	// packs has the index of each pack, or is nil until the first object is read. go-git's own table learns of a pack only by
	// loading all indexes again, which would make each fetch slower as the history grows.
	packs map[plumbing.Hash]*idxfile.MemoryIndex
}

func newMirrorStore(dir string) *mirrorStore {
	decoded := cache.NewObjectLRU(objectCacheBytes)
	return &mirrorStore{
		Storage: filesystem.NewStorage(packHidingFS{osfs.New(dir)}, decoded),
		dir:     dir,
		files:   dotgit.New(osfs.New(dir)),
		decoded: decoded,
	}
}

// packHidingFS lists no packs, so that go-git's storage does not load a second copy of their indexes.
type packHidingFS struct{ billy.Filesystem }

func (fs packHidingFS) ReadDir(dir string) ([]os.FileInfo, error) {
	if dir == fs.Join("objects", "pack") {
		return nil, nil
	}
	return fs.Filesystem.ReadDir(dir)
}

func (s *mirrorStore) EncodedObject(kind plumbing.ObjectType, hash plumbing.Hash) (plumbing.EncodedObject, error) {
	readLoose := func(in *filesystem.Storage, hash plumbing.Hash) (plumbing.EncodedObject, error) {
		return in.EncodedObject(kind, hash)
	}
	found, err := findObject(s, hash, (*packfile.Packfile).GetByOffset, readLoose)
	if err != nil {
		return nil, err
	}
	if kind != plumbing.AnyObject && kind != found.Type() {
		return nil, plumbing.ErrObjectNotFound
	}
	return found, nil
}

func (s *mirrorStore) EncodedObjectSize(hash plumbing.Hash) (int64, error) {
	return findObject(s, hash, (*packfile.Packfile).GetSizeByOffset, readLooseSize)
}

// readLooseSize replaces go-git's EncodedObjectSize, which leaves the file open.
func readLooseSize(in *filesystem.Storage, hash plumbing.Hash) (int64, error) {
	found, err := in.EncodedObject(plumbing.AnyObject, hash)
	if err != nil {
		return 0, err
	}
	return found.Size(), nil
}

func (s *mirrorStore) HasEncodedObject(hash plumbing.Hash) error {
	_, err := s.EncodedObjectSize(hash)
	return err
}

// findObject searches the alternate, the packs and the loose objects, and reads the first copy that it finds.
func findObject[T any](
	s *mirrorStore,
	hash plumbing.Hash,
	readPacked func(*packfile.Packfile, int64) (T, error),
	readLoose func(*filesystem.Storage, plumbing.Hash) (T, error),
) (none T, err error) {
	if s.alternate != nil {
		result, err := findObject(s.alternate, hash, readPacked, readLoose)
		if !errors.Is(err, plumbing.ErrObjectNotFound) {
			return result, err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadIndexes(); err != nil {
		return none, err
	}

	for pack, index := range s.packs {
		offset, err := index.FindOffset(hash)
		if err != nil {
			continue // it is not in this pack
		}

		file, err := s.files.ObjectPack(pack)
		if err != nil {
			return none, fmt.Errorf("open pack %s: %w", pack, err)
		}
		result, readErr := readPacked(packfile.NewPackfileWithCache(index, s.files.Fs(), file, s.decoded, 0), offset)
		closeErr := file.Close()
		if readErr != nil {
			return none, readErr // not wrapped, because go-git compares its errors with ==
		}
		if closeErr != nil {
			return none, fmt.Errorf("close pack %s: %w", pack, closeErr)
		}
		return result, nil
	}
	return readLoose(s.Storage, hash)
}

// loadIndexes fills s.packs, unless that is done. The caller holds s.mu.
func (s *mirrorStore) loadIndexes() error {
	if s.packs != nil {
		return nil
	}
	packs, err := s.files.ObjectPacks()
	if err != nil {
		return fmt.Errorf("list the packs: %w", err)
	}

	indexes := map[plumbing.Hash]*idxfile.MemoryIndex{}
	for _, pack := range packs {
		if indexes[pack], err = s.readIndex(pack); err != nil {
			return fmt.Errorf("read the index of pack %s: %w", pack, err)
		}
	}
	s.packs = indexes
	return nil
}

func (s *mirrorStore) readIndex(pack plumbing.Hash) (*idxfile.MemoryIndex, error) {
	file, err := os.Open(s.packPath(pack, ".idx"))
	if err != nil {
		return nil, err
	}
	defer file.Close()

	index := idxfile.NewMemoryIndex()
	if err := idxfile.NewDecoder(file).Decode(index); err != nil {
		return nil, err
	}
	return index, nil
}

// packPath returns the name of a pack's file with the given extension, ".pack" or ".idx".
func (s *mirrorStore) packPath(pack plumbing.Hash, extension string) string {
	return filepath.Join(s.dir, "objects", "pack", "pack-"+pack.String()+extension)
}

// packSizes returns the size in bytes of each pack.
func (s *mirrorStore) packSizes() (map[plumbing.Hash]int64, error) {
	packs, err := s.files.ObjectPacks()
	if err != nil {
		return nil, fmt.Errorf("list the packs: %w", err)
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
