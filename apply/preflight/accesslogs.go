package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkAccessLogs checks the S3 buckets for load balancer access logs. AWS would only reject a bad bucket after the load
// balancer and all of its dependencies have been created.
func checkAccessLogs(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	add := func(change Change, log topology.AccessLog) {
		if log.Bucket != "" && change.touches("accessLog") {
			users[log.Bucket] = change.Ref
		}
	}
	for _, balancer := range changesOf[topology.LoadBalancer](in) {
		add(balancer.Change, balancer.want.AccessLog)
	}
	for _, balancer := range changesOf[topology.ClassicELB](in) {
		add(balancer.Change, balancer.want.AccessLog)
	}

	buckets := slices.Sorted(maps.Keys(users))
	return checkConcurrently(ctx, buckets, findings, func(ctx context.Context, bucket string, findings *Findings) error {
		region, err := awsapi.BucketRegion(ctx, clients.S3, bucket)
		if awscall.Code(err) == "NoSuchBucket" {
			findings.addProblem(users[bucket], condition.Of(condition.LogBucketMissing, "bucket", bucket, "region", in.Region))
			return nil
		}
		if err != nil {
			return err
		}

		if region != in.Region {
			findings.addProblem(users[bucket], condition.Of(condition.LogBucketElsewhere,
				"bucket", bucket,
				"other", region,
				"region", in.Region,
			))
			return nil
		}
		return checkLogBucketPolicy(ctx, clients.S3, bucket, findings)
	})
}

// checkLogBucketPolicy warns if the bucket's policy allows no writes. This is only a warning, because AWS may add the policy
// itself when logging is enabled.
func checkLogBucketPolicy(ctx context.Context, api *s3.Client, bucket string, findings *Findings) error {
	writers, err := listBucketWriters(ctx, api, bucket)
	if err != nil {
		return fmt.Errorf("read the policy of bucket %s: %w", bucket, err)
	}

	if len(writers) == 0 {
		findings.addWarning("bucket %s has no policy that lets load balancers write into it, "+
			"and AWS may refuse to put the access log there; "+
			`see "Attach a policy to your S3 bucket" in its guide to Elastic Load Balancing`, bucket)
	}
	return nil
}

// listBucketWriters returns the principals that a bucket's policy allows to write. There are none without a policy.
func listBucketWriters(ctx context.Context, api *s3.Client, bucket string) ([]string, error) {
	out, err := api.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: &bucket})
	if awscall.Code(err) == "NoSuchBucketPolicy" {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return allowedPrincipals(aws.ToString(out.Policy), "s3:PutObject")
}
