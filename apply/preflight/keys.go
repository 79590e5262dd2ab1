package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkKeys checks the KMS keys for new volumes and launch templates. EC2 accepts any key, and a bad one only shows later, as a
// failed volume or an instance that terminates immediately.
func checkKeys(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	templates := map[string]topology.Ref{}
	for _, volume := range changesOf[topology.Volume](in) {
		if volume.isCreate() && volume.want.KMSKey != "" {
			users[volume.want.KMSKey] = volume.Ref
		}
	}
	for _, template := range changesOf[topology.LaunchTemplate](in) {
		for _, device := range template.want.BlockDevices {
			if template.touches("blockDevices") && device.KMSKey != "" {
				templates[device.KMSKey] = template.Ref
			}
		}
	}
	maps.Copy(users, templates)

	keys := slices.Sorted(maps.Keys(users))
	return checkConcurrently(ctx, keys, findings, func(ctx context.Context, key string, findings *Findings) error {
		out, err := clients.KMS.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &key})
		if awscall.IsNotFound(err) {
			findings.addProblem(users[key], in.notFound("KMS key", key, "the key"))
			return nil
		}
		if err != nil {
			return fmt.Errorf("describe KMS key %s: %w", key, err)
		}

		if problem := findKeyProblem(key, out.KeyMetadata); problem.IsSet() {
			findings.addProblem(users[key], problem)
			return nil
		}

		template, usedByTemplate := templates[key]
		if usedByTemplate && out.KeyMetadata.KeyManager == kmstypes.KeyManagerTypeCustomer {
			return checkAutoScalingKeyAccess(ctx, clients.KMS, template, out.KeyMetadata, findings)
		}
		return nil
	})
}

// findKeyProblem returns a condition if the key is not enabled, or is not a symmetric encryption key.
func findKeyProblem(key string, metadata *kmstypes.KeyMetadata) condition.Condition {
	switch {
	case metadata.KeyState != kmstypes.KeyStateEnabled:
		return condition.Of(condition.KeyDisabled, "key", key, "state", metadata.KeyState, "id", aws.ToString(metadata.KeyId))
	case metadata.KeySpec != kmstypes.KeySpecSymmetricDefault || metadata.KeyUsage != kmstypes.KeyUsageTypeEncryptDecrypt:
		return condition.Of(condition.KeyUnsuitable, "key", key, "usage", metadata.KeyUsage, "spec", metadata.KeySpec)
	}
	return condition.Condition{}
}

// autoScalingRole is the service-linked role with which Auto Scaling launches instances. By default it may use AWS managed
// keys, but not customer managed keys.
const autoScalingRole = "AWSServiceRoleForAutoScaling"

// checkAutoScalingKeyAccess checks that the key policy or a grant lets Auto Scaling use a customer managed key. Otherwise every
// instance terminates during launch with "Client.InternalError" or "Client.InvalidKMSKey.InvalidState".
func checkAutoScalingKeyAccess(
	ctx context.Context,
	api *kms.Client,
	template topology.Ref,
	metadata *kmstypes.KeyMetadata,
	findings *Findings,
) error {
	key := aws.ToString(metadata.KeyId)
	policy, err := api.GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: metadata.KeyId})
	if err != nil {
		return fmt.Errorf("read the policy of KMS key %s: %w", key, err)
	}

	principals, err := allowedPrincipals(aws.ToString(policy.Policy), "kms:CreateGrant")
	if err != nil {
		return fmt.Errorf("read the policy of KMS key %s: %w", key, err)
	}
	if slices.ContainsFunc(principals, mayBeAutoScalingRole) {
		return nil
	}

	partition, _, _ := strings.Cut(aws.ToString(metadata.Arn), ":kms:")
	role := fmt.Sprintf("%s:iam::%s:role/aws-service-role/autoscaling.amazonaws.com/%s",
		partition, aws.ToString(metadata.AWSAccountId), autoScalingRole)
	pages := kms.NewListGrantsPaginator(api, &kms.ListGrantsInput{KeyId: metadata.KeyId, GranteePrincipal: &role})
	grants, err := awsapi.CollectPages(ctx, pages, func(p *kms.ListGrantsOutput) []kmstypes.GrantListEntry { return p.Grants })
	if err != nil {
		return fmt.Errorf("list the grants of KMS key %s: %w", key, err)
	}

	if len(grants) == 0 {
		findings.addProblem(template, condition.Of(condition.KeyNotGranted, "key", key, "role", role))
	}
	return nil
}

// mayBeAutoScalingRole reports whether a principal in a key policy is, or could be, the Auto Scaling role. KMS shows some roles
// by their unique ID, which starts with AROA. The account principal does not count, because the role's IAM policy grants no
// access to keys.
func mayBeAutoScalingRole(principal string) bool {
	return principal == "*" || strings.HasPrefix(principal, "AROA") || strings.Contains(principal, autoScalingRole)
}
