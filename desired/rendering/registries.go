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

// A Pin is the digest of a container image, or the reason why it could not be resolved.
type Pin struct{ Digest, Failure string }

// Registries resolves container images to digests, and returns a pin for each image.
type Registries func(ctx context.Context, images []string) map[string]Pin

// ImageName returns the fully qualified name of a tagged image, such as index.docker.io/library/busybox:1 for busybox:1. It
// returns "" if image is not a valid name.
func ImageName(image string) string {
	tag, err := name.NewTag(image)
	if err != nil {
		return ""
	}
	return tag.Name()
}

// publicRegistries are the registries that kops 1.36.2 uses for clusters on AWS and that need no credentials.
var publicRegistries = []string{"registry.k8s.io", "index.docker.io", "quay.io", "ghcr.io", "public.ecr.aws", "nvcr.io"}

// pinLifetime is how long lookups are cached, including failed ones. Without it, every reconcile would repeat them while a commit
// waits to be applied.
const pinLifetime = 10 * time.Minute

// NewRegistries returns a caching resolver that queries registries as kops does, with the credentials in Docker's configuration.
// It contacts only the well-known public registries and extraHosts, because a manifest can name any image.
func NewRegistries(transport http.RoundTripper, extraHosts ...string) Registries {
	resolver := &digestResolver{
		transport:   transport,
		hosts:       slices.Concat(publicRegistries, extraHosts),
		cached:      map[string]Pin{},
		cachedSince: time.Now(),
	}
	return resolver.resolveAll
}

// A digestResolver looks up the digests of container images, and caches them. It is safe for concurrent use.
type digestResolver struct {
	transport http.RoundTripper
	hosts     []string

	mu          sync.Mutex
	cached      map[string]Pin
	cachedSince time.Time
}

// maxConcurrentLookups lets the twenty or so images of a new cluster be resolved in two rounds.
const maxConcurrentLookups = 16

func (r *digestResolver) resolveAll(ctx context.Context, images []string) map[string]Pin {
	resolved := make([]Pin, len(images))
	var lookups errgroup.Group
	lookups.SetLimit(maxConcurrentLookups)
	for i, image := range images {
		lookups.Go(func() error {
			resolved[i] = r.resolve(ctx, image)
			return nil
		})
	}
	_ = lookups.Wait() // failures are in the pins

	pins := map[string]Pin{}
	for i, image := range images {
		pins[image] = resolved[i]
	}
	return pins
}

func (r *digestResolver) resolve(ctx context.Context, image string) Pin {
	if pin, found := r.findCached(image); found {
		return pin
	}

	pin := fetchDigest(ctx, r.transport, r.hosts, image)

	// A canceled lookup says nothing about the image.
	if ctx.Err() == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.cached[image] = pin
	}
	return pin
}

// findCached returns the cached pin of an image. It first empties the cache if that is older than pinLifetime.
func (r *digestResolver) findCached(image string) (Pin, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if time.Since(r.cachedSince) > pinLifetime {
		clear(r.cached)
		r.cachedSince = time.Now()
	}
	pin, found := r.cached[image]
	return pin, found
}

// registryTimeout limits one lookup. kops looks up images one at a time, and all must fit within the sandbox's time limit.
const registryTimeout = 5 * time.Second

func fetchDigest(ctx context.Context, transport http.RoundTripper, hosts []string, image string) Pin {
	ref, err := name.NewTag(image)
	if err != nil {
		return Pin{Failure: err.Error()}
	}
	if !slices.Contains(hosts, ref.RegistryStr()) {
		return Pin{Failure: ref.RegistryStr() + " is not in QUORATE_CHECKSUM_HOSTS"}
	}

	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()

	options := []remote.Option{
		remote.WithContext(ctx),
		remote.WithTransport(transport),
		remote.WithAuthFromKeychain(authn.DefaultKeychain),
	}
	if head, err := remote.Head(ref, options...); err == nil {
		return Pin{Digest: head.Digest.String()}
	}

	// Some registries do not answer HEAD.
	manifest, err := remote.Get(ref, options...)
	if err != nil {
		return Pin{Failure: err.Error()}
	}
	return Pin{Digest: manifest.Digest.String()}
}
