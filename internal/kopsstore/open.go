package kopsstore

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
)

// ClientLoader is a function that creates the AWS clients for a region.
type ClientLoader func(ctx context.Context, region string) (awsapi.Clients, error)

// Buckets opens stores by URL. It resolves the region of each bucket only once.
type Buckets struct {
	region string
	load   ClientLoader

	mu        sync.Mutex
	locations map[string]*location
}

// A location caches the S3 client for one bucket's region. Each has its own lock, so that an unresponsive bucket does not delay
// others.
type location struct {
	// lock is a channel, so that a wait for it can be canceled.
	lock   chan struct{}
	client *s3.Client
}

// NewBuckets returns a Buckets without calling AWS. region is the cluster's region, where its bucket most likely is.
func NewBuckets(region string, load ClientLoader) *Buckets {
	return &Buckets{region: region, load: load, locations: map[string]*location{}}
}

// Open opens s3://bucket/prefix, file:///folder or a path. The bucket may be in any region.
func (b *Buckets) Open(ctx context.Context, url string) (Store, error) {
	rest, isS3 := strings.CutPrefix(url, "s3://")
	if !isS3 {
		dir := strings.TrimPrefix(url, "file://")
		return guardedStore{Store: localStore{root: os.DirFS(dir)}, url: folderURL(url)}, nil
	}

	name, prefix, _ := strings.Cut(rest, "/")
	client, err := b.clientFor(ctx, name)
	if err != nil {
		return nil, err
	}

	store := bucket{client: client, name: name, prefix: strings.Trim(prefix, "/")}
	return guardedStore{Store: store, url: folderURL(url)}, nil
}

// ResolvePath returns the store and the key for the path of a state store file. A relative path is in home, the cluster's folder.
// A URL, such as that of an external etcd backup store, is opened with stores.
func ResolvePath(ctx context.Context, stores Opener, home Store, file string) (Store, string, error) {
	scheme, rest, isURL := strings.Cut(file, "://")
	if !isURL {
		return home, file, nil
	}

	bucketName, key, _ := strings.Cut(rest, "/")
	store, err := stores.Open(ctx, scheme+"://"+bucketName+"/")
	if err != nil {
		return nil, "", err
	}
	return store, key, nil
}

// clientFor returns an S3 client for the region of the named bucket, which it resolves on first use.
func (b *Buckets) clientFor(ctx context.Context, name string) (*s3.Client, error) {
	entry := b.locationOf(name)
	if err := entry.acquire(ctx); err != nil {
		return nil, fmt.Errorf("wait for the region of bucket %s: %w", name, err)
	}
	defer entry.release()

	if entry.client != nil {
		return entry.client, nil
	}

	clients, err := b.load(ctx, b.region)
	if err != nil {
		return nil, fmt.Errorf("create a client for bucket %s: %w", name, err)
	}
	region, err := requestOnce(ctx, "locate "+name, func() (string, error) {
		return awsapi.BucketRegion(ctx, clients.S3, name)
	})
	if err != nil {
		return nil, err
	}

	if region != b.region {
		clients, err = b.load(ctx, region)
		if err != nil {
			return nil, fmt.Errorf("create a client for bucket %s in %s: %w", name, region, err)
		}
	}

	entry.client = clients.S3
	return clients.S3, nil
}

// locationOf returns the cache entry of the named bucket, and adds it on first use.
func (b *Buckets) locationOf(name string) *location {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.locations[name] == nil {
		b.locations[name] = &location{lock: make(chan struct{}, 1)}
	}
	return b.locations[name]
}

// acquire takes the lock, or fails if ctx ends during the wait.
func (l *location) acquire(ctx context.Context) error {
	// A free lock is always taken, so that a known bucket can be opened even after ctx has ended.
	select {
	case l.lock <- struct{}{}:
		return nil
	default:
	}

	select {
	case l.lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *location) release() { <-l.lock }
