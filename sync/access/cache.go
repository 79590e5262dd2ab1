package access

import (
	"os"

	"github.com/quorate/quorate/internal/durable"
)

// maxAWSCacheBytes is enough for 1,000 clusters with kops's default addons.
const maxAWSCacheBytes = 256 << 20

// newAWSCache returns the cache for state store objects and launch template versions. With a simulated AWS the cache is in memory
// only, so that no other process reads its entries.
func newAWSCache(e Environment) *durable.Cache {
	if e.HTTP != nil {
		return &durable.Cache{}
	}
	cache := newUserCache("aws")
	cache.MaxBytes = maxAWSCacheBytes
	return cache
}

// cacheOf returns the AWS cache scoped to the endpoint and the cluster's role, so that one role cannot see what only another may
// read.
func (a *Accounts) cacheOf(cluster string) durable.EncryptedCache {
	return durable.EncryptedCache{Cache: a.immutable, Scope: os.Getenv("AWS_ENDPOINT_URL") + " " + a.awsOptions(cluster, "").RoleARN}
}
