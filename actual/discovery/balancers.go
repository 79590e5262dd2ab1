package discovery

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/topology"
)

// foreignTagsMaxAge is how long a cluster may overlook a load balancer that a user has retagged to be that cluster's.
const foreignTagsMaxAge = time.Minute

// Balancers is the listing of load balancers and target groups that the clusters of one account and region share. ELB cannot
// filter by tag and allows ten requests a second, so without it the requests for clusters in one VPC would grow with the square of
// their number. A cluster's own resources are always read after its observation began. It is safe for concurrent use.
type Balancers struct {
	loadBalancers *sharedList[elbtypes.LoadBalancer]
	targetGroups  *sharedList[elbtypes.TargetGroup]

	mu         sync.Mutex
	tags       map[string]topology.Tags // by ARN
	tagsExpire time.Time
}

// NewBalancers returns an empty listing. It makes no request.
func NewBalancers() *Balancers {
	return &Balancers{
		loadBalancers: newSharedList[elbtypes.LoadBalancer](),
		targetGroups:  newSharedList[elbtypes.TargetGroup](),
	}
}

// saveTags keeps the tags of a resource for the other clusters. All saved tags expire together.
func (b *Balancers) saveTags(arn string, tags topology.Tags) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if now := time.Now(); now.After(b.tagsExpire) {
		b.tags = map[string]topology.Tags{}
		b.tagsExpire = now.Add(foreignTagsMaxAge)
	}
	b.tags[arn] = maps.Clone(tags)
}

// foreignTags returns the saved tags of a resource, if none of them mentions the cluster. A resource without tags may be the
// cluster's, because AWS can show a new resource before its tags.
func (b *Balancers) foreignTags(arn, cluster string) (tags topology.Tags, isForeign bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	tags = b.tags[arn]
	if len(tags) == 0 || time.Now().After(b.tagsExpire) {
		return nil, false
	}

	for key, value := range tags {
		if strings.Contains(key, cluster) || strings.Contains(value, cluster) {
			return nil, false
		}
	}
	return maps.Clone(tags), true
}

// A sharedList answers all callers that wait at the same time with one listing. Unlike singleflight, it never gives a caller a
// listing that was already in progress, which could lack what that caller has just created.
type sharedList[T any] struct {
	// started counts the listings that have begun.
	started atomic.Int64

	// lock guards the fields below. It is a channel, so that a caller can stop waiting.
	lock chan struct{}
	// latest is the number of the listing that returned items and err.
	latest int64
	items  []T
	err    error
}

func newSharedList[T any]() *sharedList[T] {
	return &sharedList[T]{lock: make(chan struct{}, 1)}
}

// get returns a shallow copy of a listing that began after get was called. If there is none, it calls list.
func (s *sharedList[T]) get(ctx context.Context, list func() ([]T, error)) ([]T, error) {
	startedBefore := s.started.Load()
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if s.latest > startedBefore {
		return slices.Clone(s.items), s.err
	}

	number := s.started.Add(1)
	items, err := list()
	if ctx.Err() != nil {
		return nil, ctx.Err() // the other callers must not fail because this one has given up
	}

	s.latest = number
	s.items = items
	s.err = err
	return slices.Clone(items), err
}
