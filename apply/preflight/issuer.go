package preflight

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkIssuer checks that the discovery documents of a new service account issuer can be made public, through the bucket's
// policy or an ACL. A new bucket allows neither by default, and the documents are only written after most of the cluster has
// been created.
func checkIssuer(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	files := map[string]topology.Ref{}
	for _, file := range changesOf[topology.StoreFile](in) {
		if rest, isS3URL := strings.CutPrefix(file.want.Path, "s3://"); isS3URL && file.want.Public && file.isCreate() {
			bucket, _, _ := strings.Cut(rest, "/")
			files[bucket] = file.Ref
		}
	}

	return checkConcurrently(ctx, slices.Sorted(maps.Keys(files)), findings, func(ctx context.Context, bucket string, findings *Findings) error {
		region, err := awsapi.BucketRegion(ctx, clients.S3, bucket)
		if err != nil {
			return err
		}

		inBucketRegion := func(o *s3.Options) { o.Region = region }
		if public, err := awsapi.IsPolicyPublic(
			clients.S3.GetBucketPolicyStatus(ctx, &s3.GetBucketPolicyStatusInput{Bucket: &bucket}, inBucketRegion),
		); public || err != nil {
			return err
		}

		owner, err := clients.S3.GetBucketOwnershipControls(ctx, &s3.GetBucketOwnershipControlsInput{Bucket: &bucket}, inBucketRegion)
		if awsapi.Code(err) == "OwnershipControlsNotFoundError" { // an older bucket without ownership controls accepts ACLs
			return nil
		}
		if err == nil && owner.OwnershipControls != nil && slices.Contains(owner.OwnershipControls.Rules, noACLs) {
			findings.addProblem(files[bucket], condition.Of(condition.IssuerBucketPrivate, "bucket", bucket))
		}
		return err
	})
}

var noACLs = s3types.OwnershipControlsRule{ObjectOwnership: s3types.ObjectOwnershipBucketOwnerEnforced}
