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
	"strings"
	"time"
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
