package kopsbin

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate/internal/sandbox"
)

// An inspection is what is known about one state of one file.
type inspection struct {
	sync.Mutex
	digest, version string
	// err is a failure that another try would repeat.
	err error
}

// fingerprint changes when the file does. Unlike the modification time, the change time cannot be set back.
func fingerprint(path string) (string, error) {
	var info unix.Stat_t
	if err := unix.Stat(path, &info); err != nil || info.Mode&unix.S_IFMT != unix.S_IFREG {
		return "", fs.ErrNotExist
	}
	if info.Mode&0o111 == 0 {
		return "", fmt.Errorf("%s is not executable", path)
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, path, info.Ino, info.Size, info.Mtim, info.Ctim))), nil
}

// inspect returns the digest and the version of a file, or [fs.ErrNotExist]. A file that is not allowed is never run.
func (f *Finder) inspect(ctx context.Context, path string) (Binary, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return Binary{}, fs.ErrNotExist
	}
	if path, err = filepath.Abs(path); err != nil {
		return Binary{}, err
	}
	key, err := fingerprint(path)
	if err != nil {
		return Binary{}, err
	}
	entry, _ := f.inspections.LoadOrStore(key, &inspection{})
	known := entry.(*inspection)
	known.Lock()
	defer known.Unlock()
	if known.digest == "" {
		if known.digest, err = f.loadDigest(path, key); err != nil {
			return Binary{}, err
		}
	}
	binary := Binary{Path: path, Digest: known.digest}
	if len(f.config.Digests) > 0 {
		if binary.pinned = key; !slices.Contains(f.config.Digests, known.digest) {
			return Binary{}, fmt.Errorf("%s has the digest %s, which is not allowed", path, known.digest)
		}
	}
	if known.version == "" && known.err == nil {
		known.version, err = f.loadVersion(ctx, binary)
		if _, exited := errors.AsType[ExitError](err); exited || errors.As(err, new(sandbox.LimitError)) {
			known.err = err
		}
	} else {
		err = known.err
	}
	binary.Version = known.version
	return binary, err
}

// loadDigest does not rely on the cache directory if there is an allow-list: each process then hashes a file once.
func (f *Finder) loadDigest(path, fingerprint string) (string, error) {
	if digest := f.readCache("digests", fingerprint); digestPattern.MatchString(digest) && len(f.config.Digests) == 0 {
		return digest, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", err
	}
	digest := fmt.Sprintf("%x", sum.Sum(nil))
	f.writeCache("digests", fingerprint, digest)
	return digest, nil
}

func (f *Finder) loadVersion(ctx context.Context, binary Binary) (string, error) {
	if version := f.readCache("versions", binary.Digest); versionPattern.MatchString(version) {
		return version, nil
	}
	w, err := binary.NewWorkspace()
	if err != nil {
		return "", err
	}
	defer w.Close()
	// It takes no slot: this happens once for each binary, and others wait for the answer.
	out, err := w.run(ctx, sandbox.Limits{CPUTime: 10 * time.Second, WallTime: time.Minute}, "version", "--short")
	version := strings.TrimSpace(string(out.Stdout))
	if err == nil && !versionPattern.MatchString(version) {
		err = ExitError{fmt.Sprintf("it prints %.40q", version)}
	}
	if err != nil {
		return "", fmt.Errorf("%s does not report a version: %w", binary.Path, err)
	}
	f.writeCache("versions", binary.Digest, version)
	return version, nil
}

// readCache returns nothing for an entry that is missing or half written.
func (f *Finder) readCache(kind, key string) string {
	if f.config.Cache == "" {
		return ""
	}
	data, _ := os.ReadFile(filepath.Join(f.config.Cache, kind, key))
	if value, complete := strings.CutSuffix(string(data), "\n"); complete {
		return value
	}
	return ""
}

// writeCache ignores errors: without the entry, the next process does the work again.
func (f *Finder) writeCache(kind, key, value string) {
	if dir := filepath.Join(f.config.Cache, kind); f.config.Cache != "" && os.MkdirAll(dir, 0o700) == nil {
		_ = os.WriteFile(filepath.Join(dir, key), []byte(value+"\n"), 0o600)
	}
}
