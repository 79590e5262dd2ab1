//go:build integration

package resource

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// This test needs moto, because the simulator's buckets do not support ACLs.
func TestUpdatingIssuerKeysPreservesTheirACL(t *testing.T) {
	w := newWorld(t, moto.URL(t), testRegion).withStore(t)
	api, bucket := w.env.clients.S3, aws.String("issuer")
	if _, err := api.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	for _, acl := range []types.ObjectCannedACL{types.ObjectCannedACLPublicRead, types.ObjectCannedACLPrivate} {
		key := string(acl) + "/openid/v1/jwks"
		w.create(t, aStoreFile("s3://issuer/"+key, "keys: 1"))
		if _, err := api.PutObjectAcl(t.Context(), &s3.PutObjectAclInput{Bucket: bucket, Key: &key, ACL: acl}); err != nil {
			t.Fatal(err)
		}
		w.update(t, aStoreFile("s3://issuer/"+key, "keys: 2"))
		got, err := api.GetObjectAcl(t.Context(), &s3.GetObjectAclInput{Bucket: bucket, Key: &key})
		if err != nil || slices.ContainsFunc(got.Grants, isPublicReadGrant) != (acl == types.ObjectCannedACLPublicRead) {
			t.Errorf("%s: GetObjectAcl returned error %v and %+v, want a public read grant only on the public file", acl, err, got)
		}
	}
}

func TestANewPublicFileGetsAPublicACLInABucketWithoutPolicy(t *testing.T) {
	w := newWorld(t, moto.URL(t), testRegion).withStore(t)
	api, bucket := w.env.clients.S3, aws.String("new-issuer")
	if _, err := api.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	for key, public := range map[string]bool{"direct/openid/v1/jwks": true, "behind-a-cdn/openid/v1/jwks": false} {
		file := aStoreFile("s3://new-issuer/"+key, "{}")
		file.Public = public
		w.create(t, file)
		got, err := api.GetObjectAcl(t.Context(), &s3.GetObjectAclInput{Bucket: bucket, Key: &key})
		if err != nil || slices.ContainsFunc(got.Grants, isPublicReadGrant) != public {
			t.Errorf("%s: GetObjectAcl returned error %v and %+v, want a public read grant only on the public file", key, err, got)
		}
	}
}
