package kopsstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// Notes stores Quorate's own small documents in the .quorate folder, beside the clusters' folders. kops never reads that
// folder. The documents cannot be in a cluster's folder, because kops refuses to delete a cluster whose folder has unknown
// files.
type Notes interface {
	// List returns the objects under a prefix, sorted by key.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Get returns a document and its ETag. The error wraps [fs.ErrNotExist] if there is no such document.
	Get(ctx context.Context, key string) (data []byte, tag string, err error)
	// Put writes a document if its current ETag is tag, and returns the new ETag. Otherwise the error wraps [fs.ErrExist]. An
	// empty tag requires that the document does not exist, and [AnyETag] writes unconditionally.
	Put(ctx context.Context, key string, data []byte, tag string) (newTag string, err error)
	// Delete removes a document. A missing document is not an error.
	Delete(ctx context.Context, key string) error
}

// AnyETag is the ETag that makes [Notes.Put] write unconditionally.
const AnyETag = "*"

// Notes opens the .quorate folder beside a cluster's folder, which is given as an s3:// URL. Writes succeed only if the AWS
// clients may write.
func (b *Buckets) Notes(ctx context.Context, cluster string) (Notes, error) {
	return b.OpenUnrestricted(ctx, topology.ParentFolder(cluster)+"/.quorate")
}

// OpenUnrestricted opens an S3 folder for reading and writing any object in it, including private keys and secrets.
func (b *Buckets) OpenUnrestricted(ctx context.Context, url string) (Notes, error) {
	rest, isS3 := strings.CutPrefix(url, "s3://")
	if !isS3 {
		return nil, fmt.Errorf("%s is not an s3:// URL, and Quorate can only write to S3", url)
	}

	name, folder, _ := strings.Cut(rest, "/")
	client, err := b.clientFor(ctx, name)
	if err != nil {
		return nil, err
	}

	prefix := strings.TrimPrefix(path.Clean("/"+folder), "/") // empty for the root of a bucket
	return bucketNotes{bucket{client: client, name: name, prefix: prefix}}, nil
}

// A Note refers to one document in a [Notes] store.
type Note struct {
	Notes
	Key string
}

// Read returns the document and its ETag. The error wraps [fs.ErrNotExist] if the document does not exist.
func (n Note) Read(ctx context.Context) (data []byte, tag string, err error) {
	return n.Get(ctx, n.Key)
}

// Write writes the document if its current ETag is tag, and returns the new ETag. Otherwise the error wraps [fs.ErrExist].
func (n Note) Write(ctx context.Context, data []byte, tag string) (newTag string, err error) {
	return n.Put(ctx, n.Key, data, tag)
}

// DamagedInfix is in the key of each copy that [Note.KeepAside] writes, between the document's key and a hash.
const DamagedInfix = ".damaged-"

// KeepAside copies damaged content of the document to a key beside it, so that the document can be overwritten. It returns that key,
// and is safe to repeat.
func (n Note) KeepAside(ctx context.Context, data []byte) (key string, err error) {
	key = fmt.Sprintf("%s%s%.4x", n.Key, DamagedInfix, sha256.Sum256(data))
	if _, err := n.Put(ctx, key, data, ""); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", fmt.Errorf("keep a copy of the damaged %s: %w", n.Key, err)
	}
	return key, nil
}

// bucketNotes implements [Notes] with S3's conditional writes.
type bucketNotes struct{ bucket }

func (n bucketNotes) List(ctx context.Context, prefix string) ([]Object, error) {
	return n.Objects(ctx, prefix, "")
}

func (n bucketNotes) Put(ctx context.Context, key string, data []byte, tag string) (string, error) {
	in := &s3.PutObjectInput{
		Bucket: aws.String(n.name),
		Key:    aws.String(n.fullKey(key)),
		Body:   bytes.NewReader(data),
		ACL:    awsapi.StateACL(),
	}
	if tag == "" {
		in.IfNoneMatch = aws.String("*")
	} else if tag != AnyETag {
		in.IfMatch = aws.String(tag)
	}

	out, err := n.client.PutObject(ctx, in)
	if err != nil {
		return "", n.wrapError("write", key, wrapConflict(err))
	}
	return aws.ToString(out.ETag), nil
}

// wrapConflict makes S3's errors for a failed condition match [fs.ErrExist]: the object has changed (412), is being written
// concurrently (409), or was deleted (404).
func wrapConflict(err error) error {
	switch awscall.Code(err) {
	case "PreconditionFailed", "ConditionalRequestConflict", "NoSuchKey":
		return conflictError{cause: err}
	default:
		return err
	}
}

// A conflictError matches [fs.ErrExist] without its text, which would be wrong for an object that was changed or deleted.
type conflictError struct{ cause error }

func (e conflictError) Error() string   { return "another writer has changed it: " + e.cause.Error() }
func (e conflictError) Unwrap() []error { return []error{fs.ErrExist, e.cause} }

func (n bucketNotes) Delete(ctx context.Context, key string) error {
	_, err := n.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String(n.name), Key: aws.String(n.fullKey(key))})
	if err != nil {
		return n.wrapError("delete", key, err)
	}
	return nil
}
