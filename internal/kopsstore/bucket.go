package kopsstore

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// bucket is a [Store] under a prefix of an S3 bucket.
type bucket struct {
	client       *s3.Client
	name, prefix string
}

func (b bucket) Region() string { return b.client.Options().Region }

func (b bucket) List(ctx context.Context, folder string) ([]string, error) {
	prefix := strings.TrimPrefix(path.Clean(folder)+"/", "./")
	objects, err := b.Objects(ctx, prefix, "")
	if err != nil {
		return nil, err
	}

	var keys []string
	for _, object := range objects {
		keys = append(keys, object.Key)
	}
	return keys, nil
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
	for _, object := range listed {
		key := strings.TrimPrefix(aws.ToString(object.Key), b.prefix)
		found = append(found, Object{
			Key:          strings.TrimPrefix(key, "/"),
			Digest:       unquoteETag(aws.ToString(object.ETag)),
			LastModified: aws.ToTime(object.LastModified),
			Size:         aws.ToInt64(object.Size),
		})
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
		return Object{}, b.wrapError("read the metadata of", key, wrapNotExist(err))
	}

	return Object{
		Key:          key,
		Digest:       unquoteETag(aws.ToString(out.ETag)),
		LastModified: aws.ToTime(out.LastModified),
	}, nil
}

// wrapNotExist makes S3's errors for a missing object match [fs.ErrNotExist]. A HEAD response has no body, so its code is
// NotFound instead of NoSuchKey.
func wrapNotExist(err error) error {
	if code := awscall.Code(err); code == "NoSuchKey" || code == "NotFound" {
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
	if err != nil {
		return nil, "", b.wrapError("read", key, err)
	}
	return data, aws.ToString(out.ETag), nil
}

// wrapError prefixes an error with the operation and the object's URL.
func (b bucket) wrapError(verb, key string, err error) error {
	return fmt.Errorf("%s %s: %w", verb, b.objectURL(key), err)
}

func (b bucket) objectURL(key string) string { return "s3://" + b.name + "/" + b.fullKey(key) }

func unquoteETag(etag string) string { return strings.Trim(etag, `"`) }

// Versioning describes the bucket settings that decide whether old versions of Quorate's own documents are kept.
type Versioning struct {
	// Bucket and Prefix locate the folder .quorate.
	Bucket, Prefix string
	// Enabled is false if versioning is off or suspended. The fields below are then not read.
	Enabled bool
	// Expires reports that a lifecycle rule deletes the noncurrent versions of all objects under Prefix.
	Expires bool
	// HasRules reports that the bucket has a lifecycle configuration.
	HasRules bool
	// LegacyRules reports that its rules have a Prefix instead of a Filter. S3 rejects a mix of the two.
	LegacyRules bool
	// TransitionsSmallObjects reports that the configuration has the setting varies_by_storage_class, which is not the default.
	TransitionsSmallObjects bool
}

// ReadVersioning reads the settings of the bucket that has the folder of a cluster, given as an s3:// URL.
func (b *Buckets) ReadVersioning(ctx context.Context, cluster string) (Versioning, error) {
	location, isS3 := strings.CutPrefix(topology.DocumentURL(cluster, ""), "s3://")
	if !isS3 {
		return Versioning{}, fmt.Errorf("%s is not in a bucket", cluster)
	}

	var settings Versioning
	settings.Bucket, settings.Prefix, _ = strings.Cut(location, "/")
	client, err := b.clientFor(ctx, settings.Bucket)
	if err != nil {
		return Versioning{}, err
	}

	versioning, err := client.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: aws.String(settings.Bucket)})
	if err != nil {
		return Versioning{}, fmt.Errorf("read the versioning of s3://%s: %w", settings.Bucket, err)
	}
	settings.Enabled = versioning.Status == s3types.BucketVersioningStatusEnabled
	if !settings.Enabled {
		return settings, nil
	}

	lifecycle, err := client.GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{
		Bucket: aws.String(settings.Bucket),
	})
	if awscall.Code(err) == "NoSuchLifecycleConfiguration" {
		return settings, nil
	}
	if err != nil {
		return Versioning{}, fmt.Errorf("read the lifecycle rules of s3://%s: %w", settings.Bucket, err)
	}

	settings.HasRules = true
	for _, rule := range lifecycle.Rules {
		if expiresOldVersions(rule, settings.Prefix) {
			settings.Expires = true
		}
		if rule.Filter == nil {
			settings.LegacyRules = true
		}
	}

	minimumSize := lifecycle.TransitionDefaultMinimumObjectSize
	settings.TransitionsSmallObjects = minimumSize == s3types.TransitionDefaultMinimumObjectSizeVariesByStorageClass
	return settings, nil
}

// expiresOldVersions reports whether a lifecycle rule deletes the noncurrent versions of all objects under the prefix.
func expiresOldVersions(rule s3types.LifecycleRule, prefix string) bool {
	if rule.Status != s3types.ExpirationStatusEnabled || rule.NoncurrentVersionExpiration == nil {
		return false
	}
	if rule.Filter == nil {
		return strings.HasPrefix(prefix, aws.ToString(rule.Prefix)) //nolint:staticcheck // older buckets still have such rules
	}
	return selectsAll(*rule.Filter, prefix)
}

// selectsAll reports whether a lifecycle filter matches all of Quorate's documents under a prefix. These have no tags, and may
// have any size.
func selectsAll(filter s3types.LifecycleRuleFilter, prefix string) bool {
	if and := filter.And; and != nil {
		if len(and.Tags) > 0 {
			return false
		}
		filter = s3types.LifecycleRuleFilter{
			Prefix:                and.Prefix,
			ObjectSizeGreaterThan: and.ObjectSizeGreaterThan,
			ObjectSizeLessThan:    and.ObjectSizeLessThan,
		}
	}

	if filter.Tag != nil {
		return false
	}
	if aws.ToInt64(filter.ObjectSizeGreaterThan) > 0 || aws.ToInt64(filter.ObjectSizeLessThan) > 0 {
		return false
	}
	return strings.HasPrefix(prefix, aws.ToString(filter.Prefix))
}
