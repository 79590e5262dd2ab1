package awsapi_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
)

func TestABucketElsewhereIsFoundFromAnOptInRegion(t *testing.T) {
	s := newFixture(t, allowAll)
	s.SetTraits(awssim.Traits{IsOptInRegion: true})
	_, err := s.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket:                    new("abroad"),
		CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: "eu-west-1"},
	})
	if err != nil {
		t.Fatal(err)
	}

	if got, err := awsapi.BucketRegion(t.Context(), s.S3, "abroad"); got != "eu-west-1" {
		t.Errorf("got the region %q and the error %v, want eu-west-1", got, err)
	}
}

func TestAWriteAsksForAES256OnlyWhereTheBucketDemandsIt(t *testing.T) {
	s := newFixture(t, allowAll)
	s.AddBucket("strict")
	s.AddBucket("usual")
	s.SetTraits(awssim.Traits{AES256Buckets: []string{"strict"}})

	put := func(bucket string) (requests int, _ error) {
		before := s.calls.ByOperation()["PutObject"]
		_, err := s.S3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: new("config"), Body: strings.NewReader("text")})
		return s.calls.ByOperation()["PutObject"] - before, err
	}
	for _, step := range []struct {
		bucket string
		want   int
	}{{"strict", 2}, {"strict", 1}, {"usual", 1}} {
		if requests, err := put(step.bucket); err != nil || requests != step.want {
			t.Errorf("%s: %d requests and the error %v, want %d", step.bucket, requests, err, step.want)
		}
	}

	head, err := s.S3.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: new("strict"), Key: new("config")})
	if err != nil || *head.ContentLength != int64(len("text")) {
		t.Errorf("the object is %+v with the error %v, want all of its content", head, err)
	}

	s.SetIntercept(awssim.OnOperation("s3", "PutObject", awssim.Deny))
	if requests, err := put("usual"); err == nil || requests != 1 {
		t.Errorf("a write that IAM denies took %d requests with the error %v, want one that fails", requests, err)
	}
}
