package awsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// BucketRegion is where a bucket is. Two location constraints are older than the regions' names.
func BucketRegion(ctx context.Context, api *s3.Client, bucket string) (string, error) {
	where, err := api.GetBucketLocation(ctx, &s3.GetBucketLocationInput{Bucket: aws.String(bucket)})
	if _, denied := Denied(err); denied { // only the bucket's owner may ask from another region
		if region := headBucketRegion(ctx, api, bucket); region != "" {
			return region, nil
		}
	}
	if err != nil {
		return "", fmt.Errorf("find the region of bucket %s: %w", bucket, err)
	}
	if where.LocationConstraint == types.BucketLocationConstraintEu {
		return "eu-west-1", nil
	}
	return cmp.Or(string(where.LocationConstraint), "us-east-1"), nil
}

// headBucketRegion reads the header that S3 sends with every response to HeadBucket, also with a redirect or a denial, as
// kops does. It is empty if there is none.
func headBucketRegion(ctx context.Context, api *s3.Client, bucket string) string {
	out, err := api.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: &bucket})
	if err == nil {
		return aws.ToString(out.BucketRegion)
	}
	if failed, is := errors.AsType[*awshttp.ResponseError](err); is && failed.Response != nil {
		return failed.Response.Header.Get("X-Amz-Bucket-Region")
	}
	return ""
}

// PublicPolicy reads S3's answer to whether a bucket's policy is public. A bucket without a policy has no public one.
func PublicPolicy(out *s3.GetBucketPolicyStatusOutput, err error) (bool, error) {
	if Code(err) == "NoSuchBucketPolicy" {
		return false, nil
	}
	return err == nil && out.PolicyStatus != nil && aws.ToBool(out.PolicyStatus.IsPublic), err
}
