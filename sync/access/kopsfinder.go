package access

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/kopsbin"
)

// The environment variables that say where kops may come from. They apply to the whole process; the --kops-* flags set them.
// Lists are separated by commas.
const (
	KopsDirVariable     = "QUORATE_KOPS_DIR"
	KopsSourcesVariable = "QUORATE_KOPS_SOURCES"
	KopsMirrorVariable  = "QUORATE_KOPS_MIRROR"
	KopsDigestsVariable = "QUORATE_KOPS_SHA256"
)

// DefaultKopsSources is the default of --kops-sources. It excludes downloads, because kops releases are not signed and kops
// generates code that runs as root on every node.
const DefaultKopsSources = "bundled,path"

// kopsFinders has one finder for each configuration, so that all callers share downloads and digests.
var kopsFinders sync.Map

// NewKopsFinder returns a finder for the kops sources that the environment variables allow. It fails if those settings are
// invalid.
func NewKopsFinder() (*kopsbin.Finder, error) {
	config, err := kopsConfig()
	if err != nil {
		return nil, err
	}
	if err := config.Validate(); err != nil {
		return nil, err
	}

	finder, _ := kopsFinders.LoadOrStore(fmt.Sprintf("%q", config), kopsbin.NewFinder(config))
	return finder.(*kopsbin.Finder), nil
}

// FindKops returns the kops binary of the given version, from the sources that the environment variables allow.
func FindKops(ctx context.Context, version string) (kopsbin.Binary, error) {
	finder, err := NewKopsFinder()
	if err != nil {
		return kopsbin.Binary{}, err
	}
	return finder.Find(ctx, version)
}

// kopsConfig builds the configuration of the kops finder from the environment variables.
func kopsConfig() (kopsbin.Config, error) {
	config := kopsbin.Config{Digests: splitList(strings.ToLower(os.Getenv(KopsDigestsVariable)))}
	if cache, err := os.UserCacheDir(); err == nil { // without a home directory nothing is cached
		config.Cache = filepath.Join(cache, "quorate", "kops-binaries")
	}
	if dir := os.Getenv(KopsDirVariable); dir != "" {
		config.Dirs = []string{dir}
	}

	mirror := os.Getenv(KopsMirrorVariable)
	for _, source := range splitList(cmp.Or(os.Getenv(KopsSourcesVariable), DefaultKopsSources)) {
		switch source {
		case "bundled":
			dir, err := ProgramDir()
			if err != nil {
				return kopsbin.Config{}, err
			}
			config.Dirs = append(config.Dirs, dir)
		case "path":
			config.Dirs = append(config.Dirs, absolutePathDirs()...)
		case "download":
			config.Mirror = cmp.Or(mirror, kopsbin.Releases)
		case "none": // it only replaces the default
		default:
			return kopsbin.Config{}, fmt.Errorf("--kops-sources %q: use bundled, path, download or none", source)
		}
	}

	if mirror != "" && config.Mirror == "" {
		return kopsbin.Config{}, fmt.Errorf("--kops-mirror has no effect without downloads: set --kops-sources %s,download",
			DefaultKopsSources)
	}
	return config, nil
}

// ProgramDir returns the directory of the running binary, where a release keeps the programs that belong to it.
func ProgramDir() (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find the directory of quorate: %w", err)
	}

	program, err = filepath.EvalSymlinks(program)
	if err != nil {
		return "", fmt.Errorf("find the directory of quorate: %w", err)
	}
	return filepath.Dir(program), nil
}

// absolutePathDirs returns the absolute directories of $PATH. A relative one could be a checkout of a pull request.
func absolutePathDirs() []string {
	dirs := filepath.SplitList(os.Getenv("PATH"))
	return slices.DeleteFunc(dirs, func(dir string) bool { return !filepath.IsAbs(dir) })
}

func splitList(list string) []string {
	return strings.Fields(strings.ReplaceAll(list, ",", " "))
}
