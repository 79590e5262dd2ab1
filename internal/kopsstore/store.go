// Package kopsstore reads kops state stores, and stores Quorate's own documents beside the clusters in them.
//
// Start with [Buckets.Open], then [Read] (cluster.go). The stores of this package list objects that hold keys, secrets, tokens
// or etcd data, but refuse to read them. The exceptions are [ReadPrivateKeyset] and [Buckets.OpenUnrestricted], whose only
// caller is internal/kopskeys, [OpenBackup], whose only caller is internal/etcdbackup, and [Buckets.UnguardedClient], with
// which apply/resource writes kops's files.
package kopsstore

import (
	"context"
	"crypto/md5" //nolint:gosec // S3's entity tags are MD5
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
)

// A Store is a tree of named objects.
type Store interface {
	// List returns the keys under a folder, sorted. An empty folder name means the whole store.
	List(ctx context.Context, folder string) ([]string, error)
	// Objects returns the objects whose keys start with prefix and sort after the key after, sorted by key. The prefix need not
	// end at a slash.
	Objects(ctx context.Context, prefix, after string) ([]Object, error)
	// Stat returns the metadata of one object. The error wraps [io/fs.ErrNotExist] if there is none.
	Stat(ctx context.Context, key string) (Object, error)
	// Read returns the content of an object. The error wraps [ErrSecret] for private keys, secrets and etcd backups.
	Read(ctx context.Context, key string) ([]byte, error)
	// Region returns the bucket's region, or "" for a local directory.
	Region() string
}

// isInRange reports whether [Store.Objects] selects a key.
func isInRange(key, prefix, after string) bool { return strings.HasPrefix(key, prefix) && key > after }

// An Object is the metadata of a stored object.
type Object struct {
	Key string
	// Digest is the S3 ETag without quotes. That is usually the content's MD5 in hexadecimal, but may be any text. It is empty
	// in a local store.
	Digest string
	// LastModified is the time of the last write. It is zero in a local store.
	LastModified time.Time
	// Size is in bytes. It is set by Objects, but not by Stat.
	Size int64
}

// DigestOf returns the [Object.Digest] that an object with this content has after a single-part upload to S3.
func DigestOf(data []byte) string {
	sum := md5.Sum(data) //nolint:gosec // S3's entity tags are MD5
	return hex.EncodeToString(sum[:])
}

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
		return guard(localStore{root: os.DirFS(dir)}, folderURL(url)), nil
	}

	name, prefix, _ := strings.Cut(rest, "/")
	client, err := b.clientFor(ctx, name)
	if err != nil {
		return nil, err
	}

	store := bucket{client: client, name: name, prefix: strings.Trim(prefix, "/")}
	return guard(store, folderURL(url)), nil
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

// UnguardedClient returns the S3 client for the region of a bucket. Unlike a [Store], it can write any object, and read secrets.
func (b *Buckets) UnguardedClient(ctx context.Context, bucket string) (*s3.Client, error) {
	return b.clientFor(ctx, bucket)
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
