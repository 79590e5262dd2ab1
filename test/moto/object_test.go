//go:build integration

package moto

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/google/go-cmp/cmp"
)

func TestS3ObjectOperationsMatchInSimulatorAndMoto(t *testing.T) {
	for name, newBackend := range map[string]func(*testing.T) backend{"simulator": newSimulator, "moto": newMoto} {
		t.Run(name, func(t *testing.T) { checkObjectOperations(t, newBackend(t).clients.S3) })
	}
}

// checkObjectOperations puts, lists, reads and deletes objects, as the state store does.
func checkObjectOperations(t *testing.T, client *s3.Client) {
	bucket, ctx := aws.String("state-store"), t.Context()
	if _, err := client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"kops/a/config", "kops/a/instancegroup/nodes", "kops/b/config", "other"} {
		if _, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: strings.NewReader("text of " + key)}); err != nil {
			t.Fatal(err)
		}
	}
	// One key per page, to exercise pagination.
	var keys []string
	pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{Bucket: bucket, Prefix: aws.String("kops/a/"), MaxKeys: aws.Int32(1)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range page.Contents {
			keys = append(keys, *o.Key)
		}
	}
	if diff := cmp.Diff([]string{"kops/a/config", "kops/a/instancegroup/nodes"}, keys); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
	config := aws.String("kops/a/config")
	head, err := client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: config})
	if err != nil || aws.ToInt64(head.ContentLength) != int64(len("text of kops/a/config")) {
		t.Errorf("HeadObject = %v, %v; want the length of the object", head, err)
	}
	got, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: config})
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	if text, err := io.ReadAll(got.Body); err != nil || string(text) != "text of kops/a/config" {
		t.Errorf("object body = %q, %v; want the text that was put", text, err)
	}
	if _, err := client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: config}); err != nil {
		t.Fatal(err)
	}
	_, err = client.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: config})
	if apiErr, ok := errors.AsType[smithy.APIError](err); !ok || apiErr.ErrorCode() != "NoSuchKey" {
		t.Errorf("GetObject after deletion: error = %v, want NoSuchKey", err)
	}
}
