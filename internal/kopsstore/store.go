// Package kopsstore reads kops state stores, and stores Quorate's own documents beside the clusters in them.
//
// Start with [Buckets.Open], then [Read] (cluster.go). The stores of this package list objects that hold keys, secrets, tokens
// or etcd data, but refuse to read them. The exceptions are [ReadPrivateKeyset] and [Buckets.OpenUnrestricted], whose only
// caller is internal/kopskeys, and [OpenBackup], whose only caller is internal/etcdbackup.
package kopsstore

import (
	"context"
	"crypto/md5" //nolint:gosec // S3's entity tags are MD5
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awsapi"
)

// A Store is a tree of named objects.
type Store interface {
	// List returns the keys under a folder, sorted. An empty folder name means the whole store.
	List(ctx context.Context, folder string) ([]string, error)
	// Objects returns the objects whose keys start with prefix and sort after the key after, sorted by key. The prefix need not
	// end at a slash.
	Objects(ctx context.Context, prefix, after string) ([]Object, error)
	// Stat returns the metadata of one object. The error wraps [fs.ErrNotExist] if there is none.
	Stat(ctx context.Context, key string) (Object, error)
	// Read returns the content of an object. The error wraps [ErrSecret] for private keys, secrets and etcd backups.
	Read(ctx context.Context, key string) ([]byte, error)
	// Region returns the bucket's region, or "" for a local directory.
	Region() string
}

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

// ErrSecret means that a store refused to read an object because it holds secrets.
var ErrSecret = errors.New("it holds keys or secrets, and is not opened")

// secretFolders are where kops keeps private keys, secrets and the backups of etcd, which hold every secret
// of the cluster.
var secretFolders = []string{"/pki/private/", "/secrets/", "/backups/"}

// EtcdClusterSpecSuffix is the key suffix of the only object that kops writes into an etcd backup store. It holds the desired number of
// members and their etcd version.
const EtcdClusterSpecSuffix = "/control/etcd-cluster-spec"

// guardedStore wraps a store and refuses to read secrets. With a context from [WithSnapshot], it sends each request only once and
// reuses the response.
type guardedStore struct {
	Store
	url string
}

func (c guardedStore) Read(ctx context.Context, key string) ([]byte, error) {
	// nodeupconfig.yaml is in a folder named after its instance group, which may be called "secrets" or "backups".
	isExempt := strings.HasSuffix(key, EtcdClusterSpecSuffix) || path.Base(key) == "nodeupconfig.yaml"
	for _, folder := range secretFolders {
		if strings.Contains("/"+path.Clean(key), folder) && !isExempt {
			return nil, fmt.Errorf("read %s: %w", key, ErrSecret)
		}
	}

	return requestOnce(ctx, "read "+c.url+key, func() ([]byte, error) { return c.readListed(ctx, key) })
}

// DigestOf returns the [Object.Digest] that an object with this content has after a single-part upload to S3.
func DigestOf(data []byte) string {
	sum := md5.Sum(data) //nolint:gosec // S3's entity tags are MD5
	return hex.EncodeToString(sum[:])
}

// ReadPrivateKeyset reads the named keyset, including its private keys, from a cluster's folder. The caller must have the
// user's consent.
func ReadPrivateKeyset(ctx context.Context, s Store, cluster, name string) ([]byte, error) {
	return unguardedStore(s).Read(ctx, path.Join(cluster, "pki/private", name, "keyset.yaml"))
}

// unguardedStore returns the store that a [guardedStore] wraps, which also reads secrets.
func unguardedStore(s Store) Store {
	if c, ok := s.(guardedStore); ok {
		return c.Store
	}
	return s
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
		return guardedStore{localStore{os.DirFS(strings.TrimPrefix(url, "file://"))}, folderURL(url)}, nil
	}

	name, prefix, _ := strings.Cut(rest, "/")
	client, err := b.clientFor(ctx, name)
	if err != nil {
		return nil, err
	}
	return guardedStore{bucket{client, name, strings.Trim(prefix, "/")}, folderURL(url)}, nil
}

// ResolvePath returns the store and the key for the path of a state store file. A relative path is in home, the cluster's folder.
// A URL, such as that of an external etcd backup store, is opened with stores.
func ResolvePath(ctx context.Context, stores Opener, home Store, path string) (Store, string, error) {
	scheme, rest, isURL := strings.Cut(path, "://")
	if !isURL {
		return home, path, nil
	}
	bucket, key, _ := strings.Cut(rest, "/")
	store, err := stores.Open(ctx, scheme+"://"+bucket+"/")
	return store, key, err
}

