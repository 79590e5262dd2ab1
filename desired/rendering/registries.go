package rendering

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// Placeholder stands for a digest that is not known yet; see [Request.Mark].
const Placeholder = "sha256:0000000000000000000000000000000000000000000000000000000000000000"

// A Lookup asks for the digests of images. Only Hosts are asked: manifests are untrusted input, and can name any image.
type Lookup struct{ Images, Hosts []string }

// A Pin is the digest of an image, or why there is none.
type Pin struct{ Digest, Failure string }

// Registries give a pin for each of the images, and possibly for others.
type Registries func(ctx context.Context, images []string) (map[string]Pin, error)

// public are the registries that kops 1.36.2 takes images from for AWS, and that answer without credentials.
var public = []string{"registry.k8s.io", "index.docker.io", "quay.io", "ghcr.io", "public.ecr.aws", "nvcr.io"}

// pinsLast is how long answers are used again, failures too: a commit that waits is planned in every reconcile.
const pinsLast = 10 * time.Minute

// Registries asks the public registries and those that are named besides, all at once. The environment of that process
// has proxies, certificates and the place of Docker's configuration.
func (r *Renderer) Registries(environment []string, others ...string) Registries {
	var mu sync.Mutex
	known, since := map[string]Pin{}, time.Now()
	return func(ctx context.Context, images []string) (map[string]Pin, error) {
		if len(images) == 0 { // a cluster without new images waits for no other's
			return map[string]Pin{}, nil
		}
		mu.Lock()
		defer mu.Unlock()
		if time.Since(since) > pinsLast {
			known, since = map[string]Pin{}, time.Now()
		}
		images = slices.DeleteFunc(slices.Clone(images), func(image string) bool { return known[image] != Pin{} })
		var err error
		if len(images) > 0 {
			err = r.call(ctx, "", "digests", environment, Lookup{images, slices.Concat(public, others)}, &known)
		}
		return maps.Clone(known), err
	}
}
