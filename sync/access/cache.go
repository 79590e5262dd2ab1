package access

import (
	"cmp"
	"os"

	"github.com/quorate/quorate/internal/durable"
)

// maxAWSCacheBytes is enough for 1,000 clusters with kops's default addons.
const maxAWSCacheBytes = 256 << 20

// newAWSCache holds objects of state stores and versions of launch templates. A replaced AWS shares none with other processes.
func newAWSCache(e Environment) *durable.Cache {
	if e.HTTP != nil {
		return &durable.Cache{}
	}
	cache := newUserCache("aws")
	cache.MaxBytes = maxAWSCacheBytes
	return cache
}

// cacheOf keeps a role from seeing what only another one may read.
func (p *Provider) cacheOf(cluster string) durable.SealedCache {
	return durable.SealedCache{Cache: p.immutable, Scope: os.Getenv("AWS_ENDPOINT_URL") + " " + cmp.Or(p.cfg.Roles[cluster], p.cfg.Role)}
}
