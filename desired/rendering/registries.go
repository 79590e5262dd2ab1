package rendering

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/sync/errgroup"
)

// A Pin is the digest of an image, or why there is none.
type Pin struct{ Digest, Failure string }

// Registries return a pin for each of the images.
type Registries func(ctx context.Context, images []string) map[string]Pin

// ImageName spells an image with a tag as a registry is asked for it: index.docker.io/library/busybox:1 for busybox:1.
// It returns "" for a text that is none.
func ImageName(image string) string {
	tag, err := name.NewTag(image)
	if err != nil {
		return ""
	}
	return tag.Name()
}

// publicRegistries are those that kops 1.36.2 takes images from for AWS, and that answer without credentials.
var publicRegistries = []string{"registry.k8s.io", "index.docker.io", "quay.io", "ghcr.io", "public.ecr.aws", "nvcr.io"}

// pinLifetime is how long answers are used again, failures too: a commit that waits is planned in every reconcile.
const pinLifetime = 10 * time.Minute

// NewRegistries asks registries as kops does, with the credentials of Docker's configuration. It asks only the public ones and those
// that are named besides, because a manifest can name any image.
func NewRegistries(transport http.RoundTripper, others ...string) Registries {
	hosts := slices.Concat(publicRegistries, others)
	var mu sync.Mutex
	known := map[string]Pin{}
	since := time.Now()
	return func(ctx context.Context, images []string) map[string]Pin {
		pins := map[string]Pin{}
		var all errgroup.Group
		all.SetLimit(16) // a new cluster has some twenty images
		for _, image := range images {
			all.Go(func() error {
				mu.Lock()
				if time.Since(since) > pinLifetime {
					known = map[string]Pin{}
					since = time.Now()
				}
				pin, found := known[image]
				mu.Unlock()
				if !found {
					pin = fetchDigest(ctx, transport, hosts, image)
				}
				mu.Lock()
				defer mu.Unlock()
				if pins[image] = pin; ctx.Err() == nil {
					known[image] = pin
				}
				return nil
			})
		}
		_ = all.Wait() // failures are in the pins
		return pins
	}
}

// registryLimit bounds one lookup. kops asks for one image after the other, within the sandbox's time limit.
const registryLimit = 5 * time.Second

func fetchDigest(ctx context.Context, transport http.RoundTripper, hosts []string, image string) Pin {
	ref, err := name.NewTag(image)
	if err != nil {
		return Pin{Failure: err.Error()}
	}
	if !slices.Contains(hosts, ref.RegistryStr()) {
		return Pin{Failure: ref.RegistryStr() + " is not in QUORATE_CHECKSUM_HOSTS"}
	}
	ctx, cancel := context.WithTimeout(ctx, registryLimit)
	defer cancel()
	options := []remote.Option{remote.WithContext(ctx), remote.WithTransport(transport), remote.WithAuthFromKeychain(authn.DefaultKeychain)}
	if head, err := remote.Head(ref, options...); err == nil {
		return Pin{Digest: head.Digest.String()}
	}
	manifest, err := remote.Get(ref, options...) // some registries do not answer HEAD
	if err != nil {
		return Pin{Failure: err.Error()}
	}
	return Pin{Digest: manifest.Digest.String()}
}
