package etcdbackup

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/quorate/quorate/internal/kopsstore"
)

// etcdVersionPattern matches a version of etcd 3 with an optional short suffix, such as 3.6.5 or v3.6.0-rc.1.
var etcdVersionPattern = regexp.MustCompile(`^v?3\.\d+\.\d+[-+.\w]{0,32}$`)

// readEtcdVersion returns the etcd version from a backup's metadata object.
func (s Store) readEtcdVersion(ctx context.Context, name string) (string, error) {
	key := name + "/" + metaObject
	body, err := kopsstore.OpenBackup(ctx, s.objects, key)
	if err != nil {
		return "", err
	}
	defer body.Close()

	text, err := io.ReadAll(io.LimitReader(body, kopsstore.MaxObject))
	if err != nil {
		return "", fmt.Errorf("read %s/%s: %w", s.url, key, err)
	}

	var meta struct {
		EtcdVersion string `json:"etcdVersion"`
	}
	if err := json.Unmarshal(text, &meta); err != nil {
		return "", &CorruptError{Reason: metaObject + " is not JSON in etcd-manager's format"}
	}
	if !etcdVersionPattern.MatchString(meta.EtcdVersion) {
		return "", &CorruptError{Reason: metaObject + " has no etcdVersion of the form 3.x.y"}
	}
	return meta.EtcdVersion, nil
}

// An errorReader records the read error of its source, to distinguish a failed download from a truncated object.
type errorReader struct {
	io.Reader
	err error
}

func (r *errorReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF { // a wrapped EOF is a broken connection
		r.err = err
	}
	return n, err
}

// downloadSnapshot decompresses a backup into a file, checks its checksums, and returns the size of the database.
func (s Store) downloadSnapshot(ctx context.Context, name, destination string) (int64, error) {
	key := name + "/" + dataObject
	body, err := kopsstore.OpenBackup(ctx, s.objects, key)
	if err != nil {
		return 0, err
	}
	defer body.Close()

	file, err := os.OpenFile(destination, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return 0, err
	}
	defer file.Close()

	// A failed download also fails the decompression, so it is ruled out before the backup is called corrupt.
	download := &errorReader{Reader: body}
	written, err := decompress(file, download)
	if download.err != nil {
		return 0, fmt.Errorf("read %s/%s: %w", s.url, key, download.err)
	}
	if err != nil {
		return 0, err
	}

	size := written - sha256.Size
	if err := checkDigest(file, size); err != nil {
		return 0, err
	}
	return size, nil
}

// decompress unpacks a gzip stream into a file, and returns the number of bytes written. The error is a [*CorruptError] if the
// stream cannot be read.
func decompress(file *os.File, compressed io.Reader) (int64, error) {
	unzipper, err := gzip.NewReader(compressed)
	if err != nil {
		return 0, newGzipError(err)
	}

	// io.Copy does not say whether the read or the write has failed, and a full disk says nothing about the backup.
	unpacked := &errorReader{Reader: unzipper}
	written, err := io.Copy(file, io.LimitReader(unpacked, MaxSize+1))
	if unpacked.err != nil {
		return 0, newGzipError(unpacked.err)
	}
	if err != nil {
		return 0, err
	}

	if written > MaxSize {
		return 0, fmt.Errorf("the database is larger than %d GiB", MaxSize>>30)
	}
	return written, nil
}

func newGzipError(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return &CorruptError{Reason: dataObject + " ends too early: it is truncated or damaged"}
	}
	return &CorruptError{Reason: dataObject + " is damaged (" + err.Error() + ")"}
}

// checkDigest compares a database with the SHA-256 that etcd appends to it. etcd's restore does the same, but its
// error cannot be distinguished from a full disk.
func checkDigest(file *os.File, size int64) error {
	const sectorSize = 512 // the size of a database is a multiple of this
	if size <= 0 || size%sectorSize != 0 {
		return &CorruptError{Reason: "the snapshot has no SHA-256 at its end: it is truncated, or not a snapshot of etcd"}
	}

	hash := sha256.New()
	if _, err := io.Copy(hash, io.NewSectionReader(file, 0, size)); err != nil {
		return fmt.Errorf("hash the snapshot: %w", err)
	}

	want := make([]byte, sha256.Size)
	if _, err := file.ReadAt(want, size); err != nil {
		return fmt.Errorf("read the SHA-256 of the snapshot: %w", err)
	}

	if !bytes.Equal(hash.Sum(nil), want) {
		return &CorruptError{Reason: "the snapshot does not match its SHA-256"}
	}
	return nil
}
