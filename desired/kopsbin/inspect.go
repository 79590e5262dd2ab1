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

// An inspection caches the digest and kops version of a file, for one fingerprint of that file.
type inspection struct {
	sync.Mutex
	digest, version string
	// err is a permanent failure to get the version. Transient failures are not cached.
	err error
}

// fileFingerprint returns a hash of a file's path and metadata, which changes whenever the file does. It includes the ctime,
// which cannot be set back like the mtime. The error is [fs.ErrNotExist] if path is not a regular file.
func fileFingerprint(path string) (string, error) {
	var info unix.Stat_t
	if err := unix.Stat(path, &info); err != nil || info.Mode&unix.S_IFMT != unix.S_IFREG {
		return "", fs.ErrNotExist
	}
	if info.Mode&0o111 == 0 {
		return "", fmt.Errorf("%s is not executable", path)
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, path, info.Ino, info.Size, info.Mtim, info.Ctim))), nil
}

// inspectBinary returns the digest and kops version of a file, or [fs.ErrNotExist]. If there is an allow-list, it never runs a
// file whose digest is not listed.
func (f *Finder) inspectBinary(ctx context.Context, path string) (Binary, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return Binary{}, fs.ErrNotExist
	}
	if path, err = filepath.Abs(path); err != nil {
		return Binary{}, err
	}

	fingerprint, err := fileFingerprint(path)
	if err != nil {
		return Binary{}, err
	}

	entry, _ := f.inspections.LoadOrStore(fingerprint, &inspection{})
	cached := entry.(*inspection)
	cached.Lock()
	defer cached.Unlock()

	if cached.digest == "" {
		if cached.digest, err = f.loadDigest(path, fingerprint); err != nil {
			return Binary{}, err
		}
	}

	// The allow-list is checked first, because asking for the version runs the file.
	binary := Binary{Path: path, Digest: cached.digest}
	if len(f.config.Digests) > 0 {
		binary.pinnedFingerprint = fingerprint
		if !slices.Contains(f.config.Digests, cached.digest) {
			return Binary{}, fmt.Errorf("%s has the digest %s, which is not allowed", path, cached.digest)
		}
	}

	if cached.version == "" && cached.err == nil {
		cached.version, err = f.loadVersion(ctx, binary)
		if isFaultOfBinary(err) {
			cached.err = err
		}
	} else {
		err = cached.err
	}

	binary.Version = cached.version
	return binary, err
}

// loadDigest returns the SHA-256 of a file, from the cache directory if possible. With an allow-list it does not trust the
// cache, so each process hashes the file once.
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

// loadVersion returns the version that a binary reports, from the cache directory or else by running kops version.
func (f *Finder) loadVersion(ctx context.Context, binary Binary) (string, error) {
	if version := f.readCache("versions", binary.Digest); versionPattern.MatchString(version) {
		return version, nil
	}

	workspace, err := binary.NewWorkspace()
	if err != nil {
		return "", err
	}
	defer workspace.Close()

	// Bypass the limit on concurrent kops processes: this runs once per binary, and other callers are waiting for the result.
	out, err := workspace.runInSandbox(ctx, sandbox.Limits{CPUTime: 10 * time.Second, WallTime: time.Minute}, "version", "--short")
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

// readCache returns an entry of the cache directory, or "" if it is missing or only partly written.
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

// writeCache stores an entry in the cache directory. It ignores errors: without the entry, the next process repeats the work.
func (f *Finder) writeCache(kind, key, value string) {
	if dir := filepath.Join(f.config.Cache, kind); f.config.Cache != "" && os.MkdirAll(dir, 0o700) == nil {
		_ = os.WriteFile(filepath.Join(dir, key), []byte(value+"\n"), 0o600)
	}
}

// isFaultOfBinary reports whether running the same file again would fail again. A busy host can make any program too slow.
func isFaultOfBinary(err error) bool {
	if limit, exceeded := errors.AsType[sandbox.LimitError](err); exceeded {
		return limit.Resource != "wall time"
	}

	_, exited := errors.AsType[ExitError](err)
	return exited
}
