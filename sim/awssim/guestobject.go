package awssim

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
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

// listObjectURLs lists objects for the software of an instance. A bucket that does not exist has none.
func (r *Region) listObjectURLs(prefix string) (urls []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.world.objectRequest(prefix)
	if err != nil {
		return nil
	}
	for key := range r.world.Buckets[in.Bucket].Objects {
		if strings.HasPrefix(key, in.Key) {
			urls = append(urls, "s3://"+in.Bucket+"/"+key)
		}
	}
	slices.Sort(urls)
	return urls
}

// removeObject deletes an object for the software of an instance.
func (r *Region) removeObject(url string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.world.objectRequest(url)
	if err == nil {
		_, err = r.world.deleteObject(in)
		r.changed()
	}
	return err
}
