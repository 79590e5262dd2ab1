package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/acm"
	acmtypes "github.com/aws/aws-sdk-go-v2/service/acm/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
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

// checkCertificates checks the ACM certificates of load balancer listeners. AWS would only reject a certificate that was never
// issued after the load balancer has been created.
func checkCertificates(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	add := func(arn string, user topology.Ref) {
		if strings.Contains(arn, ":acm:") { // IAM server certificates are already issued when they are uploaded
			users[arn] = user
		}
	}
	for _, listener := range changesOf[topology.Listener](in) {
		if listener.touches("certificate") {
			add(listener.want.Certificate, listener.Ref)
		}
	}
	for _, balancer := range changesOf[topology.ClassicELB](in) {
		if !balancer.touches("listeners") {
			continue
		}
		for _, listener := range balancer.want.Listeners {
			add(listener.Certificate, balancer.Ref)
		}
	}

	arns := slices.Sorted(maps.Keys(users))
	return checkConcurrently(ctx, arns, findings, func(ctx context.Context, arn string, findings *Findings) error {
		out, err := clients.ACM.DescribeCertificate(ctx, &acm.DescribeCertificateInput{CertificateArn: &arn})
		if awscall.IsNotFound(err) {
			findings.addProblem(users[arn], in.notFound("certificate", arn, "spec.api.loadBalancer.sslCertificate"))
			return nil
		}
		if err != nil {
			return fmt.Errorf("describe certificate %s: %w", arn, err)
		}
		if out.Certificate == nil {
			return fmt.Errorf("describe certificate %s: the response has no certificate", arn)
		}

		checkCertificateStatus(users[arn], arn, out.Certificate.Status, findings)
		return nil
	})
}

// checkCertificateStatus reports a problem if the certificate was never issued, and a warning for any other status but ISSUED.
func checkCertificateStatus(user topology.Ref, arn string, status acmtypes.CertificateStatus, findings *Findings) {
	if status == acmtypes.CertificateStatusIssued {
		return
	}

	switch status {
	case acmtypes.CertificateStatusPendingValidation, acmtypes.CertificateStatusValidationTimedOut, acmtypes.CertificateStatusFailed:
		findings.addProblem(user, condition.Of(condition.CertificateNotIssued, "arn", arn, "status", status))
	default:
		findings.addWarning("certificate %s is %s, and clients may not trust the API's load balancer", arn, status)
	}
}

// checkTargetGroups checks that the target groups of externalLoadBalancers exist. Otherwise the plan would fail at the group's turn,
// after the control plane has been replaced.
func checkTargetGroups(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	for _, group := range changesOf[topology.AutoScalingGroup](in) {
		for _, target := range group.want.TargetGroups {
			if target.Kind == topology.KindGiven && group.touches("targetGroups") {
				users[target.Name] = group.Ref
			}
		}
	}

	arns := slices.Sorted(maps.Keys(users))
	return checkConcurrently(ctx, arns, findings, func(ctx context.Context, arn string, findings *Findings) error {
		_, err := clients.ELB.DescribeTargetGroups(ctx, &elb.DescribeTargetGroupsInput{TargetGroupArns: []string{arn}})
		if awscall.IsNotFound(err) {
			findings.addProblem(users[arn], in.notFound("target group", arn, "spec.externalLoadBalancers"))
			return nil
		}
		if err != nil {
			return fmt.Errorf("describe target group %s: %w", arn, err)
		}
		return nil
	})
}
