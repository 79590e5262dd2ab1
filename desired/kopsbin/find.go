package kopsbin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/mod/semver"
)

const (
	// DefaultVersion is the kops that make builds, and the one that a new cluster gets unless it names another.
	DefaultVersion = "1.36.2"
	// OldestMinor is the oldest supported minor version: the first that make soak ONLY=kops-versions tests.
	OldestMinor = "1.32"
	// NewestMinor is the newest supported minor version.
	NewestMinor = "1.37"
	// Releases is where the kops project publishes its binaries.
	Releases = "https://github.com/kubernetes/kops/releases/download"
)

var (
	// ErrNotFound is wrapped by errors that say that no allowed source has a version of kops.
	ErrNotFound = errors.New("kops is not installed")
	// ErrUnsupported is wrapped by errors that say that a version is outside the supported range.
	ErrUnsupported = errors.New("unsupported version of kops")
)

// A Binary is one kops program.
type Binary struct {
	Path string
	// Version is what the program reports, as in 1.36.2.
	Version string
	// Digest is the SHA-256 of the file, in hex.
	Digest string

	// pinned is the file's fingerprint if its digest is on an allow-list. A file that has changed since is not run.
	pinned string
}

// Config says where kops may come from. Only the operator sets it.
type Config struct {
	// Dirs are searched in order for kops-VERSION, kops/kops and kops.
	Dirs []string
	// Cache is a directory for downloads and digests. It may be empty.
	Cache string
	// Mirror has vVERSION/kops-OS-ARCH and that file's .sha256 below it, like [Releases]. If it is empty, nothing is downloaded.
	Mirror string
	// Digests are the SHA-256 digests, in hex, of the only binaries that may run. If there are none, every binary may.
	Digests []string
}

var (
	digestPattern  = regexp.MustCompile(`^[0-9a-f]{64}$`)
	versionPattern = regexp.MustCompile(`^[0-9]{1,3}\.[0-9]{1,3}\.[0-9]{1,3}(-(alpha|beta|rc)\.[0-9]{1,3})?$`)
)

// Validate reports malformed digests, and a mirror that could not be trusted.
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
	if err != nil || mirror.Host == "" || mirror.Scheme != "https" && mirror.Scheme != "http" {
		return errors.New("the kops mirror must be a URL such as https://mirror.example.com/kops")
	}
	if mirror.Scheme == "http" && len(c.Digests) == 0 {
		return errors.New("a kops mirror without https needs the digests of the binaries: set --kops-sha256")
	}
	return nil
}

// An UnsupportedError is about a version outside the supported range. It wraps [ErrUnsupported].
type UnsupportedError struct {
	Version string
	// TooOld means that the cluster can move to a supported version.
	TooOld bool
}

func (e *UnsupportedError) Unwrap() error { return ErrUnsupported }

func (e *UnsupportedError) Error() string { return e.Cause() + "; " + e.Remedy() }

// Cause is the message without the remedy.
func (e *UnsupportedError) Cause() string {
	return fmt.Sprintf("kops %s is not supported, only %s to %s", e.Version, OldestMinor, NewestMinor)
}

// Remedy is what a user can do.
func (e *UnsupportedError) Remedy() string {
	if e.TooOld {
		return fmt.Sprintf("write quorate.dev/kops-version: %q, or another supported version", DefaultVersion)
	}
	return "check the version for a typo, or update Quorate"
}

// CheckVersion returns an error that wraps [ErrUnsupported] unless the text is a version in the supported range.
func CheckVersion(version string) error {
	minor := semver.MajorMinor("v" + version)
	switch {
	case !versionPattern.MatchString(version) || minor == "":
		return fmt.Errorf("%w: %.40q is not a version such as %s", ErrUnsupported, version, DefaultVersion)
	case semver.Compare(minor, "v"+OldestMinor) < 0:
		return &UnsupportedError{Version: version, TooOld: true}
	case semver.Compare(minor, "v"+NewestMinor) > 0:
		return &UnsupportedError{Version: version}
	}
	return nil
}

// A NotFoundError says why a version of kops is not available, and how to get it. It wraps [ErrNotFound].
type NotFoundError struct {
	Version string
	// Installed are the other versions that were found, the oldest first.
	Installed []string
	// Rejected says, for each binary or download that could not be used, why.
	Rejected []string
	// Remedy is what the operator can do.
	Remedy string
}

func (e *NotFoundError) Unwrap() error { return ErrNotFound }

func (e *NotFoundError) Error() string { return e.Cause() + "; " + e.Remedy }

// Cause is the message without the remedy.
func (e *NotFoundError) Cause() string {
	details := slices.Clone(e.Rejected)
	if len(e.Installed) > 0 {
		details = append(details, "found "+strings.Join(e.Installed, ", "))
	}
	if len(details) == 0 {
		return "kops " + e.Version + " is not installed"
	}
	return fmt.Sprintf("kops %s is not installed (%s)", e.Version, strings.Join(details, "; "))
}

// A Finder finds kops binaries. It is safe for concurrent use.
type Finder struct {
	config Config
	// inspections has an *inspection for each fingerprint, and downloads a *download for each version.
	inspections, downloads sync.Map
}

// NewFinder does no I/O.
func NewFinder(config Config) *Finder { return &Finder{config: config} }

// Find returns exactly the given version of kops, or [DefaultVersion] for an empty one. For a binary that it has seen
// before, it starts no process. The error wraps [ErrUnsupported], or is a [*NotFoundError], unless ctx has ended.
func (f *Finder) Find(ctx context.Context, version string) (Binary, error) {
	version = cmp.Or(version, DefaultVersion)
	if err := CheckVersion(version); err != nil {
		return Binary{}, err
	}
	missing := &NotFoundError{Version: version}
	for _, path := range f.candidates(version) {
		switch binary, err := f.inspect(ctx, path); {
		case ctx.Err() != nil:
			return Binary{}, ctx.Err()
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			missing.Rejected = append(missing.Rejected, err.Error())
		case binary.Version == version:
			return binary, nil
		case filepath.Base(path) == "kops-"+version:
			missing.Rejected = append(missing.Rejected, path+" is kops "+binary.Version)
		}
	}
	if f.config.Mirror != "" {
		binary, err := f.download(ctx, version)
		if err == nil || ctx.Err() != nil {
			return binary, ctx.Err()
		}
		missing.Rejected = append(missing.Rejected, err.Error())
	}
	missing.Installed, missing.Remedy = f.installed(ctx), f.remedy(version)
	return Binary{}, missing
}

// candidates are the paths that may have the version, which may be a glob pattern.
func (f *Finder) candidates(version string) []string {
	var paths []string
	for _, dir := range f.config.Dirs {
		paths = append(paths, filepath.Join(dir, "kops-"+version), filepath.Join(dir, "kops", "kops"), filepath.Join(dir, "kops"))
	}
	if f.config.Mirror != "" && f.config.Cache != "" {
		paths = append(paths, f.downloadPath(version))
	}
	return paths
}

// installed returns the supported versions that are there without a download, the oldest first.
func (f *Finder) installed(ctx context.Context) []string {
	versions := map[string]bool{}
	for _, pattern := range f.candidates("1.*") {
		paths, _ := filepath.Glob(pattern) // a directory with a malformed name is only missing from a hint
		for _, path := range paths {
			if binary, err := f.inspect(ctx, path); err == nil && CheckVersion(binary.Version) == nil {
				versions[binary.Version] = true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(versions), func(a, b string) int { return semver.Compare("v"+a, "v"+b) })
}

func (f *Finder) remedy(version string) string {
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
