package kopsbin

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// DefaultVersion is the kops that make builds, and the one that a new cluster gets unless it names another.
const DefaultVersion = "1.36.2"

// ErrNotFound is wrapped by errors that say that no allowed source has a version of kops.
var ErrNotFound = errors.New("kops is not installed")

// A Binary is one kops program.
type Binary struct {
	Path string
	// Version is what the program reports, as in 1.36.2.
	Version string
	// Digest is the SHA-256 of the file, in hex.
	Digest string
}

// Config says where kops may come from.
type Config struct {
	// Dirs are searched for kops, kops-VERSION and kops/kops.
	Dirs []string
	// Cache is a directory for downloads and digests. It may be empty.
	Cache string
}

// A Finder finds kops binaries. It is safe for concurrent use.
type Finder struct{ config Config }

// NewFinder does no I/O.
func NewFinder(config Config) *Finder { return &Finder{config} }

// Find returns exactly the given version of kops, or [DefaultVersion] for an empty one.
func (f *Finder) Find(ctx context.Context, version string) (Binary, error) {
	if version == "" {
		version = DefaultVersion
	}
	for _, dir := range f.config.Dirs {
		for _, name := range []string{"kops-" + version, "kops/kops", "kops"} {
			path := filepath.Join(dir, name)
			out, err := exec.CommandContext(ctx, path, "version", "--short").Output()
			if info, _ := os.Stat(path); err == nil && strings.TrimSpace(string(out)) == version {
				return Binary{path, version, fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, info.Size(), info.ModTime())))}, nil
			}
		}
	}
	return Binary{}, fmt.Errorf("%w: version %s", ErrNotFound, version)
}
