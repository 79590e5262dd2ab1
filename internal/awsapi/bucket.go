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

	"github.com/quorate/quorate/internal/awscall"
)

// BucketRegion returns the region of an S3 bucket. It translates the two legacy location constraints: "EU" is eu-west-1, and ""
// is us-east-1.
func BucketRegion(ctx context.Context, api *s3.Client, bucket string) (string, error) {
	location, err := api.GetBucketLocation(ctx, &s3.GetBucketLocationInput{Bucket: aws.String(bucket)})

	// Only the bucket's owner may call GetBucketLocation from another region, and the endpoint of an opt-in region may refuse it too.
	if code := awscall.Code(err); code != "" && code != "NoSuchBucket" {
		if region := headBucketRegion(ctx, api, bucket); region != "" {
			return region, nil
		}
	}
	if err != nil {
		return "", fmt.Errorf("find the region of s3://%s: %w", bucket, err)
	}

	if location.LocationConstraint == types.BucketLocationConstraintEu {
		return "eu-west-1", nil
	}
	return cmp.Or(string(location.LocationConstraint), "us-east-1"), nil
}

// headBucketRegion returns the bucket's region from HeadBucket, as kops does, or "" if it is unknown. S3 sends the region
// header with every response, even with a redirect or a denial.
func headBucketRegion(ctx context.Context, api *s3.Client, bucket string) string {
	out, err := api.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: &bucket})
	if err == nil {
		return aws.ToString(out.BucketRegion)
	}
	if responseErr, ok := errors.AsType[*awshttp.ResponseError](err); ok && responseErr.Response != nil {
		return responseErr.Response.Header.Get("X-Amz-Bucket-Region")
	}
	return ""
}

// IsPolicyPublic takes the results of GetBucketPolicyStatus and reports whether the bucket's policy is public. A bucket without a
// policy is not public, and is not an error.
func IsPolicyPublic(out *s3.GetBucketPolicyStatusOutput, err error) (bool, error) {
	if awscall.Code(err) == "NoSuchBucketPolicy" {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return out.PolicyStatus != nil && aws.ToBool(out.PolicyStatus.IsPublic), nil
}
