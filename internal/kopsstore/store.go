// Package kopsstore answers one question: what does a kops state store say of a cluster?
//
// Start with [Buckets.Open], then [Read] (cluster.go). Objects that hold keys, secrets, tokens or the data of etcd are listed
// and never opened: the stores of this package refuse. The exceptions are [ReadPrivateKeyset] and [Buckets.Unguarded],
// whose only caller is internal/kopskeys, and [OpenBackup], whose only caller is internal/etcdbackup.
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
	// List gives the keys below a folder, sorted; an empty one means all.
	List(ctx context.Context, folder string) ([]string, error)
	// Objects gives what is below a prefix, which is any text that keys begin with, and comes after a key;
	// sorted by key.
	Objects(ctx context.Context, prefix, after string) ([]Object, error)
	// Stat gives one object; that it is not there is [fs.ErrNotExist].
	Stat(ctx context.Context, key string) (Object, error)
	// Read refuses with [ErrSecret] what only the cluster itself may open.
	Read(ctx context.Context, key string) ([]byte, error)
	// Region is that of the bucket; empty for a local folder.
	Region() string
}

// An Object is known without being opened.
type Object struct {
	Key string
	// Digest is the MD5 of what is in it, in hexadecimal, where the store tells; other objects may have any text.
	Digest string
	// Changed is when it was written last; zero where the store does not tell.
	Changed time.Time
	// Size is in bytes. Only listings tell it.
	Size int64
}

// ErrSecret says that an object was not opened.
var ErrSecret = errors.New("it holds keys or secrets, and is not opened")

// secretFolders are where kops keeps private keys, secrets and the backups of etcd, which hold every secret
// of the cluster.
var secretFolders = []string{"/pki/private/", "/secrets/", "/backups/"}

// ClusterSpec is how the one object among the backups of etcd ends that kops writes: how many members there are
// to be, and of which version.
const ClusterSpec = "/control/etcd-cluster-spec"

// closed is a store that does not open secrets. It uses the snapshot of a context; see [WithSnapshot].
type closed struct {
	Store
	url string
}

func (c closed) Read(ctx context.Context, key string) ([]byte, error) {
	for _, folder := range secretFolders {
		if strings.Contains("/"+path.Clean(key), folder) && !strings.HasSuffix(key, ClusterSpec) && path.Base(key) != "nodeupconfig.yaml" { // a group may have any name
			return nil, fmt.Errorf("read %s: %w", key, ErrSecret)
		}
	}
	return askOnce(ctx, "read "+c.url+key, func() ([]byte, error) { return c.readListed(ctx, key) })
}

// DigestOf is the [Object.Digest] of a content: S3's entity tag of an object that was written at once.
func DigestOf(data []byte) string {
	sum := md5.Sum(data) //nolint:gosec // S3's entity tags are MD5
	return hex.EncodeToString(sum[:])
}

// ReadPrivateKeyset opens a keyset with its private keys, in the folder of a cluster.
// Its caller was told by a user that it may.
func ReadPrivateKeyset(ctx context.Context, s Store, cluster, name string) ([]byte, error) {
	return opened(s).Read(ctx, path.Join(cluster, "pki/private", name, "keyset.yaml"))
}

// opened is the store that refuses nothing.
func opened(s Store) Store {
	if c, ok := s.(closed); ok {
		return c.Store
	}
	return s
}

// Load makes clients for a region.
type Load func(ctx context.Context, region string) (awsapi.Clients, error)

// Buckets opens stores, and asks for each bucket only once where it is.
type Buckets struct {
	region string
	load   Load

	mu    sync.Mutex
	homes map[string]*location
}

// A location has a lock of its own, so that a bucket which does not answer delays no other.
type location struct {
	lock   chan struct{}
	client *s3.Client
}

// NewBuckets makes no call. The region is that of the cluster, where its bucket most likely is.
func NewBuckets(region string, load Load) *Buckets {
	return &Buckets{region: region, load: load, homes: map[string]*location{}}
}

// Open opens s3://bucket/prefix, file:///folder or a path. The bucket may be in any region.
func (b *Buckets) Open(ctx context.Context, url string) (Store, error) {
	rest, isS3 := strings.CutPrefix(url, "s3://")
	if !isS3 {
		return closed{folder{os.DirFS(strings.TrimPrefix(url, "file://"))}, folderURL(url)}, nil
	}
	name, prefix, _ := strings.Cut(rest, "/")
	client, err := b.client(ctx, name)
	if err != nil {
		return nil, err
	}
	return closed{bucket{client, name, strings.Trim(prefix, "/")}, folderURL(url)}, nil
}

// Place is the store and the key of a path of the topology. Backups of etcd can be outside of home, the folder of the cluster.
func Place(ctx context.Context, stores Opener, home Store, path string) (Store, string, error) {
	scheme, rest, elsewhere := strings.Cut(path, "://")
	if !elsewhere {
		return home, path, nil
	}
	bucket, key, _ := strings.Cut(rest, "/")
	store, err := stores.Open(ctx, scheme+"://"+bucket+"/")
	return store, key, err
}

