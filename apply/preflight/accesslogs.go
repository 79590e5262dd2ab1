package preflight

import (
	"context"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkAccessLogs checks the S3 buckets for load balancer access logs. AWS would only reject a bad bucket after the load
// balancer and all of its dependencies have been created.
func checkAccessLogs(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	add := func(c Change, log topology.AccessLog) {
		if log.Bucket != "" && c.touches("accessLog") {
			users[log.Bucket] = c.Ref
		}
	}
	for _, balancer := range changesOf[topology.LoadBalancer](in) {
		add(balancer.Change, balancer.want.AccessLog)
	}
	for _, balancer := range changesOf[topology.ClassicELB](in) {
		add(balancer.Change, balancer.want.AccessLog)
	}

	return checkConcurrently(ctx, slices.Sorted(maps.Keys(users)), findings, func(ctx context.Context, bucket string, findings *Findings) error {
		region, err := awsapi.BucketRegion(ctx, clients.S3, bucket)
		switch {
		case awsapi.Code(err) == "NoSuchBucket":
			findings.addProblem(users[bucket], condition.Of(condition.LogBucketMissing, "bucket", bucket, "region", in.Region))
		case err != nil:
			return err
		case region != in.Region:
			findings.addProblem(users[bucket], condition.Of(condition.LogBucketElsewhere, "bucket", bucket, "other", region, "region", in.Region))
		default:
			return checkLogBucketPolicy(ctx, clients.S3, bucket, findings)
		}
		return nil
	})
}

// checkLogBucketPolicy warns if the bucket's policy allows no writes. This is only a warning, because AWS may add the policy
// itself when logging is enabled.
func checkLogBucketPolicy(ctx context.Context, api *s3.Client, bucket string, findings *Findings) error {
	out, err := api.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: &bucket})
	var writers []string
	switch {
	case err == nil:
		writers, err = allowedPrincipals(aws.ToString(out.Policy), "s3:PutObject")
	case awsapi.Code(err) == "NoSuchBucketPolicy":
		err = nil
	}

	if err == nil && len(writers) == 0 {
		findings.addWarning("bucket %s has no policy that lets load balancers write into it, and AWS may refuse to put the access log there; see \"Attach a policy to your S3 bucket\" in its guide to Elastic Load Balancing", bucket)
	}
	return err
}
