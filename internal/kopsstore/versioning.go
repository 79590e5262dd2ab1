package kopsstore

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// Versioning describes the bucket settings that decide whether old versions of Quorate's own documents are kept.
type Versioning struct {
	// Bucket and Prefix locate the folder .quorate.
	Bucket, Prefix string
	// Enabled is false if versioning is off or suspended. The fields below are then not read.
	Enabled bool
	// Expires reports that a lifecycle rule deletes the noncurrent versions of all objects under Prefix.
	Expires bool
	// HasRules reports that the bucket has a lifecycle configuration.
	HasRules bool
	// LegacyRules reports that its rules have a Prefix instead of a Filter. S3 rejects a mix of the two.
	LegacyRules bool
	// TransitionsSmallObjects reports that the configuration has the setting varies_by_storage_class, which is not the default.
	TransitionsSmallObjects bool
}

// ReadVersioning reads the settings of the bucket that has the folder of a cluster, given as an s3:// URL.
func (b *Buckets) ReadVersioning(ctx context.Context, cluster string) (Versioning, error) {
	location, isS3 := strings.CutPrefix(topology.DocumentURL(cluster, ""), "s3://")
	if !isS3 {
		return Versioning{}, fmt.Errorf("%s is not in a bucket", cluster)
	}

	var settings Versioning
	settings.Bucket, settings.Prefix, _ = strings.Cut(location, "/")
	client, err := b.clientFor(ctx, settings.Bucket)
	if err != nil {
		return Versioning{}, err
	}

	versioning, err := client.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: aws.String(settings.Bucket)})
	if err != nil {
		return Versioning{}, fmt.Errorf("read the versioning of s3://%s: %w", settings.Bucket, err)
	}
	settings.Enabled = versioning.Status == s3types.BucketVersioningStatusEnabled
	if !settings.Enabled {
		return settings, nil
	}

	lifecycle, err := client.GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{
		Bucket: aws.String(settings.Bucket),
	})
	if awscall.Code(err) == "NoSuchLifecycleConfiguration" {
		return settings, nil
	}
	if err != nil {
		return Versioning{}, fmt.Errorf("read the lifecycle rules of s3://%s: %w", settings.Bucket, err)
	}

	settings.HasRules = true
	for _, rule := range lifecycle.Rules {
		if expiresOldVersions(rule, settings.Prefix) {
			settings.Expires = true
		}
		if rule.Filter == nil {
			settings.LegacyRules = true
		}
	}

	minimumSize := lifecycle.TransitionDefaultMinimumObjectSize
	settings.TransitionsSmallObjects = minimumSize == s3types.TransitionDefaultMinimumObjectSizeVariesByStorageClass
	return settings, nil
}

// expiresOldVersions reports whether a lifecycle rule deletes the noncurrent versions of all objects under the prefix.
func expiresOldVersions(rule s3types.LifecycleRule, prefix string) bool {
	if rule.Status != s3types.ExpirationStatusEnabled || rule.NoncurrentVersionExpiration == nil {
		return false
	}
	if rule.Filter == nil {
		return strings.HasPrefix(prefix, aws.ToString(rule.Prefix)) //nolint:staticcheck // older buckets still have such rules
	}
	return selectsAll(*rule.Filter, prefix)
}

// selectsAll reports whether a lifecycle filter matches all of Quorate's documents under a prefix. These have no tags, and may
// have any size.
func selectsAll(filter s3types.LifecycleRuleFilter, prefix string) bool {
	if and := filter.And; and != nil {
		if len(and.Tags) > 0 {
			return false
		}
		filter = s3types.LifecycleRuleFilter{
			Prefix:                and.Prefix,
			ObjectSizeGreaterThan: and.ObjectSizeGreaterThan,
			ObjectSizeLessThan:    and.ObjectSizeLessThan,
		}
	}

	if filter.Tag != nil {
		return false
	}
	if aws.ToInt64(filter.ObjectSizeGreaterThan) > 0 || aws.ToInt64(filter.ObjectSizeLessThan) > 0 {
		return false
	}
	return strings.HasPrefix(prefix, aws.ToString(filter.Prefix))
}
