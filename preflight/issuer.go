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

// checkIssuer checks that the documents of a new issuer of tokens can be made public: by their bucket's policy, or by an ACL.
// A new bucket allows neither, and the documents are written when most of a cluster is there.
func checkIssuer(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	files := map[string]topology.Ref{}
	for _, file := range changesOf[topology.StoreFile](in) {
		if rest, elsewhere := strings.CutPrefix(file.want.Path, "s3://"); elsewhere && file.want.Public && file.creates() {
			bucket, _, _ := strings.Cut(rest, "/")
			files[bucket] = file.Ref
		}
	}
	return ask(ctx, slices.Sorted(maps.Keys(files)), f, func(ctx context.Context, bucket string, f *Findings) error {
		region, err := awsapi.BucketRegion(ctx, c.S3, bucket)
		if err != nil {
			return err
		}
		there := func(o *s3.Options) { o.Region = region }
		if public, err := awsapi.PublicPolicy(c.S3.GetBucketPolicyStatus(ctx, &s3.GetBucketPolicyStatusInput{Bucket: &bucket}, there)); public || err != nil {
			return err
		}
		owner, err := c.S3.GetBucketOwnershipControls(ctx, &s3.GetBucketOwnershipControlsInput{Bucket: &bucket}, there)
		if awsapi.Code(err) == "OwnershipControlsNotFoundError" { // a bucket from before that setting, which takes ACLs
			return nil
		}
		if err == nil && owner.OwnershipControls != nil && slices.Contains(owner.OwnershipControls.Rules, noACLs) {
			f.problem(files[bucket], condition.Of(condition.IssuerBucketClosed, "bucket", bucket))
		}
		return err
	})
}

var noACLs = s3types.OwnershipControlsRule{ObjectOwnership: s3types.ObjectOwnershipBucketOwnerEnforced}
