package main

import (
	"context"
	"slices"
	"sync"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/desired/rendering"
)

// digests asks registries as kops does: with its library, and with the credentials of Docker's configuration.
func digests(ctx context.Context, lookup rendering.Lookup) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, rendering.FetchLimit)
	defer cancel()
	pins := map[string]rendering.Pin{}
	var mu sync.Mutex
	var all errgroup.Group
	all.SetLimit(16) // a new cluster has some twenty images
	for _, image := range lookup.Images {
		all.Go(func() error {
			pin := pinOf(ctx, image, lookup.Hosts)
			mu.Lock()
			defer mu.Unlock()
			pins[image] = pin
			return nil
		})
	}
	return pins, all.Wait()
}

func pinOf(ctx context.Context, image string, hosts []string) (pin rendering.Pin) {
	ref, err := name.ParseReference(image)
	if err == nil && !slices.Contains(hosts, ref.Context().RegistryStr()) {
		return rendering.Pin{Failure: ref.Context().RegistryStr() + " is not in QUORATE_CHECKSUM_HOSTS"}
	}
	if pin.Digest, err = crane.Digest(image, crane.WithContext(ctx)); err != nil {
		pin.Failure = err.Error()
	}
	return pin
}
