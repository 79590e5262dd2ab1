package gitrepo

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
)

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
