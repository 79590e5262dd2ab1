package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A keyUse names one new volume and one launch template that need a KMS key. Either may be zero.
type keyUse struct {
	volume, template topology.Ref
}

// first returns the resource on which a problem of the key itself is reported.
func (u keyUse) first() topology.Ref { return cmp.Or(u.template, u.volume) }

// An encryption is what a volume or a block device asks for.
type encryption struct {
	isRequested bool
	key         string
}

// checkKeys checks the KMS keys for new volumes and launch templates. EC2 accepts any key, and a bad one only shows later, as a
// failed volume or an instance that terminates immediately.
func checkKeys(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	uses, defaultErr := findKeyUses(ctx, clients.EC2, in)

	err := checkConcurrently(ctx, slices.Sorted(maps.Keys(uses)), findings, func(ctx context.Context, key string, findings *Findings) error {
		return checkKey(ctx, clients, in, key, uses[key], findings)
	})
	return errors.Join(defaultErr, err)
}

// CheckKeys checks the KMS keys of all of a cluster's volumes and launch templates, regardless of the current plan. It ignores
// in.Changes. It returns an error if AWS could not be queried, together with what it has found all the same.
func CheckKeys(ctx context.Context, clients awsapi.Clients, in Input) (Findings, error) {
	in.Changes = nil
	for ref, want := range in.Want.All() {
		in.Changes = append(in.Changes, Change{Ref: ref, Want: want})
	}

	var findings Findings
	err := checkKeys(ctx, clients, in, &findings)
	return findings, err
}

// findKeyUses returns the keys that the changes need, with the account's default key for EBS. If that cannot be read, it returns an
// error and the others.
func findKeyUses(ctx context.Context, api *ec2.Client, in Input) (map[string]keyUse, error) {
	requests := map[encryption]keyUse{}
	for _, volume := range changesOf[topology.Volume](in) {
		if volume.isCreate() {
			requests[encryption{isRequested: volume.want.Encrypted, key: volume.want.KMSKey}] = keyUse{volume: volume.Ref}
		}
	}
	for _, template := range changesOf[topology.LaunchTemplate](in) {
		for _, device := range template.want.BlockDevices {
			if template.touches("blockDevices") && device.Ephemeral == "" {
				request := encryption{isRequested: device.Encrypted, key: device.KMSKey}
				requests[request] = keyUse{volume: requests[request].volume, template: template.Ref}
			}
		}
	}

	_, hasEncrypted := requests[encryption{isRequested: true}]
	_, hasUnencrypted := requests[encryption{}]
	var defaults awsapi.EBSDefaults
	var err error
	if hasEncrypted || hasUnencrypted {
		defaults, err = awsapi.ReadEBSDefaults(ctx, api)
	}

	uses := map[string]keyUse{}
	for _, request := range slices.SortedFunc(maps.Keys(requests), compareEncryptions) {
		if key := defaults.KeyFor(request.isRequested, request.key); key != "" {
			use := requests[request]
			uses[key] = keyUse{volume: cmp.Or(uses[key].volume, use.volume), template: cmp.Or(uses[key].template, use.template)}
		}
	}
	return uses, err
}

func compareEncryptions(a, b encryption) int {
	return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(strconv.FormatBool(a.isRequested), strconv.FormatBool(b.isRequested)))
}

// checkKey checks that a key exists, and that those who create its volumes may use it.
func checkKey(ctx context.Context, clients awsapi.Clients, in Input, key string, use keyUse, findings *Findings) error {
	out, err := clients.KMS.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &key})
	if awscall.IsNotFound(err) {
		findings.addProblem(use.first(), in.notFound("KMS key", key, "the key"))
		return nil
	}
	if _, isDenied := awscall.DeniedAction(err); isDenied {
		// The key's policy may still let the role use it through EC2.
		findings.addWarning("new volumes get KMS key %s, on which AWS denied kms:DescribeKey; they fail if this role may not use it: "+
			"run quorate iam-policy with credentials for the account, and grant what it prints", key)
		return nil
	}
	if err != nil {
		return fmt.Errorf("describe KMS key %s: %w", key, err)
	}

	if problem := findKeyProblem(key, out.KeyMetadata); problem.IsSet() {
		findings.addProblem(use.first(), problem)
		return nil
	}
	if out.KeyMetadata.KeyManager != kmstypes.KeyManagerTypeCustomer {
		return nil
	}

	var templateErr, volumeErr error
	if !use.template.IsZero() {
		templateErr = checkAutoScalingKeyAccess(ctx, clients, use.template, out.KeyMetadata, findings)
	}
	if !use.volume.IsZero() && !in.ReadOnly {
		volumeErr = checkOwnKeyAccess(ctx, clients, in, use.volume, out.KeyMetadata, findings)
	}
	return cmp.Or(templateErr, volumeErr)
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
	clients awsapi.Clients,
	template topology.Ref,
	metadata *kmstypes.KeyMetadata,
	findings *Findings,
) error {
	caller, err := clients.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return fmt.Errorf("identify the caller: %w", err)
	}
	account := aws.ToString(caller.Account)

	// KMS finds a key of another account only by its ARN.
	key := aws.ToString(metadata.KeyId)
	if aws.ToString(metadata.AWSAccountId) != account {
		key = aws.ToString(metadata.Arn)
	}

	principals, err := listAdmittedByPolicy(ctx, clients.KMS, metadata, account, "kms:CreateGrant")
	if err != nil {
		return fmt.Errorf("read the policy of KMS key %s: %w", key, err)
	}
	if slices.ContainsFunc(principals, mayBeAutoScalingRole) {
		return nil
	}

	partition, _, _ := strings.Cut(aws.ToString(metadata.Arn), ":kms:")
	role := fmt.Sprintf("%s:iam::%s:role/aws-service-role/autoscaling.amazonaws.com/%s", partition, account, autoScalingRole)
	pages := kms.NewListGrantsPaginator(clients.KMS, &kms.ListGrantsInput{KeyId: &key, GranteePrincipal: &role})
	grants, err := awsapi.CollectPages(ctx, pages, func(p *kms.ListGrantsOutput) []kmstypes.GrantListEntry { return p.Grants })
	if err != nil {
		return fmt.Errorf("list the grants of KMS key %s: %w", key, err)
	}

	if len(grants) == 0 {
		findings.addProblem(template, condition.Of(condition.KeyNotGranted, "key", key, "role", role))
	}
	return nil
}

// listAdmittedByPolicy returns the principals to which a key's policy allows an action. For a key of another account it returns none:
// KMS does not show that policy, and it admits only those whom IAM admits too.
func listAdmittedByPolicy(ctx context.Context, api *kms.Client, metadata *kmstypes.KeyMetadata, account, action string) ([]string, error) {
	if aws.ToString(metadata.AWSAccountId) != account {
		return nil, nil
	}

	policy, err := api.GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: metadata.KeyId})
	if err != nil {
		return nil, err
	}
	return allowedPrincipals(aws.ToString(policy.Policy), action)
}

// mayBeAutoScalingRole reports whether a principal in a key policy is, or could be, the Auto Scaling role. KMS shows some roles
// by their unique ID, which starts with AROA. The account principal does not count, because the role's IAM policy grants no
// access to keys.
func mayBeAutoScalingRole(principal string) bool {
	return principal == "*" || strings.HasPrefix(principal, "AROA") || strings.Contains(principal, autoScalingRole)
}
