package gitrepo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/idxfile"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"
)

// indexPack checks a pack against the limits and returns its index, as git index-pack does. go-git's parser is not used,
// because it loads every object into memory, however large, inflates each twice, and cannot be stopped.
func indexPack(ctx context.Context, pack io.ReadSeeker, limits Limits) (*idxfile.MemoryIndex, error) {
	indexer := packIndexer{
		scanner:   packfile.NewScanner(pack),
		limits:    limits,
		refDeltas: map[plumbing.Hash][]*packedObject{},
	}
	checksum, err := indexer.scanObjects(ctx)
	if err != nil {
		return nil, err
	}
	if err := indexer.resolveDeltas(ctx); err != nil {
		return nil, err
	}

	var index idxfile.Writer
	for _, object := range indexer.objects {
		if object.hash.IsZero() {
			return nil, packfile.ErrReferenceDeltaNotFound
		}
		index.Add(object.hash, uint64(object.offset), object.crc)
	}
	if err := index.OnFooter(checksum); err != nil {
		return nil, fmt.Errorf("finish the index of the pack: %w", err)
	}
	return index.Index()
}

// A packIndexer computes the hashes of the objects in one pack. See https://git-scm.com/docs/pack-format
type packIndexer struct {
	scanner *packfile.Scanner
	limits  Limits

	objects []*packedObject // sorted by offset
	// refDeltas are the unresolved deltas that name their base by hash.
	refDeltas     map[plumbing.Hash][]*packedObject
	unpackedBytes int64
}

type packedObject struct {
	offset int64
	hash   plumbing.Hash // zero for a delta that is not resolved yet
	crc    uint32
	kind   plumbing.ObjectType // as it is stored
	// deltas name this object as their base by offset. descendants counts them, their own deltas, and so on.
	descendants uint32
	deltas      []*packedObject
}

// scanObjects reads the pack once from start to end, and returns its checksum.
func (p *packIndexer) scanObjects(ctx context.Context) (plumbing.Hash, error) {
	_, count, err := p.scanner.Header()
	if err != nil {
		return plumbing.ZeroHash, fmt.Errorf("read the header of the pack: %w", err)
	}
	if int64(count) > p.limits.Objects {
		return plumbing.ZeroHash, fmt.Errorf("%w: a fetch of %d objects", ErrTooLarge, count)
	}

	for range count {
		if err := ctx.Err(); err != nil {
			return plumbing.ZeroHash, err
		}
		if err := p.scanObject(); err != nil {
			return plumbing.ZeroHash, err
		}
	}
	return p.scanner.Checksum()
}

// scanObject hashes the next object as a stream. A delta is only linked to its base.
func (p *packIndexer) scanObject() error {
	header, err := p.scanner.NextObjectHeader()
	if err != nil {
		return fmt.Errorf("read the header of a packed object: %w", err)
	}
	if err := p.chargeObject(header.Type, header.Length); err != nil {
		return err
	}

	object := &packedObject{offset: header.Offset, kind: header.Type}
	p.objects = append(p.objects, object)
	if object.kind.IsDelta() {
		return p.scanDelta(object, header)
	}

	hasher := plumbing.NewHasher(header.Type, header.Length)
	if _, object.crc, err = p.scanner.NextObject(hasher); err != nil {
		return fmt.Errorf("read the object at offset %d: %w", object.offset, err)
	}
	object.hash = hasher.Sum()
	return nil
}

func (p *packIndexer) scanDelta(object *packedObject, header *packfile.ObjectHeader) (err error) {
	var delta deltaHeader
	if _, object.crc, err = p.scanner.NextObject(&delta); err != nil {
		return fmt.Errorf("read the delta at offset %d: %w", object.offset, err)
	}
	if err := p.chargeObject(object.kind, delta.resultSize()); err != nil {
		return err
	}

	if object.kind == plumbing.REFDeltaObject {
		p.refDeltas[header.Reference] = append(p.refDeltas[header.Reference], object)
		return nil
	}

	base, found := slices.BinarySearchFunc(p.objects, header.OffsetReference, func(other *packedObject, offset int64) int {
		return cmp.Compare(other.offset, offset)
	})
	if !found {
		return packfile.ErrReferenceDeltaNotFound
	}
	p.objects[base].deltas = append(p.objects[base].deltas, object)
	return nil
}