func (b *Buckets) client(ctx context.Context, name string) (*s3.Client, error) {
	b.mu.Lock()
	if b.homes[name] == nil {
		b.homes[name] = &location{lock: make(chan struct{}, 1)}
	}
	at := b.homes[name]
	b.mu.Unlock()
	select {
	case at.lock <- struct{}{}:
	default:
		select { // a known bucket is opened also after ctx has ended
		case at.lock <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer func() { <-at.lock }()
	if at.client != nil {
		return at.client, nil
	}
	clients, err := b.load(ctx, b.region)
	if err != nil {
		return nil, err
	}
	home, err := askOnce(ctx, "locate "+name, func() (string, error) { return awsapi.BucketRegion(ctx, clients.S3, name) })
	if err != nil {
		return nil, err
	}
	if home != b.region {
		if clients, err = b.load(ctx, home); err != nil {
			return nil, err
		}
	}
	at.client = clients.S3
	return clients.S3, nil
}

type folder struct{ root fs.FS }

func (folder) Region() string { return "" }

func (f folder) List(_ context.Context, below string) ([]string, error) {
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

func (f folder) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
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

func (f folder) Stat(_ context.Context, key string) (Object, error) {
	_, err := fs.Stat(f.root, key)
	return Object{Key: key}, err
}

func (f folder) Read(_ context.Context, key string) ([]byte, error) { return fs.ReadFile(f.root, key) }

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

// Objects are sorted by S3.
func (b bucket) Objects(ctx context.Context, prefix, after string) ([]Object, error) {
	in := &s3.ListObjectsV2Input{Bucket: aws.String(b.name), Prefix: aws.String(b.key(prefix))}
	if after != "" {
		in.StartAfter = aws.String(b.key(after))
	}
	listed, err := awsapi.All(ctx, s3.NewListObjectsV2Paginator(b.client, in), func(p *s3.ListObjectsV2Output) []s3types.Object { return p.Contents })
	if err != nil {
		return nil, b.failed("list", prefix, err)
	}
	var found []Object
	for _, o := range listed {
		key := strings.TrimPrefix(strings.TrimPrefix(aws.ToString(o.Key), b.prefix), "/")
		found = append(found, Object{key, strings.Trim(aws.ToString(o.ETag), `"`), aws.ToTime(o.LastModified), aws.ToInt64(o.Size)})
	}
	return found, nil
}

// Folders lists the names of the folders directly in a store, with one request for each thousand. A local store has none.
func Folders(ctx context.Context, s Store) ([]string, error) {
	b, isBucket := opened(s).(bucket)
	if !isBucket {
		return nil, nil
	}
	in := &s3.ListObjectsV2Input{Bucket: aws.String(b.name), Prefix: aws.String(b.key("")), Delimiter: aws.String("/")}
	listed, err := awsapi.All(ctx, s3.NewListObjectsV2Paginator(b.client, in), func(p *s3.ListObjectsV2Output) []s3types.CommonPrefix { return p.CommonPrefixes })
	if err != nil {
		return nil, b.failed("list", "", err)
	}
	var names []string
	for _, p := range listed {
		names = append(names, path.Base(aws.ToString(p.Prefix)))
	}
	return names, nil
}

// key is the name in the bucket; unlike [path.Join] it keeps the slash at the end of a folder.
func (b bucket) key(name string) string { return strings.TrimPrefix(b.prefix+"/"+name, "/") }

func (b bucket) Stat(ctx context.Context, key string) (Object, error) {
	out, err := b.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: aws.String(b.name), Key: aws.String(b.key(key))})
	if err != nil {
		return Object{}, b.failed("list", key, absent(err))
	}
	return Object{Key: key, Digest: strings.Trim(aws.ToString(out.ETag), `"`), Changed: aws.ToTime(out.LastModified)}, nil
}

// absent lets S3's word for what is not there be the usual one. A HEAD has no body, and so a code of its own.
func absent(err error) error {
	if code := awsapi.Code(err); code == "NoSuchKey" || code == "NotFound" {
		return fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return err
}

// MaxObject is the size in bytes of the largest object that is read; far above any manifest.
const MaxObject = 4 << 20

func (b bucket) Read(ctx context.Context, key string) ([]byte, error) {
	data, _, err := b.Get(ctx, key)
	return data, err
}

// Get gives an object with its entity tag.
func (b bucket) Get(ctx context.Context, key string) (data []byte, tag string, err error) {
	out, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String(b.name), Key: aws.String(b.key(key))})
	if err != nil {
		return nil, "", b.failed("read", key, absent(err))
	}
	defer out.Body.Close()
	data, err = io.ReadAll(http.MaxBytesReader(nil, out.Body, MaxObject))
	return data, aws.ToString(out.ETag), err
}

func (b bucket) failed(verb, key string, err error) error {
	return fmt.Errorf("%s s3://%s/%s: %w", verb, b.name, b.key(key), err)
}
