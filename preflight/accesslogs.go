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

// checkAccessLogs checks the buckets into which load balancers are to write who called. AWS refuses a bad one only when
// the load balancer is there, and everything that it stands on.
func checkAccessLogs(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	users := map[string]topology.Ref{}
	add := func(c Change, log topology.AccessLog) {
		if log.Bucket != "" && c.has("accessLog") {
			users[log.Bucket] = c.Ref
		}
	}
	for _, b := range changesOf[topology.LoadBalancer](in) {
		add(b.Change, b.want.AccessLog)
	}
	for _, b := range changesOf[topology.ClassicELB](in) {
		add(b.Change, b.want.AccessLog)
	}
	return ask(ctx, slices.Sorted(maps.Keys(users)), f, func(ctx context.Context, bucket string, f *Findings) error {
		region, err := awsapi.BucketRegion(ctx, c.S3, bucket)
		switch {
		case awsapi.Code(err) == "NoSuchBucket":
			f.problem(users[bucket], condition.Of(condition.LogBucketMissing, "bucket", bucket, "region", in.Region))
		case err != nil:
			return err
		case region != in.Region:
			f.problem(users[bucket], condition.Of(condition.LogBucketElsewhere, "bucket", bucket, "other", region, "region", in.Region))
		default:
			return judgeLogPolicy(ctx, c.S3, bucket, f)
		}
		return nil
	})
}

// judgeLogPolicy warns of a bucket whose policy allows no writes. It is no problem yet: AWS may write the
// policy itself when the log is switched on.
func judgeLogPolicy(ctx context.Context, api *s3.Client, bucket string, f *Findings) error {
	out, err := api.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: &bucket})
	var writers []string
	switch {
	case err == nil:
		writers, err = allowedBy(aws.ToString(out.Policy), "s3:PutObject")
	case awsapi.Code(err) == "NoSuchBucketPolicy":
		err = nil
	}
	if err == nil && len(writers) == 0 {
		f.warn("bucket %s has no policy that lets load balancers write into it, and AWS may refuse to put the access log there; see \"Attach a policy to your S3 bucket\" in its guide to Elastic Load Balancing", bucket)
	}
	return err
}
