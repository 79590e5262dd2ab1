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

	"github.com/quorate/quorate/desired/kopsbin"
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
	if err == nil {
		err = config.Validate()
	}
	if err != nil {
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
			program, err := os.Executable()
			if err == nil {
				program, err = filepath.EvalSymlinks(program)
			}
			if err != nil {
				return config, fmt.Errorf("find the directory of quorate: %w", err)
			}
			config.Dirs = append(config.Dirs, filepath.Dir(program))
		case "path": // a relative entry could be a checkout of a pull request
			config.Dirs = append(config.Dirs, slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(dir string) bool {
				return !filepath.IsAbs(dir)
			})...)
		case "download":
			config.Mirror = cmp.Or(mirror, kopsbin.Releases)
		case "none":
		default:
			return config, fmt.Errorf("--kops-sources %q: use bundled, path, download or none", source)
		}
	}

	if mirror != "" && config.Mirror == "" {
		return config, fmt.Errorf("--kops-mirror has no effect without downloads: set --kops-sources %s,download", DefaultKopsSources)
	}
	return config, nil
}

func splitList(list string) []string {
	return strings.Fields(strings.ReplaceAll(list, ",", " "))
}
