package gitrepo

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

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

const (
	// maxPacks is how many small packs a mirror collects. Every fetch adds a pack, and an object lookup asks each in turn.
	maxPacks = 200
	// smallPackBytes is the size from which a pack is never rewritten, so that the cost of a repack does not grow with the
	// repository.
	smallPackBytes = 4 << 20
	// maxRepackBytes bounds the unpacked objects of one repack, which go-git's encoder holds in memory.
	maxRepackBytes = 128 << 20
)

// repackFrom combines the small packs and the loose objects into one pack, once there are minPacks small packs. It drops
// no object, because a [PullMirror] may depend on any of them.
func (s *mirrorStore) repackFrom(ctx context.Context, minPacks int) error {
	sizes, err := s.packSizes()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	maps.DeleteFunc(sizes, func(_ plumbing.Hash, size int64) bool { return size >= smallPackBytes })
	if len(sizes) < minPacks {
		return nil
	}

	job := repack{store: s, objects: map[plumbing.Hash]bool{}}
	smallestFirst := slices.SortedFunc(maps.Keys(sizes), func(a, b plumbing.Hash) int { return cmp.Compare(sizes[a], sizes[b]) })
	if err := job.selectSources(smallestFirst); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}

	combined, err := job.writePack(ctx)
	if err != nil {
		return fmt.Errorf("repack the mirror: %w", err)
	}
	return job.removeSources(combined)
}

// A repack moves the objects of some packs, and some loose objects, into a new pack.
type repack struct {
	store        *mirrorStore
	packs, loose []plumbing.Hash
	objects      map[plumbing.Hash]bool
	bytes        int64
}

// selectSources takes as many of the packs, and then of the loose objects, as fit in maxRepackBytes.
func (r *repack) selectSources(packs []plumbing.Hash) error {
	for _, pack := range packs {
		objects, err := r.store.listPackedObjects(pack)
		if err != nil {
			return err
		}
		if r.addIfFits(objects...) {
			r.packs = append(r.packs, pack)
		}
	}

	return r.store.ForEachObjectHash(func(hash plumbing.Hash) error {
		if r.addIfFits(hash) {
			r.loose = append(r.loose, hash)
		}
		return nil
	})
}

// addIfFits adds all of the objects or none. Objects whose size cannot be read stay where they are.
func (r *repack) addIfFits(objects ...plumbing.Hash) bool {
	total := r.bytes
	for _, hash := range objects {
		size, err := r.store.EncodedObjectSize(hash)
		if err != nil {
			return false
		}
		total += size
		if total > maxRepackBytes {
			return false
		}
	}

	r.bytes = total
	for _, hash := range objects {
		r.objects[hash] = true
	}
	return true
}

// writePack adds a pack with all selected objects to the store, and returns its hash.
func (r *repack) writePack(ctx context.Context) (plumbing.Hash, error) {
	storage := limitedStorage{mirrorStore: r.store, ctx: ctx, limits: Limits{}.withDefaults()}
	file, err := storage.PackfileWriter()
	if err != nil {
		return plumbing.ZeroHash, err
	}

	const noDeltas = 0 // the pack of a few commits has hardly any to lose
	objects := slices.Collect(maps.Keys(r.objects))
	buffered := bufio.NewWriter(file)
	pack, encodeErr := packfile.NewEncoder(buffered, r.store, false).Encode(objects, noDeltas)
	flushErr := buffered.Flush()
	importErr := file.Close()
	if err := errors.Join(encodeErr, flushErr, importErr); err != nil {
		return plumbing.ZeroHash, err
	}
	return pack, nil
}

// removeSources deletes the packs and loose objects that the pack combined replaces. It continues after an error.
func (r *repack) removeSources(combined plumbing.Hash) error {
	store := r.store
	store.mu.Lock()
	defer store.mu.Unlock()
	store.decoded.Clear() // a cached object may refer to the file of its pack

	var errs []error
	for _, pack := range r.packs {
		if pack == combined {
			continue
		}
		delete(store.packs, pack)
		if err := store.files.DeleteOldObjectPackAndIndex(pack, time.Time{}); err != nil {
			errs = append(errs, fmt.Errorf("delete pack %s: %w", pack, err))
		}
	}

	for _, hash := range r.loose {
		if err := store.DeleteLooseObject(hash); err != nil {
			errs = append(errs, fmt.Errorf("delete object %s: %w", hash, err))
		}
	}
	return errors.Join(errs...)
}

func (s *mirrorStore) listPackedObjects(pack plumbing.Hash) ([]plumbing.Hash, error) {
	index, err := s.readIndex(pack)
	if err != nil {
		return nil, fmt.Errorf("read the index of pack %s: %w", pack, err)
	}

	var objects []plumbing.Hash
	for name := range slices.Chunk(slices.Concat(index.Names...), len(plumbing.ZeroHash)) {
		objects = append(objects, plumbing.Hash(name))
	}
	return objects, nil
}
