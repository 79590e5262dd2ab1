package resource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// stateStore writes files where kops keeps them. A bucket may be in another region than the cluster.
type stateStore struct {
	api *s3.Client

	mu    sync.Mutex
	homes map[string]string // regions by bucket
}

// An object is a place in S3.
type object struct{ bucket, key string }

func newStateStore(api *s3.Client) *stateStore {
	return &stateStore{api: api, homes: map[string]string{}}
}

// folderOf is the cluster's folder.
func folderOf(ids topology.Bindings) (object, error) {
	base, known := ids[topology.Ref{Kind: topology.KindStateStore}]
	if !known {
		return object{}, errors.New("where the cluster's state store is was not found out")
	}
	return objectAt(base)
}

func objectAt(url string) (object, error) {
	rest, isS3 := strings.CutPrefix(url, "s3://")
	if !isS3 {
		return object{}, fmt.Errorf("%s is not in S3, and nothing is written elsewhere", url)
	}
	bucket, key, _ := strings.Cut(rest, "/")
	return object{bucket, strings.Trim(key, "/")}, nil
}

// fileAt is the place of a path of the topology.
func fileAt(ids topology.Bindings, name string) (object, error) {
	if strings.Contains(name, "://") {
		return objectAt(name)
	}
	top, rest, _ := strings.Cut(name, "/")
	if url, elsewhere := ids[topology.Ref{Kind: topology.KindStateStore, Name: top}]; elsewhere {
		return objectAt(url + "/" + rest)
	}
	folder, err := folderOf(ids)
	return folder.below(name), err
}

func (o object) below(names ...string) object {
	return object{o.bucket, path.Join(append([]string{o.key}, names...)...)}
}

// beside is a place in the folder that this one is in.
func (o object) beside(names ...string) object {
	return object{o.bucket, path.Dir(o.key)}.below(names...)
}

// put writes an object, or makes it: then AWS refuses where it is there.
func (s *stateStore) put(ctx context.Context, at object, content string, only bool) error {
	in := &s3.PutObjectInput{Bucket: aws.String(at.bucket), Key: aws.String(at.key), Body: strings.NewReader(content)}
	if only {
		in.IfNoneMatch = aws.String("*")
	}
	_, err := inRegion(ctx, s, at.bucket, s.api.PutObject, in)
	if err != nil && awsapi.Busy(err) {
		return &condition.WaitError{Reason: BusyWith("the same file for another client"), Refused: true}
	}
	return err
}

// publish writes a document of an issuer. As with kops, a new one gets a public ACL unless the bucket's policy is public.
// An existing one gets its public ACL again, because S3 resets the ACL with every write.
func (s *stateStore) publish(ctx context.Context, at object, content string, exists bool) error {
	needed, err := s.needsACL(ctx, at, exists)
	if err != nil {
		return err
	}
	if !needed {
		return s.put(ctx, at, content, false)
	}
	in := &s3.PutObjectInput{Bucket: &at.bucket, Key: &at.key, Body: strings.NewReader(content), ACL: s3types.ObjectCannedACLPublicRead}
	if _, err = inRegion(ctx, s, at.bucket, s.api.PutObject, in); err != nil {
		return fmt.Errorf("write with a public ACL (bucket %s must allow that, or have a public policy): %w", at.bucket, err)
	}
	return nil
}

func (s *stateStore) needsACL(ctx context.Context, at object, exists bool) (bool, error) {
	if exists {
		acl, err := inRegion(ctx, s, at.bucket, s.api.GetObjectAcl, &s3.GetObjectAclInput{Bucket: &at.bucket, Key: &at.key})
		return err == nil && slices.ContainsFunc(acl.Grants, readableByAll), err
	}
	public, err := awsapi.PublicPolicy(inRegion(ctx, s, at.bucket, s.api.GetBucketPolicyStatus, &s3.GetBucketPolicyStatusInput{Bucket: &at.bucket}))
	return !public, err
}

func readableByAll(g s3types.Grant) bool {
	return g.Permission == s3types.PermissionRead && g.Grantee != nil && aws.ToString(g.Grantee.URI) == "http://acs.amazonaws.com/groups/global/AllUsers"
}

// read is the text at a path of the topology.
func (s *stateStore) read(ctx context.Context, ids topology.Bindings, name string) (string, error) {
	at, err := fileAt(ids, name)
	if err != nil {
		return "", err
	}
	text, _, err := s.tagged(ctx, at)
	return text, err
}

// tagged is the text of an object, and the entity tag by which lists tell it.
func (s *stateStore) tagged(ctx context.Context, at object) (text, tag string, err error) {
	out, err := inRegion(ctx, s, at.bucket, s.api.GetObject, &s3.GetObjectInput{Bucket: aws.String(at.bucket), Key: aws.String(at.key)})
	if err != nil {
		return "", "", err
	}
	defer out.Body.Close()
	data, err := io.ReadAll(out.Body)
	return string(data), aws.ToString(out.ETag), err
}

// names lists what is in a folder, and in those below. A page is far more than these folders contain.
func (s *stateStore) names(ctx context.Context, folder object) ([]string, error) {
	out, err := inRegion(ctx, s, folder.bucket, s.api.ListObjectsV2, &s3.ListObjectsV2Input{Bucket: aws.String(folder.bucket), Prefix: aws.String(folder.key + "/")})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, o := range out.Contents {
		names = append(names, strings.TrimPrefix(aws.ToString(o.Key), folder.key+"/"))
	}
	return names, nil
}

// remove succeeds for what is not there.
func (s *stateStore) remove(ctx context.Context, at object) error {
	_, err := inRegion(ctx, s, at.bucket, s.api.DeleteObject, &s3.DeleteObjectInput{Bucket: aws.String(at.bucket), Key: aws.String(at.key)})
	return err
}

// inRegion makes a call in the region of a bucket, which need not be that of the cluster.
func inRegion[In, Out any](ctx context.Context, s *stateStore, bucket string, call func(context.Context, *In, ...func(*s3.Options)) (*Out, error), in *In) (*Out, error) {
	home, err := s.home(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return call(ctx, in, func(o *s3.Options) { o.Region = home })
}

// home is the region of a bucket; it is asked for once.
func (s *stateStore) home(ctx context.Context, bucket string) (home string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.homes[bucket] == "" {
		s.homes[bucket], err = awsapi.BucketRegion(ctx, s.api, bucket)
	}
	return s.homes[bucket], err
}

// PutObject writes a file at a path below an s3:// URL.
func (c *Client) PutObject(ctx context.Context, url, name, content string) error {
	folder, err := objectAt(url)
	if err != nil {
		return err
	}
	return c.BootFiles.store.put(ctx, folder.below(name), content, false)
}

// ListObjects lists the files in a folder below an s3:// URL.
func (c *Client) ListObjects(ctx context.Context, url, name string) ([]string, error) {
	folder, err := objectAt(url)
	if err != nil {
		return nil, err
	}
	return c.BootFiles.store.names(ctx, folder.below(name))
}
