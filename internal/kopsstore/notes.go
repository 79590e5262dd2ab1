package kopsstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Notes are small objects of our own, in the folder .quorate beside those of the clusters: kops never reads there,
// and deletes no cluster in whose own folder there is a file that it does not know.
type Notes interface {
	// List gives what is below a prefix, sorted by key.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Get gives a note with the tag that tells this state of it from all others; [fs.ErrNotExist] if it is not there.
	Get(ctx context.Context, key string) (data []byte, tag string, err error)
	// Put writes a note if it still is as it was when it had the tag; [fs.ErrExist] if it is not. No tag means that
	// there must be none yet, and [Whatever] that anything may be there.
	Put(ctx context.Context, key string, data []byte, tag string) (newTag string, err error)
	// Delete succeeds for what is not there.
	Delete(ctx context.Context, key string) error
}

// Whatever is the tag of notes that are written over whatever is there.
const Whatever = "*"

// Notes opens those beside the folder of a cluster, which is a URL as [Buckets.Open] takes it. They can be written if
// the clients can write.
func (b *Buckets) Notes(ctx context.Context, cluster string) (Notes, error) {
	return b.Unguarded(ctx, topology.Beside(cluster)+"/.quorate")
}

// Unguarded opens a folder of a bucket so that all in it can be read and written, keys and secrets too.
func (b *Buckets) Unguarded(ctx context.Context, url string) (Notes, error) {
	rest, isS3 := strings.CutPrefix(url, "s3://")
	if !isS3 {
		return nil, fmt.Errorf("%s is no folder of a bucket, and nothing is written elsewhere", url)
	}
	name, folder, _ := strings.Cut(rest, "/")
	client, err := b.client(ctx, name)
	if err != nil {
		return nil, err
	}
	return bucketNotes{bucket{client, name, strings.TrimPrefix(path.Clean(folder), "/")}}, nil
}

// A Note is one of them.
type Note struct {
	Notes
	Key string
}

// Read is [Notes.Get].
func (n Note) Read(ctx context.Context) (data []byte, tag string, err error) {
	return n.Get(ctx, n.Key)
}

// Write is [Notes.Put].
func (n Note) Write(ctx context.Context, data []byte, tag string) (newTag string, err error) {
	return n.Put(ctx, n.Key, data, tag)
}

type bucketNotes struct{ bucket }

func (n bucketNotes) List(ctx context.Context, prefix string) ([]Object, error) {
	return n.Objects(ctx, prefix, "")
}

func (n bucketNotes) Put(ctx context.Context, key string, data []byte, tag string) (string, error) {
	in := &s3.PutObjectInput{Bucket: aws.String(n.name), Key: aws.String(n.key(key)), Body: bytes.NewReader(data)}
	switch tag {
	case "":
		in.IfNoneMatch = aws.String("*")
	case Whatever:
	default:
		in.IfMatch = aws.String(tag)
	}
	out, err := n.client.PutObject(ctx, in)
	if err != nil {
		// 412 says that it is another, 409 that it is being written at this moment, and 404 that it is gone.
		if slices.Contains([]string{"PreconditionFailed", "ConditionalRequestConflict", "NoSuchKey"}, awsapi.Code(err)) {
			err = errors.Join(fs.ErrExist, err)
		}
		return "", n.failed("write", key, err)
	}
	return aws.ToString(out.ETag), nil
}

func (n bucketNotes) Delete(ctx context.Context, key string) error {
	_, err := n.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String(n.name), Key: aws.String(n.key(key))})
	if err != nil {
		return n.failed("delete", key, err)
	}
	return nil
}
