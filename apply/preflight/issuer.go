package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkIssuer checks that the discovery documents of a new service account issuer can be made public, through the bucket's
// policy or an ACL. A new bucket allows neither by default, and the documents are only written after most of the cluster has
// been created.
func checkIssuer(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	files := map[string]topology.Ref{}
	for _, file := range changesOf[topology.StoreFile](in) {
		rest, isS3URL := strings.CutPrefix(file.want.Path, "s3://")
		if isS3URL && file.want.Public && file.isCreate() {
			bucket, _, _ := strings.Cut(rest, "/")
			files[bucket] = file.Ref
		}
	}

	buckets := slices.Sorted(maps.Keys(files))
	return checkConcurrently(ctx, buckets, findings, func(ctx context.Context, bucket string, findings *Findings) error {
		canPublish, err := canServePublicFiles(ctx, clients.S3, bucket)
		if err != nil {
			return err
		}

		if !canPublish {
			findings.addProblem(files[bucket], condition.Of(condition.IssuerBucketPrivate, "bucket", bucket))
		}
		return nil
	})
}

// canServePublicFiles reports whether a bucket has a public policy, or accepts ACLs.
func canServePublicFiles(ctx context.Context, api *s3.Client, bucket string) (bool, error) {
	region, err := awsapi.BucketRegion(ctx, api, bucket)
	if err != nil {
		return false, err
	}
	inBucketRegion := func(o *s3.Options) { o.Region = region }

	status, err := api.GetBucketPolicyStatus(ctx, &s3.GetBucketPolicyStatusInput{Bucket: &bucket}, inBucketRegion)
	isPublic, err := awsapi.IsPolicyPublic(status, err)
	if err != nil {
		return false, fmt.Errorf("read the policy status of bucket %s: %w", bucket, err)
	}
	if isPublic {
		return true, nil
	}

	out, err := api.GetBucketOwnershipControls(ctx, &s3.GetBucketOwnershipControlsInput{Bucket: &bucket}, inBucketRegion)
	if awscall.Code(err) == "OwnershipControlsNotFoundError" {
		return true, nil // an older bucket without ownership controls accepts ACLs
	}
	if err != nil {
		return false, fmt.Errorf("read the ownership controls of bucket %s: %w", bucket, err)
	}

	rejectsACLs := out.OwnershipControls != nil && slices.Contains(out.OwnershipControls.Rules, noACLs)
	return !rejectsACLs, nil
}

// noACLs is the ownership rule with which a bucket rejects ACLs.
var noACLs = s3types.OwnershipControlsRule{ObjectOwnership: s3types.ObjectOwnershipBucketOwnerEnforced}
