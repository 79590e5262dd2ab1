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

var (
	// errNotAFile means that a path is a directory or a special file.
	errNotAFile = errors.New("not a regular file")
	// errNoVersion means that a program ran successfully, but printed something other than a version.
	errNoVersion = errors.New("does not report a version")
)

// isAbsent reports whether an error of [Finder.inspectBinary] only means that there is no file at the path. Both DIR/kops and
// DIR/kops/kops are searched, so it is normal that the first is a directory, or that the second leads through a file.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, errNotAFile)
}

// fileFingerprint returns a hash of a file's path and metadata, which changes whenever the file does. It includes the ctime,
// which cannot be set back like the mtime. It fails unless path is an executable regular file.
func fileFingerprint(path string) (string, error) {
	var info unix.Stat_t
	if err := unix.Stat(path, &info); err != nil {
		return "", fmt.Errorf("stat %s: %w", path, err)
	}
	if info.Mode&unix.S_IFMT != unix.S_IFREG {
		return "", fmt.Errorf("%s is %w", path, errNotAFile)
	}
	if info.Mode&0o111 == 0 {
		return "", fmt.Errorf("%s is not executable", path)
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, path, info.Ino, info.Size, info.Mtim, info.Ctim))), nil
}

// inspectBinary returns the digest and kops version of a file. If there is an allow-list, it never runs a file whose digest is
// not listed.
func (f *Finder) inspectBinary(ctx context.Context, path string) (Binary, error) {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return Binary{}, fmt.Errorf("resolve %s: %w", path, err)
	}
	path, err = filepath.Abs(target)
	if err != nil {
		return Binary{}, fmt.Errorf("resolve the path of kops: %w", err)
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
		cached.digest, err = f.loadDigest(path, fingerprint)
		if err != nil {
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

	if cached.err != nil {
		return Binary{}, cached.err
	}
	if cached.version == "" {
		cached.version, err = f.loadVersion(ctx, binary)
		if err != nil {
			if isFaultOfBinary(err) {
				cached.err = err
			}
			return Binary{}, err
		}
	}

	binary.Version = cached.version
	return binary, nil
}

// loadDigest returns the SHA-256 of a file, from the cache directory if possible. With an allow-list it does not trust the
// cache, so each process hashes the file once.
func (f *Finder) loadDigest(path, fingerprint string) (string, error) {
	if digest := f.readCache("digests", fingerprint); digestPattern.MatchString(digest) && len(f.config.Digests) == 0 {
		return digest, nil
	}

	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("compute the digest of kops: %w", err)
	}
	defer file.Close()

	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", fmt.Errorf("compute the digest of kops: %w", err)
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
	limits := sandbox.Limits{CPUTime: 10 * time.Second, WallTime: time.Minute}
	out, err := workspace.runInSandbox(ctx, limits, "version", "--short")
	if err != nil {
		return "", fmt.Errorf("%s does not report a version: %w", binary.Path, err)
	}

	version := strings.TrimSpace(string(out.Stdout))
	if !versionPattern.MatchString(version) {
		return "", fmt.Errorf("%s %w: it prints %.40q", binary.Path, errNoVersion, version)
	}

	f.writeCache("versions", binary.Digest, version)
	return version, nil
}

// readCache returns an entry of the cache directory, or "" if it is missing or only partly written.
func (f *Finder) readCache(kind, key string) string {
	if f.config.Cache == "" {
		return ""
	}
	data, _ := os.ReadFile(filepath.Join(f.config.Cache, kind, key)) // an unreadable entry is computed again
	if value, complete := strings.CutSuffix(string(data), "\n"); complete {
		return value
	}
	return ""
}

// writeCache stores an entry in the cache directory. It ignores errors: without the entry, the next process repeats the work.
func (f *Finder) writeCache(kind, key, value string) {
	if f.config.Cache == "" {
		return
	}

	dir := filepath.Join(f.config.Cache, kind)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return
	}
	_ = os.WriteFile(filepath.Join(dir, key), []byte(value+"\n"), 0o600)
}

// isFaultOfBinary reports whether running the same file again would fail again. A busy host can make any program too slow.
func isFaultOfBinary(err error) bool {
	if limit, exceeded := errors.AsType[sandbox.LimitError](err); exceeded {
		return limit.Resource != "wall time"
	}

	_, exited := errors.AsType[ExitError](err)
	return exited || errors.Is(err, errNoVersion)
}
