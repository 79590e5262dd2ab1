package awssim_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

func TestManyObjectsAreDeletedAtOnce(t *testing.T) {
	w := newWorld(t)
	client := w.createBucket(t, "store")
	for _, key := range []string{"a/1", "a/2", "b"} {
		put(t, client, "store", key, key)
	}
	out := call(client.DeleteObjects(t.Context(), &s3.DeleteObjectsInput{Bucket: aws.String("store"), Delete: &types.Delete{
		Objects: []types.ObjectIdentifier{{Key: aws.String("a/1")}, {Key: aws.String("a/2")}, {Key: aws.String("never was")}},
	}})).must(t)
	left := call(client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: aws.String("store")})).must(t)
	if len(out.Deleted) != 3 || len(out.Errors) != 0 || len(left.Contents) != 1 || *left.Contents[0].Key != "b" {
		t.Errorf("got %d deleted, %d errors and remaining objects %v, want 3 deleted, no errors and only b remaining", len(out.Deleted), len(out.Errors), left.Contents)
	}
}

func TestBucketIsPrivateUntilPublicAccessBlockIsDeleted(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	client := w.createBucket(t, "store")
	bucket, key := aws.String("store"), aws.String("x")
	put(t, client, "store", "x", "y")
	acl := call(client.GetObjectAcl(ctx, &s3.GetObjectAclInput{Bucket: bucket, Key: key})).must(t)
	if len(acl.Grants) != 1 || acl.Grants[0].Permission != types.PermissionFullControl || acl.Grants[0].Grantee.Type != types.TypeCanonicalUser {
		t.Errorf("grants = %+v, want only FULL_CONTROL for a canonical user", acl.Grants)
	}
	public := &s3.PutBucketPolicyInput{Bucket: bucket, Policy: aws.String(
		`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::store/*"}]}`)}
	status := func() error {
		return errOf(client.GetBucketPolicyStatus(ctx, &s3.GetBucketPolicyStatusInput{Bucket: bucket}))
	}
	runErrorCases(t, []errorCase{
		{"an object for everybody", func() error {
			return errOf(client.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: key, ACL: types.ObjectCannedACLPublicRead, Body: strings.NewReader("z")}))
		}, "AccessControlListNotSupported"},
		{"a policy for everybody", func() error { return errOf(client.PutBucketPolicy(ctx, public)) }, "AccessDenied"},
		{"the status of no policy", status, "NoSuchBucketPolicy"},
	})
	call(client.DeletePublicAccessBlock(ctx, &s3.DeletePublicAccessBlockInput{Bucket: bucket})).must(t)
	call(client.PutBucketPolicy(ctx, public)).must(t)
	if got := call(client.GetBucketPolicyStatus(ctx, &s3.GetBucketPolicyStatusInput{Bucket: bucket})).must(t); !*got.PolicyStatus.IsPublic {
		t.Error("IsPublic = false after putting a public policy, want true")
	}
	rules := call(client.GetBucketEncryption(ctx, &s3.GetBucketEncryptionInput{Bucket: bucket})).must(t).ServerSideEncryptionConfiguration.Rules
	if len(rules) != 1 || rules[0].ApplyServerSideEncryptionByDefault.SSEAlgorithm != types.ServerSideEncryptionAes256 {
		t.Errorf("encryption rules = %+v, want one rule with AES256", rules)
	}
}
