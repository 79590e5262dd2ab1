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
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"time"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/sandbox"
)

// MaxSize is the size in bytes of the largest database that is verified: twice the 8 GiB that etcd recommends as a maximum.
const MaxSize = 16 << 30

const (
	scratchPrefix = "quorate-verify-"
	snapshotFile  = "snapshot.db"
)

// A Result describes the data that a backup restores.
type Result struct {
	// Revision is etcd's revision when the backup was taken, and Keys the number of keys at that revision.
	Revision int64 `json:"revision"`
	Keys     int64 `json:"keys"`
	// DatabaseSize is the uncompressed size in bytes.
	DatabaseSize int64 `json:"databaseSize"`
	// EtcdVersion is the version that etcd-manager will restore the backup with, as in 3.6.5.
	EtcdVersion string `json:"etcdVersion"`
}

// A CorruptError means that a backup cannot be restored. Its text holds nothing of the backup's content.
type CorruptError struct{ Name, Reason string }

func (e *CorruptError) Error() string { return "backup " + e.Name + " is corrupt: " + e.Reason }

// verifySemaphore allows one verification at a time, which bounds the memory and disk use of the whole process.
var verifySemaphore = make(chan struct{}, 1)

// Verify restores a backup into a scratch directory under [os.TempDir], in a sandboxed process, and removes the directory.
// It needs disk space for twice the database, plus 128 MiB. The error is a [*CorruptError] if the backup is bad, and
// wraps [fs.ErrNotExist] if there is no such backup. Any other error says nothing about the backup.
func (s Store) Verify(ctx context.Context, name string) (Result, error) {
	result, _, err := s.VerifyAndSample(ctx, name)
	return result, err
}

// VerifyAndSample is like [Store.Verify], and also returns a sample of the backup's keys to compare with etcd after a restore.
func (s Store) VerifyAndSample(ctx context.Context, name string) (Result, keysample.Sample, error) {
	if name != path.Base(name) || name == "." || name == ".." {
		return Result{}, nil, fmt.Errorf("%q is not the name of a backup", name)
	}

	select {
	case verifySemaphore <- struct{}{}:
		defer func() { <-verifySemaphore }()
	case <-ctx.Done():
		return Result{}, nil, fmt.Errorf("wait for another verification: %w", ctx.Err())
	}

	result, err := s.downloadAndRestore(ctx, name)
	if corrupt, isCorrupt := errors.AsType[*CorruptError](err); isCorrupt {
		corrupt.Name = name
		return Result{}, nil, err
	}
	if err != nil {
		// No URL is added, because a denial is explained by the first one in the text, which must be that of the object.
		return Result{}, nil, fmt.Errorf("verify backup %s: %w", name, err)
	}
	return result.Result, result.Sample, nil
}

// sampledResult is the outcome of a successful restore in the child process.
type sampledResult struct {
	Result
	Sample keysample.Sample `json:"sample"`
}

// downloadAndRestore downloads a backup into a locked scratch directory, restores it in the sandbox, and removes the directory.
func (s Store) downloadAndRestore(ctx context.Context, name string) (_ sampledResult, err error) {
	version, err := s.readEtcdVersion(ctx, name)
	if err != nil {
		return sampledResult{}, err
	}

	RemoveLeftovers()
	dir, err := os.MkdirTemp("", scratchPrefix)
	if err != nil {
		return sampledResult{}, fmt.Errorf("create a scratch directory: %v", err) //nolint:errorlint // ErrNotExist is about the backup
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	// The lock keeps RemoveLeftovers in another process from removing the directory.
	unlock, err := durable.Lock(dir)
	if err != nil {
		return sampledResult{}, err
	}
	defer unlock()

	size, err := s.downloadSnapshot(ctx, name, filepath.Join(dir, snapshotFile))
	if errors.Is(err, fs.ErrNotExist) {
		// etcd-manager may have just pruned the backup. It is corrupt only if its metadata still exists.
		if _, err := s.readEtcdVersion(ctx, name); err != nil {
			return sampledResult{}, err
		}
		return sampledResult{}, &CorruptError{Reason: dataObject + " is missing"}
	}
	if err != nil {
		return sampledResult{}, err
	}

	result, err := restoreInSandbox(ctx, dir, size)
	if err != nil {
		return sampledResult{}, err
	}

	result.EtcdVersion = version
	result.DatabaseSize = size
	return result, nil
}

// RemoveLeftovers removes the scratch directories of processes that died during a verification. [Store.Verify] calls it too.
func RemoveLeftovers() {
	// A directory is locked before anything is written to it, so one that is still empty is left alone.
	files, _ := filepath.Glob(filepath.Join(os.TempDir(), scratchPrefix+"*", "*"))
	for _, file := range files {
		dir := filepath.Dir(file)
		unlock, err := durable.Lock(dir)
		if err != nil {
			continue // its process is still running
		}

		_ = os.RemoveAll(dir) // it may belong to another user
		unlock()
	}
}

// restoreInSandbox checks and restores the snapshot in dir in a sandboxed child process, and returns what the child reports. The
// child's standard error is dropped: a panic may quote keys.
func restoreInSandbox(ctx context.Context, dir string, size int64) (sampledResult, error) {
	self, err := os.Executable()
	if err != nil {
		return sampledResult{}, fmt.Errorf("find this executable: %w", err)
	}

	const (
		memory = 1 << 30
		// fileHeadroom allows for the 64 MB that etcd preallocates for its log, and the 16 MiB by which it grows a database.
		fileHeadroom = 128 << 20
		// mappingHeadroom allows for bbolt rounding each mapping up, by at most 1 GiB.
		mappingHeadroom = 2 << 30
	)
	out, err := sandbox.Run(ctx, sandbox.Command{
		Path: self,
		Args: []string{childArgument},
		Dir:  dir,
		Env:  []string{"GOMAXPROCS=2", fmt.Sprint("GOMEMLIMIT=", memory/2)},
		Limits: sandbox.Limits{
			Memory:      memory,
			CPUTime:     15 * time.Minute,
			WallTime:    time.Hour,
			Writes:      4 * (size + fileHeadroom), // the sandbox limits each file to a quarter of this
			MappedFiles: 2*size + mappingHeadroom,
		},
	})
	if err != nil {
		return sampledResult{}, fmt.Errorf("restore into a scratch directory: %v", err) //nolint:errorlint // ErrNotExist is about the backup
	}

	last, err := decodeLastReport(out.Stdout)
	if err != nil {
		return sampledResult{}, err
	}

	switch {
	case last.Corrupt != "":
		return sampledResult{}, &CorruptError{Reason: last.Corrupt}
	case last.Failure != "":
		return sampledResult{}, errors.New("restore into a scratch directory: " + last.Failure)
	case last.Result == nil || out.ExitCode != 0:
		return sampledResult{}, fmt.Errorf("the restore process exited with code %d; check the free space in %s", out.ExitCode, os.TempDir())
	}
	return *last.Result, nil
}

// decodeLastReport returns the last report in the child's output, or a zero report if there is none.
func decodeLastReport(output []byte) (report, error) {
	var last report
	decoder := json.NewDecoder(bytes.NewReader(output))
	for decoder.More() {
		var next report
		if err := decoder.Decode(&next); err != nil {
			return report{}, errors.New("the restore process wrote an unreadable report") // err may quote the output
		}
		last = next
	}
	return last, nil
}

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
