package kopsbin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/mod/semver"
)

// Config says where kops may come from. Only the operator sets it.
type Config struct {
	// Dirs are searched in order for kops-VERSION, kops/kops and kops.
	Dirs []string
	// Cache is a directory for downloads and digests. It may be empty.
	Cache string
	// Mirror is a base URL that serves vVERSION/kops-OS-ARCH and that file's .sha256, like [Releases]. If it is empty, nothing
	// is downloaded.
	Mirror string
	// Digests is an allow-list of SHA-256 digests, in hex. If it is empty, any binary may run.
	Digests []string
}

var errInvalidMirror = errors.New("the kops mirror must be a URL such as https://mirror.example.com/kops")

// Validate returns an error for a malformed digest or mirror URL, and for an HTTP mirror without an allow-list of digests.
func (c Config) Validate() error {
	for _, digest := range c.Digests {
		if !digestPattern.MatchString(digest) {
			return fmt.Errorf("%q is not a SHA-256 digest: write the 64 hex digits that sha256sum prints", digest)
		}
	}

	if c.Mirror == "" {
		return nil
	}

	mirror, err := url.Parse(c.Mirror)
	if err != nil {
		return errInvalidMirror // err quotes the URL, which may contain credentials
	}
	isHTTP := mirror.Scheme == "https" || mirror.Scheme == "http"
	if !isHTTP || mirror.Host == "" {
		return errInvalidMirror
	}
	if mirror.Scheme == "http" && len(c.Digests) == 0 {
		return errors.New("a kops mirror without https needs the digests of the binaries: set --kops-sha256")
	}
	return nil
}

const (
	// DefaultVersion is the kops version that the Makefile builds. A new cluster gets it unless its manifest names another.
	DefaultVersion = "1.36.2"
	// OldestMinor is the oldest supported minor version: the first that make soak ONLY=kops-versions tests.
	OldestMinor = "1.32"
	// NewestMinor is the newest supported minor version.
	NewestMinor = "1.37"
	// NextMinor follows NewestMinor. Its releases are untested, and run only for a manifest that names them.
	NextMinor = "1.38"
	// Releases is where the kops project publishes its binaries.
	Releases = "https://github.com/kubernetes/kops/releases/download"
)

// A Binary is a kops executable.
type Binary struct {
	Path string
	// Version is what the program reports, as in 1.36.2.
	Version string
	// Digest is the SHA-256 of the file, in hex.
	Digest string

	// pinnedFingerprint is a hash of the file's path and metadata ([fileFingerprint]) from when the digest was checked against
	// the allow-list, or empty if there is no allow-list. If the file has changed since, it is not run.
	pinnedFingerprint string
}

var (
	digestPattern  = regexp.MustCompile(`^[0-9a-f]{64}$`)
	versionPattern = regexp.MustCompile(`^[0-9]{1,3}\.[0-9]{1,3}\.[0-9]{1,3}(-(alpha|beta|rc)\.[0-9]{1,3})?$`)
)

// CheckVersion returns an error that wraps [ErrUnsupported] unless the text is a version in the supported range, or a release
// of [NextMinor].
func CheckVersion(version string) error {
	minor := semver.MajorMinor("v" + version)
	switch {
	case !versionPattern.MatchString(version) || minor == "":
		return fmt.Errorf("%w: %.40q is not a version such as %s", ErrUnsupported, version, DefaultVersion)
	case semver.Compare(minor, "v"+OldestMinor) < 0:
		return &UnsupportedError{Version: version, TooOld: true}
	case semver.Compare(minor, "v"+NewestMinor) > 0 && !IsUntested(version):
		return &UnsupportedError{Version: version}
	}
	return nil
}

// IsUntested reports whether the version is a release of [NextMinor]. A pre-release is not.
func IsUntested(version string) bool {
	return semver.MajorMinor("v"+version) == "v"+NextMinor && semver.Prerelease("v"+version) == ""
}

// A Finder finds kops binaries. It is safe for concurrent use.
type Finder struct {
	config Config
	// inspections maps a file fingerprint to its *inspection.
	inspections sync.Map
	// downloads maps a version to its *downloadAttempt.
	downloads sync.Map
}

// NewFinder returns a Finder for the configured sources. It does no I/O.
func NewFinder(config Config) *Finder { return &Finder{config: config} }

// Find returns the binary of exactly the given kops version, or of [DefaultVersion] if version is empty. It starts no process
// for a binary that it has seen before. Unless ctx has ended, the error wraps [ErrUnsupported] or is a [*NotFoundError].
func (f *Finder) Find(ctx context.Context, version string) (Binary, error) {
	version = cmp.Or(version, DefaultVersion)
	if err := CheckVersion(version); err != nil {
		return Binary{}, err
	}

	notFound := &NotFoundError{Version: version}
	for _, path := range f.candidatePaths(version) {
		binary, err := f.inspectBinary(ctx, path)
		if ctx.Err() != nil {
			return Binary{}, ctx.Err()
		}
		if isAbsent(err) {
			continue
		}

		switch {
		case errors.Is(err, syscall.ENOSPC): // installing kops would not help
			return Binary{}, fmt.Errorf("kops cannot run, because the disk is full: %w", err)
		case err != nil:
			notFound.Rejected = append(notFound.Rejected, err.Error())
		case binary.Version == version:
			return binary, nil
		case filepath.Base(path) == "kops-"+version:
			notFound.Rejected = append(notFound.Rejected, path+" is kops "+binary.Version)
		}
	}

	if f.config.Mirror != "" {
		binary, err := f.downloadBinary(ctx, version)
		if ctx.Err() != nil {
			return Binary{}, ctx.Err()
		}
		if err == nil {
			return binary, nil
		}
		notFound.Rejected = append(notFound.Rejected, err.Error())
	}

	notFound.Installed = f.installedVersions(ctx)
	notFound.Remedy = f.installInstructions(version)
	return Binary{}, notFound
}

// candidatePaths returns the paths at which a version may be installed, in search order. version may be a glob pattern.
func (f *Finder) candidatePaths(version string) []string {
	var paths []string
	for _, dir := range f.config.Dirs {
		paths = append(paths, filepath.Join(dir, "kops-"+version), filepath.Join(dir, "kops", "kops"), filepath.Join(dir, "kops"))
	}
	if f.config.Mirror != "" && f.config.Cache != "" {
		paths = append(paths, f.downloadPath(version))
	}
	return paths
}

// installedVersions returns the supported versions that are available without a download, oldest first.
func (f *Finder) installedVersions(ctx context.Context) []string {
	versions := map[string]bool{}
	for _, pattern := range f.candidatePaths("1.*") {
		paths, _ := filepath.Glob(pattern) // a malformed pattern only makes the list in an error message incomplete
		for _, path := range paths {
			binary, err := f.inspectBinary(ctx, path)
			if err != nil {
				continue // a binary that cannot be used is no alternative
			}
			if CheckVersion(binary.Version) == nil {
				versions[binary.Version] = true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(versions), func(a, b string) int { return semver.Compare("v"+a, "v"+b) })
}

// installInstructions tells the operator how to make a version available with the current configuration.
func (f *Finder) installInstructions(version string) string {
	remedy := "save " + releaseURL(Releases, version) + " as an executable kops-" + version
	if len(f.config.Dirs) > 0 {
		remedy += " in " + f.config.Dirs[0]
	}
	if f.config.Mirror == "" {
		remedy += ", or add download to --kops-sources"
	}
	if len(f.config.Digests) > 0 {
		remedy += ", and add its digest to --kops-sha256"
	}
	return remedy
}
