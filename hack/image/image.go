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

// What the image promises to its users.
const (
	// Program is the entry point, and Kops the default version of kops, which it finds beside itself.
	Program = "/quorate"
	Kops    = "/kops"
	// State is the folder that is to outlive the container, and the home of its user.
	State = "/var/lib/quorate"
	// User is the uid and the gid: a number, since Kubernetes' runAsNonRoot believes no name.
	User = 65532
)

// Release is what an image says of itself.
type Release struct {
	Version string
	// Revision is the commit, all 40 digits; empty if it is not known.
	Revision string
	// Created is the time of the commit rather than that of the build, so that the same commit makes the same
	// image: it is in the configuration and on every file.
	Created time.Time
}

// labels are those of https://specs.opencontainers.org/image-spec/annotations/.
func (r Release) labels() map[string]string {
	all := map[string]string{
		"org.opencontainers.image.title":         "quorate",
		"org.opencontainers.image.description":   "Keeps highly available Kubernetes clusters on AWS equal to what a Git repository says",
		"org.opencontainers.image.url":           "https://github.com/quorate/quorate",
		"org.opencontainers.image.source":        "https://github.com/quorate/quorate",
		"org.opencontainers.image.documentation": "https://github.com/quorate/quorate/blob/main/docs/how-to/deploy.md",
		"org.opencontainers.image.licenses":      "Apache-2.0",
		"org.opencontainers.image.version":       r.Version,
		"org.opencontainers.image.revision":      r.Revision,
		"org.opencontainers.image.created":       r.Created.UTC().Format(time.RFC3339),
	}
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
	return all
}

// Binaries are the files that hold programs, by their paths in the image.
type Binaries map[string]string

// Build puts an image together for each platform, such as linux/arm64.
func Build(r Release, binaries map[string]Binaries) (v1.ImageIndex, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, name := range slices.Sorted(maps.Keys(binaries)) {
		platform, err := v1.ParsePlatform(name)
		if err != nil {
			return nil, fmt.Errorf("platform %q: %w", name, err)
		}
		one, err := build(r, *platform, binaries[name])
		if err != nil {
			return nil, fmt.Errorf("image for %s: %w", name, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: one, Descriptor: v1.Descriptor{Platform: platform}})
	}
	return mutate.Annotations(index, r.labels()).(v1.ImageIndex), nil
}

// build makes a layer of each program: the one around them stays the same over many releases.
func build(r Release, platform v1.Platform, binaries Binaries) (v1.Image, error) {
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err := mutate.ConfigFile(base, &v1.ConfigFile{
		OS: platform.OS, Architecture: platform.Architecture, Variant: platform.Variant,
		Created: v1.Time{Time: r.Created.UTC()}, RootFS: v1.RootFS{Type: "layers"}, Config: config(r),
	})
	if err != nil {
		return nil, err
	}
	var layers []mutate.Addendum
	add := func(says string, files ...file) error {
		layer, err := pack(files, r.Created)
		layers = append(layers, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.Created.UTC()}, CreatedBy: "make image", Comment: says}})
		return err
	}
	if err := add("certificates, user and folders", around()...); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(binaries)) {
		program, err := os.ReadFile(binaries[name])
		if err != nil {
			return nil, err
		}
		if err := add(path.Base(name)+" "+cmp.Or(r.Version, "without a version"), file{name: name, mode: 0o755, data: program}); err != nil {
			return nil, err
		}
	}
	one, err := mutate.Append(base, layers...)
	if err != nil {
		return nil, err
	}
	return mutate.Annotations(one, r.labels()).(v1.Image), nil
}

func config(r Release) v1.Config {
	return v1.Config{
		Entrypoint: []string{Program},
		User:       fmt.Sprintf("%d:%d", User, User),
		WorkingDir: State,
		Env:        []string{"HOME=" + State, "PATH=/"},
		Labels:     r.labels(),
	}
}
