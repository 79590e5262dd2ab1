package kopsstore

import (
	"context"
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// OpenBackup streams an object of an etcd backup, which holds every Secret of its cluster. Only internal/etcdbackup calls it.
// The error wraps [io/fs.ErrNotExist] if there is no such object.
func OpenBackup(ctx context.Context, s Store, key string) (io.ReadCloser, error) {
	switch store := unguardedStore(s).(type) {
	case localStore:
		return store.root.Open(key)
	case bucket:
		out, err := store.client.GetObject(ctx, &s3.GetObjectInput{
			Bucket: aws.String(store.name),
			Key:    aws.String(store.fullKey(key)),
		})
		if err != nil {
			return nil, store.wrapError("read", key, wrapNotExist(err))
		}
		return out.Body, nil
	default:
		return nil, fmt.Errorf("read %s: backups can only be read from a bucket or a directory", key)
	}
}
