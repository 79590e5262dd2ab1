package image

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Paths and IDs that users of the image can rely on.
const (
	// Program is the entry point. Kops is the default version of kops, which Program finds in its own directory.
	Program = "/quorate"
	Kops    = "/kops"
	// Licenses is the directory with the license notices of everything that is linked into the programs.
	Licenses = "/usr/share/doc/quorate/licenses"
	// State is the directory that must outlive the container. It is also the user's home directory.
	State = "/var/lib/quorate"
	// User is the UID and the GID. It is numeric, because Kubernetes cannot verify runAsNonRoot for a user name.
	User = 65532
)

// Release is the metadata of an image.
type Release struct {
	Version string
	// Revision is the full 40-digit commit hash, or empty if it is unknown.
	Revision string
	// Created is the time of the commit, not of the build, so that the same commit yields the same image. It is set in the
	// configuration and on every file.
	Created time.Time
}

// labels returns the non-empty labels that https://specs.opencontainers.org/image-spec/annotations/ defines.
func (r Release) labels() map[string]string {
	all := map[string]string{
		"org.opencontainers.image.title":         "quorate",
		"org.opencontainers.image.description":   "Keeps highly available Kubernetes clusters on AWS equal to what a Git repository says",
		"org.opencontainers.image.url":           "https://github.com/quorate/quorate",
		"org.opencontainers.image.source":        "https://github.com/quorate/quorate",
		"org.opencontainers.image.documentation": "https://github.com/quorate/quorate/blob/main/docs/how-to/prepare-for-production.md",
		"org.opencontainers.image.licenses":      "Apache-2.0",
		"org.opencontainers.image.version":       r.Version,
		"org.opencontainers.image.revision":      r.Revision,
		"org.opencontainers.image.created":       r.Created.UTC().Format(time.RFC3339),
	}
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
	return all
}

// Binaries maps the path of each program in the image to the local file that contains it.
type Binaries map[string]string

// Contents are the local files that make the image of one platform.
type Contents struct {
	Binaries Binaries
	// Licenses is the archive of notices that hack/release/licenses.sh writes. The programs may not be distributed without them.
	Licenses string
}

// Build returns an index with one image for each platform, such as linux/arm64.
func Build(release Release, contents map[string]Contents) (v1.ImageIndex, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		platform, err := v1.ParsePlatform(name)
		if err != nil {
			return nil, fmt.Errorf("parse the platform %q: %w", name, err)
		}
		img, err := buildImage(release, *platform, contents[name])
		if err != nil {
			return nil, fmt.Errorf("build the image for %s: %w", name, err)
		}

		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: img, Descriptor: v1.Descriptor{Platform: platform}})
	}
	return mutate.Annotations(index, release.labels()).(v1.ImageIndex), nil
}

// buildImage returns the image for one platform. Each program has its own layer, separate from the base files, which rarely
// change.
func buildImage(release Release, platform v1.Platform, contents Contents) (v1.Image, error) {
	base := mutate.MediaType(empty.Image, types.OCIManifestSchema1)
	base = mutate.ConfigMediaType(base, types.OCIConfigJSON)
	base, err := mutate.ConfigFile(base, &v1.ConfigFile{
		OS:           platform.OS,
		Architecture: platform.Architecture,
		Variant:      platform.Variant,
		Created:      v1.Time{Time: release.Created.UTC()},
		RootFS:       v1.RootFS{Type: "layers"},
		Config:       containerConfig(release),
	})
	if err != nil {
		return nil, fmt.Errorf("set the configuration: %w", err)
	}

	baseLayer, err := newLayer(release, "certificates, user and folders", baseFiles()...)
	if err != nil {
		return nil, err
	}

	notices, err := licenseFiles(contents.Licenses)
	if err != nil {
		return nil, fmt.Errorf("add the licence notices: %w", err)
	}
	licenseLayer, err := newLayer(release, "licence notices", notices...)
	if err != nil {
		return nil, err
	}

	layers := []mutate.Addendum{baseLayer, licenseLayer}
	for _, name := range slices.Sorted(maps.Keys(contents.Binaries)) {
		program, err := os.ReadFile(contents.Binaries[name])
		if err != nil {
			return nil, err
		}

		comment := path.Base(name) + " " + cmp.Or(release.Version, "without a version")
		layer, err := newLayer(release, comment, file{name: name, mode: 0o755, data: program})
		if err != nil {
			return nil, err
		}
		layers = append(layers, layer)
	}

	img, err := mutate.Append(base, layers...)
	if err != nil {
		return nil, fmt.Errorf("append the layers: %w", err)
	}
	return mutate.Annotations(img, release.labels()).(v1.Image), nil
}

// newLayer returns a layer of the files, with its entry in the image's history.
func newLayer(release Release, comment string, files ...file) (mutate.Addendum, error) {
	layer, err := packLayer(files, release.Created)
	if err != nil {
		return mutate.Addendum{}, err
	}

	return mutate.Addendum{
		Layer: layer,
		History: v1.History{
			Created:   v1.Time{Time: release.Created.UTC()},
			CreatedBy: "make image",
			Comment:   comment,
		},
	}, nil
}

func containerConfig(release Release) v1.Config {
	return v1.Config{
		Entrypoint: []string{Program},
		User:       fmt.Sprintf("%d:%d", User, User),
		WorkingDir: State,
		Env:        []string{"HOME=" + State, "PATH=/"},
		Labels:     release.labels(),
	}
}
