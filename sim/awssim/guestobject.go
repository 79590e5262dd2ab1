package awssim

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// objectRequest names an object by its URL, s3://BUCKET/KEY, in the region where its bucket is.
func (w *world) objectRequest(url string) (s3Request, error) {
	bucket, key, found := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
	if !strings.HasPrefix(url, "s3://") || !found {
		return s3Request{}, fmt.Errorf("%q names no object of S3", url)
	}
	b, err := w.anyBucket(bucket)
	if err != nil {
		return s3Request{}, err
	}
	return s3Request{Region: b.Region, Bucket: bucket, Key: key}, nil
}

// readObject reads an object for the software of an instance.
func (r *Region) readObject(url string) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.world.objectRequest(url)
	if err != nil {
		return nil, err
	}
	answer, err := r.world.getObject(in)
	if refusal, ok := errors.AsType[*apiError](err); ok && refusal.Code == "NoSuchKey" {
		return nil, &fs.PathError{Op: "read", Path: url, Err: fs.ErrNotExist}
	}
	return []byte(answer.data), err
}

// writeObject writes an object for the software of an instance.
func (r *Region) writeObject(url string, data []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.world.objectRequest(url)
	if err != nil {
		return err
	}
	in.Body = data
	_, err = r.world.putObject(in)
	r.changed()
	return err
}
