package gitrepo

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// limitedStorage is the mirror's storage with limits on each fetch. go-git loads every object completely into memory, and a
// megabyte of zeros compresses to a kilobyte.
type limitedStorage struct {
	*filesystem.Storage
	limits Limits
}

// PackfileWriter returns the writer for a fetched pack. The pack is checked and imported when the writer is closed.
func (b limitedStorage) PackfileWriter() (io.WriteCloser, error) {
	f, err := os.CreateTemp(b.Filesystem().Root(), "incoming-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil { // so that a killed process leaves nothing behind
		return nil, errors.Join(err, f.Close())
	}
	return &incomingPack{storage: b, file: f, left: b.limits.PackBytes}, nil
}

// incomingPack buffers a fetched pack in a temporary file, so that it can be checked before go-git imports it.
type incomingPack struct {
	storage  limitedStorage
	file     *os.File
	left     int64 // bytes that may still be written
	writeErr error
}

func (in *incomingPack) Write(p []byte) (int, error) {
	if in.left -= int64(len(p)); in.left < 0 {
		in.writeErr = fmt.Errorf("%w: a fetch of more than %d bytes", ErrTooLarge, in.storage.limits.PackBytes)
		return 0, in.writeErr
	}
	n, err := in.file.Write(p)
	in.writeErr = err
	return n, err
}

func (in *incomingPack) Close() error {
	err := in.writeErr
	if err == nil && in.left < in.storage.limits.PackBytes {
		err = in.checkAndImport()
	}
	return errors.Join(err, in.file.Close())
}

// checkAndImport checks the buffered pack against the limits and then copies it into the mirror.
func (in *incomingPack) checkAndImport() error {
	size := in.storage.limits.PackBytes - in.left
	if err := in.storage.limits.checkPack(io.NewSectionReader(in.file, 0, size)); err != nil {
		return err
	}
	w, err := in.storage.Storage.PackfileWriter()
	if err != nil {
		return err
	}
	_, err = io.Copy(w, io.NewSectionReader(in.file, 0, size))
	return errors.Join(err, w.Close())
}

// checkPack scans a pack without keeping its content. It returns ErrTooLarge if there are too many objects or one is too
// large.
func (l Limits) checkPack(pack io.Reader) error {
	s := packfile.NewScanner(pack)
	_, count, err := s.Header()
	if err != nil {
		return err
	}
	if int64(count) > l.Objects {
		return fmt.Errorf("%w: a fetch of %d objects", ErrTooLarge, count)
	}
	for range count {
		object, err := s.NextObjectHeader()
		if err != nil {
			return err
		}
		size := object.Length
		if size <= l.ObjectBytes {
			var header deltaHeader
			if _, _, err := s.NextObject(&header); err != nil {
				return err
			}
			if object.Type.IsDelta() {
				size = max(size, header.resultSize())
			}
		}
		if size > l.ObjectBytes {
			return fmt.Errorf("%w: an object of %d bytes", ErrTooLarge, size)
		}
	}
	return nil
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
	_, n := binary.Uvarint(d.first[:d.n])
	size, m := binary.Uvarint(d.first[max(n, 0):d.n])
	if n <= 0 || m <= 0 || int64(size) < 0 {
		return 1 << 62 // malformed, so exceed every limit
	}
	return int64(size)
}
