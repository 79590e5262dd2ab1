package kopsstore

import (
	"context"
	"errors"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// OpenBackup streams an object of an etcd backup, which holds every Secret of its cluster. Only internal/etcdbackup calls it.
// The error wraps [io/fs.ErrNotExist] if there is no such object.
func OpenBackup(ctx context.Context, s Store, key string) (io.ReadCloser, error) {
	switch s := unguardedStore(s).(type) {
	case localStore:
		return s.root.Open(key)
	case bucket:
		out, err := s.client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String(s.name), Key: aws.String(s.fullKey(key))})
		if err != nil {
			return nil, s.wrapError("read", key, wrapNotExist(err))
		}
		return out.Body, nil
	}
	return nil, errors.New("this store holds no backups")
}
