package resource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// stateStore reads and writes files in the kops state store. A bucket may be in a different region from the cluster.
type stateStore struct {
	api *s3.Client

	mu      sync.Mutex
	regions map[string]string // by bucket name
}

func newStateStore(api *s3.Client) *stateStore {
	return &stateStore{api: api, regions: map[string]string{}}
}

// put writes an object.
func (s *stateStore) put(ctx context.Context, location s3Path, content string) error {
	return s.sendPut(ctx, newPutInput(location, content))
}

// create writes an object that must not exist yet. If it does, the error satisfies [awscall.IsAlreadyExists].
func (s *stateStore) create(ctx context.Context, location s3Path, content string) error {
	in := newPutInput(location, content)
	in.IfNoneMatch = aws.String("*")
	return s.sendPut(ctx, in)
}

func newPutInput(location s3Path, content string) *s3.PutObjectInput {
	return &s3.PutObjectInput{
		Bucket: aws.String(location.bucket),
		Key:    aws.String(location.key),
		Body:   strings.NewReader(content),
		ACL:    awsapi.StateACL(),
	}
}

func (s *stateStore) sendPut(ctx context.Context, in *s3.PutObjectInput) error {
	_, err := callInBucketRegion(ctx, s, aws.ToString(in.Bucket), s.api.PutObject, in)
	if awscall.IsResourceBusy(err) {
		return &condition.WaitError{Reason: BusyWith("another client's write to the same file"), Refused: true}
	}
	return err
}

// putPublic writes an OIDC discovery document. As in kops, a new object gets a public-read ACL unless the bucket policy is
// public. An existing object with such an ACL gets it again, because S3 resets the ACL on every write.
func (s *stateStore) putPublic(ctx context.Context, location s3Path, content string, exists bool) error {
	needed, err := s.needsACL(ctx, location, exists)
	if err != nil {
		return fmt.Errorf("check whether the file needs a public ACL: %w", err)
	}
	if !needed {
		return s.put(ctx, location, content)
	}

	in := newPutInput(location, content)
	in.ACL = s3types.ObjectCannedACLPublicRead
	err = s.sendPut(ctx, in)
	if err == nil || condition.WaitReason(err).IsSet() {
		return err
	}
	return fmt.Errorf("write with a public ACL (bucket %s must allow that, or have a public policy): %w", location.bucket, err)
}

// needsACL reports whether a write must set the public-read ACL: an existing object has that ACL now, or the object is new and
// the bucket's policy is not public.
func (s *stateStore) needsACL(ctx context.Context, location s3Path, exists bool) (bool, error) {
	if exists {
		acl, err := callInBucketRegion(ctx, s, location.bucket, s.api.GetObjectAcl, &s3.GetObjectAclInput{
			Bucket: &location.bucket,
			Key:    &location.key,
		})
		if err != nil {
			return false, err
		}
		return slices.ContainsFunc(acl.Grants, isPublicReadGrant), nil
	}

	status, err := callInBucketRegion(ctx, s, location.bucket, s.api.GetBucketPolicyStatus, &s3.GetBucketPolicyStatusInput{
		Bucket: &location.bucket,
	})
	isPublic, err := awsapi.IsPolicyPublic(status, err)
	if err != nil {
		return false, err
	}
	return !isPublic, nil
}

func isPublicReadGrant(g s3types.Grant) bool {
	return g.Permission == s3types.PermissionRead && g.Grantee != nil &&
		aws.ToString(g.Grantee.URI) == "http://acs.amazonaws.com/groups/global/AllUsers"
}

// readFile returns the content of a state store file. name is an s3:// URL, or a path relative to the cluster's folder.
func (s *stateStore) readFile(ctx context.Context, ids topology.Bindings, name string) (string, error) {
	location, err := resolveStorePath(ids, name)
	if err != nil {
		return "", err
	}
	text, _, err := s.getObject(ctx, location)
	return text, err
}

// getObject returns the content and ETag of an object.
func (s *stateStore) getObject(ctx context.Context, location s3Path) (text, etag string, err error) {
	out, err := callInBucketRegion(ctx, s, location.bucket, s.api.GetObject, &s3.GetObjectInput{
		Bucket: aws.String(location.bucket),
		Key:    aws.String(location.key),
	})
	if err != nil {
		return "", "", err
	}
	defer out.Body.Close()

	data, err := io.ReadAll(http.MaxBytesReader(nil, out.Body, kopsstore.MaxObject))
	if err != nil {
		return "", "", fmt.Errorf("download %s: %w", location, err)
	}
	return string(data), aws.ToString(out.ETag), nil
}

