package resource

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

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
type stateStore struct{ buckets *kopsstore.Buckets }

// newStateStore returns a store that sends all requests with the credentials and the middleware of api.
func newStateStore(api *s3.Client) *stateStore {
	var home string
	if api != nil { // a caller that changes nothing in S3 may have no client
		home = api.Options().Region
	}

	inRegion := func(_ context.Context, region string) (awsapi.Clients, error) {
		if region == home {
			return awsapi.Clients{S3: api}, nil
		}

		options := api.Options()
		options.Region = region
		options.ExpressCredentials = nil // they belong to one client, and s3.New would modify them
		return awsapi.Clients{S3: s3.New(options)}, nil
	}
	return &stateStore{buckets: kopsstore.NewBuckets(home, inRegion)}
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
	api, err := s.buckets.UnguardedClient(ctx, aws.ToString(in.Bucket))
	if err != nil {
		return err
	}

	_, err = api.PutObject(ctx, in)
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
	api, err := s.buckets.UnguardedClient(ctx, location.bucket)
	if err != nil {
		return false, err
	}

	if exists {
		acl, err := api.GetObjectAcl(ctx, &s3.GetObjectAclInput{
			Bucket: &location.bucket,
			Key:    &location.key,
		})
		if err != nil {
			return false, err
		}
		return slices.ContainsFunc(acl.Grants, isPublicReadGrant), nil
	}

	status, err := api.GetBucketPolicyStatus(ctx, &s3.GetBucketPolicyStatusInput{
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
	api, err := s.buckets.UnguardedClient(ctx, location.bucket)
	if err != nil {
		return "", "", err
	}

	out, err := api.GetObject(ctx, &s3.GetObjectInput{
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
	api, err := s.buckets.UnguardedClient(ctx, folder.bucket)
	if err != nil {
		return nil, err
	}

	prefix := folder.key + "/"
	pages := s3.NewListObjectsV2Paginator(api, &s3.ListObjectsV2Input{Bucket: &folder.bucket, Prefix: &prefix})
	objects, err := awsapi.CollectPages(ctx, pages, func(page *s3.ListObjectsV2Output) []s3types.Object { return page.Contents })
	if err != nil {
		return nil, err
	}

	var names []string
	for _, object := range objects {
		names = append(names, strings.TrimPrefix(aws.ToString(object.Key), prefix))
	}
	return names, nil
}

// remove deletes an object. It succeeds if the object does not exist.
func (s *stateStore) remove(ctx context.Context, location s3Path) error {
	api, err := s.buckets.UnguardedClient(ctx, location.bucket)
	if err != nil {
		return err
	}

	_, err = api.DeleteObject(ctx, &s3.DeleteObjectInput{
		Bucket: aws.String(location.bucket),
		Key:    aws.String(location.key),
	})
	return err
}