// chargeObject counts an object against the limits before it is unpacked. A megabyte of zeros compresses to a kilobyte.
func (p *packIndexer) chargeObject(kind plumbing.ObjectType, size int64) error {
	if size > p.limits.UnpackedBytes-p.unpackedBytes {
		return fmt.Errorf("%w: a fetch that unpacks to more than %d bytes", ErrTooLarge, p.limits.UnpackedBytes)
	}
	p.unpackedBytes += size

	if kind == plumbing.BlobObject {
		return nil
	}
	return p.checkFitsInMemory(size)
}

func (p *packIndexer) checkFitsInMemory(size int64) error {
	if size > p.limits.ObjectBytes {
		return fmt.Errorf("%w: an object of %d bytes", ErrTooLarge, size)
	}
	return nil
}

// resolveDeltas hashes the deltas, starting from each object that is stored whole.
func (p *packIndexer) resolveDeltas(ctx context.Context) error {
	for _, object := range slices.Backward(p.objects) { // a delta comes after its base
		for _, delta := range object.deltas {
			object.descendants += delta.descendants + 1
		}
	}

	for _, object := range p.objects {
		isBase := len(object.deltas) > 0 || len(p.refDeltas[object.hash]) > 0
		if object.kind.IsDelta() || !isBase {
			continue
		}
		if err := p.resolveFrom(ctx, object); err != nil {
			return err
		}
	}
	return nil
}

// resolveFrom hashes the deltas that descend from root, depth first. A base stays in memory until its last delta is applied.
// The delta with the most descendants goes last, so that at most log2(n) bases are held at once.
func (p *packIndexer) resolveFrom(ctx context.Context, root *packedObject) error {
	type task struct {
		object *packedObject
		base   []byte
	}

	stack := []task{{object: root}}
	for len(stack) > 0 && ctx.Err() == nil {
		next := stack[len(stack)-1]
		stack = slices.Delete(stack, len(stack)-1, len(stack)) // unlike reslicing, this releases the base
		object := next.object

		content, err := p.inflate(object)
		if err != nil {
			return err
		}
		if object != root {
			if content, err = packfile.PatchDelta(next.base, content); err != nil {
				return fmt.Errorf("apply the delta at offset %d: %w", object.offset, err)
			}
			object.hash = plumbing.ComputeHash(root.kind, content)
		}

		deltas := slices.Concat(object.deltas, p.refDeltas[object.hash])
		delete(p.refDeltas, object.hash)
		slices.SortFunc(deltas, func(a, b *packedObject) int { return cmp.Compare(b.descendants, a.descendants) })
		for _, delta := range deltas {
			stack = append(stack, task{object: delta, base: content})
		}
	}
	return ctx.Err()
}

// inflate returns an object as it is stored: its content, or the instructions of a delta.
func (p *packIndexer) inflate(object *packedObject) ([]byte, error) {
	header, err := p.scanner.SeekObjectHeader(object.offset)
	if err != nil {
		return nil, fmt.Errorf("find the object at offset %d: %w", object.offset, err)
	}
	if err := p.checkFitsInMemory(header.Length); err != nil {
		return nil, err
	}

	content := bytes.NewBuffer(make([]byte, 0, header.Length))
	if _, _, err := p.scanner.NextObject(content); err != nil {
		return nil, fmt.Errorf("inflate the object at offset %d: %w", object.offset, err)
	}
	return content.Bytes(), nil
}

// deltaHeader is a writer that keeps only the first bytes of a delta, which encode the sizes of its base and its result.
type deltaHeader struct {
	first [2 * binary.MaxVarintLen64]byte
	n     int
}

func (d *deltaHeader) Write(p []byte) (int, error) {
	d.n += copy(d.first[d.n:], p)
	return len(p), nil
}

// resultSize returns the size of the object that the delta produces. See
// https://git-scm.com/docs/pack-format#_deltified_representation
func (d *deltaHeader) resultSize() int64 {
	const malformed = 1 << 62 // exceeds every limit

	_, baseLength := binary.Uvarint(d.first[:d.n])
	if baseLength <= 0 {
		return malformed
	}
	size, sizeLength := binary.Uvarint(d.first[baseLength:d.n])
	if sizeLength <= 0 || int64(size) < 0 {
		return malformed
	}
	return int64(size)
}