// clientFor returns an S3 client for the region of the named bucket, which it resolves on first use.
func (b *Buckets) clientFor(ctx context.Context, name string) (*s3.Client, error) {
	b.mu.Lock()
	if b.locations[name] == nil {
		b.locations[name] = &location{lock: make(chan struct{}, 1)}
	}
	entry := b.locations[name]
	b.mu.Unlock()

	select {
	case entry.lock <- struct{}{}: // tried on its own first, so that a known bucket can be opened even after ctx has ended
	default:
		select {
		case entry.lock <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer func() { <-entry.lock }()

	if entry.client != nil {
		return entry.client, nil
	}

	clients, err := b.load(ctx, b.region)
	if err != nil {
		return nil, err
	}
	region, err := requestOnce(ctx, "locate "+name, func() (string, error) { return awsapi.BucketRegion(ctx, clients.S3, name) })
	if err != nil {
		return nil, err
	}
	if region != b.region {
		if clients, err = b.load(ctx, region); err != nil {
			return nil, err
		}
	}

	entry.client = clients.S3
	return clients.S3, nil
}

// localStore is a [Store] in a local directory.
type localStore struct{ root fs.FS }

func (localStore) Region() string { return "" }

func (f localStore) List(_ context.Context, below string) ([]string, error) {
	var keys []string
	err := fs.WalkDir(f.root, path.Clean("./"+below), func(name string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) && name != "." {
			return nil
		}
		if err == nil && !entry.IsDir() {
			keys = append(keys, filepath.ToSlash(name))
		}
		return err
	})
	slices.Sort(keys)
	return keys, err
}

func (f localStore) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	// The prefix may end in the middle of a name, so the whole folder of such a name is listed.
	keys, err := f.List(ctx, path.Dir(prefix+"x"))
	var found []Object
	for _, key := range keys {
		if strings.HasPrefix(key, prefix) && key > after {
			o := Object{Key: key}
			if info, err := fs.Stat(f.root, key); err == nil {
				o.Size = info.Size()
			}
			found = append(found, o)
		}
	}
	return found, err
}

func (f localStore) Stat(_ context.Context, key string) (Object, error) {
	_, err := fs.Stat(f.root, key)
	return Object{Key: key}, err
}

func (f localStore) Read(_ context.Context, key string) ([]byte, error) {
	return fs.ReadFile(f.root, key)
}

// bucket is a [Store] under a prefix of an S3 bucket.
type bucket struct {
	client       *s3.Client
	name, prefix string
}

func (b bucket) Region() string { return b.client.Options().Region }

func (b bucket) List(ctx context.Context, below string) ([]string, error) {
	objects, err := b.Objects(ctx, strings.TrimPrefix(path.Clean(below)+"/", "./"), "")
	var keys []string
	for _, o := range objects {
		keys = append(keys, o.Key)
	}
	return keys, err
}

// Objects relies on S3 to return the objects sorted by key.
func (b bucket) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	in := &s3.ListObjectsV2Input{Bucket: aws.String(b.name), Prefix: aws.String(b.fullKey(prefix))}
	if after != "" {
		in.StartAfter = aws.String(b.fullKey(after))
	}
	listed, err := awsapi.CollectPages(ctx, s3.NewListObjectsV2Paginator(b.client, in),
		func(p *s3.ListObjectsV2Output) []s3types.Object { return p.Contents })
	if err != nil {
		return nil, b.wrapError("list", prefix, err)
	}

	var found []Object
	for _, o := range listed {
		key := strings.TrimPrefix(strings.TrimPrefix(aws.ToString(o.Key), b.prefix), "/")
		found = append(found, Object{key, strings.Trim(aws.ToString(o.ETag), `"`), aws.ToTime(o.LastModified), aws.ToInt64(o.Size)})
	}
	return found, nil
}

// Folders returns the names of a store's top-level folders, with one request per thousand. It returns none for a local store.
func Folders(ctx context.Context, s Store) ([]string, error) {
	b, isBucket := unguardedStore(s).(bucket)
	if !isBucket {
		return nil, nil
	}

	in := &s3.ListObjectsV2Input{Bucket: aws.String(b.name), Prefix: aws.String(b.fullKey("")), Delimiter: aws.String("/")}
	listed, err := awsapi.CollectPages(ctx, s3.NewListObjectsV2Paginator(b.client, in),
		func(p *s3.ListObjectsV2Output) []s3types.CommonPrefix { return p.CommonPrefixes })
	if err != nil {
		return nil, b.wrapError("list", "", err)
	}

	var names []string
	for _, p := range listed {
		names = append(names, path.Base(aws.ToString(p.Prefix)))
	}
	return names, nil
}

// fullKey prepends the store's prefix to a key. Unlike [path.Join], it keeps a trailing slash.
func (b bucket) fullKey(name string) string { return strings.TrimPrefix(b.prefix+"/"+name, "/") }

func (b bucket) Stat(ctx context.Context, key string) (Object, error) {
	out, err := b.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: aws.String(b.name), Key: aws.String(b.fullKey(key))})
	if err != nil {
		return Object{}, b.wrapError("list", key, wrapNotExist(err))
	}
	return Object{
		Key:          key,
		Digest:       strings.Trim(aws.ToString(out.ETag), `"`),
		LastModified: aws.ToTime(out.LastModified),
	}, nil
}

// wrapNotExist makes S3's errors for a missing object match [fs.ErrNotExist]. A HEAD response has no body, so its code is
// NotFound instead of NoSuchKey.
func wrapNotExist(err error) error {
	if code := awsapi.Code(err); code == "NoSuchKey" || code == "NotFound" {
		return fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return err
}

// MaxObject is the size in bytes of the largest object that is read. It is far above the size of any manifest.
const MaxObject = 4 << 20

func (b bucket) Read(ctx context.Context, key string) ([]byte, error) {
	data, _, err := b.Get(ctx, key)
	return data, err
}

// Get returns the content of an object and its ETag.
func (b bucket) Get(ctx context.Context, key string) (data []byte, etag string, err error) {
	out, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String(b.name), Key: aws.String(b.fullKey(key))})
	if err != nil {
		return nil, "", b.wrapError("read", key, wrapNotExist(err))
	}
	defer out.Body.Close()

	data, err = io.ReadAll(http.MaxBytesReader(nil, out.Body, MaxObject))
	return data, aws.ToString(out.ETag), err
}

// wrapError prefixes an error with the operation and the object's URL.
func (b bucket) wrapError(verb, key string, err error) error {
	return fmt.Errorf("%s s3://%s/%s: %w", verb, b.name, b.fullKey(key), err)
}
