package awssim_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

func TestALifecycleConfigurationReplacesAllRules(t *testing.T) {
	ctx := t.Context()
	client := newWorld(t).createBucket(t, "state")
	read := &s3.GetBucketLifecycleConfigurationInput{Bucket: aws.String("state")}
	call(client.GetBucketLifecycleConfiguration(ctx, read)).wantCode(t, "NoSuchLifecycleConfiguration")
	for _, id := range []string{"first", "second"} {
		rule := types.LifecycleRule{ID: &id, Status: "Enabled", Filter: &types.LifecycleRuleFilter{}, Expiration: &types.LifecycleExpiration{Days: aws.Int32(1)}}
		configuration := &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{rule}}
		call(client.PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{Bucket: read.Bucket, LifecycleConfiguration: configuration})).must(t)
	}
	if rules := call(client.GetBucketLifecycleConfiguration(ctx, read)).must(t).Rules; len(rules) != 1 || *rules[0].ID != "second" {
		t.Errorf("rules = %+v, want only the second rule", rules)
	}
}