// listFiles lists a folder recursively, and returns paths relative to it.
func (s *stateStore) listFiles(ctx context.Context, folder s3Path) ([]string, error) {
	in := &s3.ListObjectsV2Input{
		Bucket: aws.String(folder.bucket),
		Prefix: aws.String(folder.key + "/"),
	}

	var names []string
	for {
		out, err := callInBucketRegion(ctx, s, folder.bucket, s.api.ListObjectsV2, in)
		if err != nil {
			return nil, err
		}

		for _, o := range out.Contents {
			names = append(names, strings.TrimPrefix(aws.ToString(o.Key), folder.key+"/"))
		}
		if aws.ToString(out.NextContinuationToken) == "" {
			return names, nil
		}
		in.ContinuationToken = out.NextContinuationToken
	}
}

// remove deletes an object. It succeeds if the object does not exist.
func (s *stateStore) remove(ctx context.Context, location s3Path) error {
	_, err := callInBucketRegion(ctx, s, location.bucket, s.api.DeleteObject, &s3.DeleteObjectInput{
		Bucket: aws.String(location.bucket),
		Key:    aws.String(location.key),
	})
	return err
}

// callInBucketRegion makes an S3 call in the bucket's region, which may differ from the cluster's.
func callInBucketRegion[In, Out any](
	ctx context.Context,
	s *stateStore,
	bucket string,
	call func(context.Context, *In, ...func(*s3.Options)) (*Out, error),
	in *In,
) (*Out, error) {
	region, err := s.bucketRegion(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return call(ctx, in, func(o *s3.Options) { o.Region = region })
}

// bucketRegion returns the region of a bucket, and caches it.
func (s *stateStore) bucketRegion(ctx context.Context, bucket string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if region := s.regions[bucket]; region != "" {
		return region, nil
	}

	region, err := awsapi.BucketRegion(ctx, s.api, bucket)
	if err != nil {
		return "", err
	}
	s.regions[bucket] = region
	return region, nil
}

// An s3Path is the location of an object or folder in S3.
type s3Path struct{ bucket, key string }

func (p s3Path) String() string { return "s3://" + p.bucket + "/" + p.key }

func (p s3Path) join(names ...string) s3Path {
	return s3Path{bucket: p.bucket, key: path.Join(p.key, path.Join(names...))}
}

// sibling returns a path relative to the parent folder of p.
func (p s3Path) sibling(names ...string) s3Path {
	parent := s3Path{bucket: p.bucket, key: path.Dir(p.key)}
	return parent.join(names...)
}

// clusterFolder returns the cluster's folder in the state store.
func clusterFolder(ids topology.Bindings) (s3Path, error) {
	base, known := ids[topology.Ref{Kind: topology.KindStateStore}]
	if !known {
		return s3Path{}, errors.New("the location of the cluster's state store is unknown")
	}
	return parseS3URL(base)
}

func parseS3URL(url string) (s3Path, error) {
	rest, isS3 := strings.CutPrefix(url, "s3://")
	if !isS3 {
		return s3Path{}, fmt.Errorf("%s is not an s3:// URL, and Quorate writes only to S3", url)
	}
	bucket, key, _ := strings.Cut(rest, "/")
	return s3Path{bucket: bucket, key: strings.Trim(key, "/")}, nil
}

// resolveStorePath returns the S3 location of a state store file. name is either a URL or a path relative to the cluster's
// folder. If the manifest has moved the path's top folder elsewhere, as keyStore does for pki, ids has that folder's URL, and it
// is used instead.
func resolveStorePath(ids topology.Bindings, name string) (s3Path, error) {
	if strings.Contains(name, "://") {
		return parseS3URL(name)
	}

	top, rest, _ := strings.Cut(name, "/")
	if url, relocated := ids[topology.Ref{Kind: topology.KindStateStore, Name: top}]; relocated {
		return parseS3URL(url + "/" + rest)
	}

	folder, err := clusterFolder(ids)
	if err != nil {
		return s3Path{}, err
	}
	return folder.join(name), nil
}
