package awssim

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// objectRequest converts a URL of the form s3://BUCKET/KEY into a request to the bucket's region.
func (w *world) objectRequest(url string) (s3Request, error) {
	bucket, key, found := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
	if !strings.HasPrefix(url, "s3://") || !found {
		return s3Request{}, fmt.Errorf("%q names no object of S3", url)
	}
	b, err := w.bucketInAnyRegion(bucket)
	if err != nil {
		return s3Request{}, err
	}
	return s3Request{Region: b.Region, Bucket: bucket, Key: key}, nil
}

// ReadObject reads an S3 object by URL, for a guest or a test.
func (r *Region) ReadObject(url string) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.world.objectRequest(url)
	if err != nil {
		return nil, err
	}
	response, err := r.world.getObject(in)
	if apiErr, ok := errors.AsType[*apiError](err); ok && apiErr.Code == "NoSuchKey" {
		return nil, &fs.PathError{Op: "read", Path: url, Err: fs.ErrNotExist}
	}
	return []byte(response.data), err
}

// WriteObject writes an S3 object by URL, for a guest or a test.
func (r *Region) WriteObject(url string, data []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.world.objectRequest(url)
	if err != nil {
		return err
	}
	in.Body = data
	_, err = r.world.putObject(in)
	r.afterChange()
	return err
}

// ListObjects lists S3 objects by URL, for a guest or a test. It returns nil if the bucket does not exist.
func (r *Region) ListObjects(prefix string) (urls []string) {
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

// RemoveObject deletes an S3 object by URL, for a guest or a test.
func (r *Region) RemoveObject(url string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	in, err := r.world.objectRequest(url)
	if err == nil {
		_, err = r.world.deleteObject(in)
		r.afterChange()
	}
	return err
}
