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

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkKeys checks the keys that new disks are to be encrypted with. EC2 takes any key, and tells of a bad one by a
// volume that breaks, or an instance that ends at once.
func checkKeys(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	users := map[string]topology.Ref{}
	templates := map[string]topology.Ref{}
	for _, v := range changesOf[topology.Volume](in) {
		if v.creates() && v.want.KMSKey != "" {
			users[v.want.KMSKey] = v.Ref
		}
	}
	for _, t := range changesOf[topology.LaunchTemplate](in) {
		for _, d := range t.want.BlockDevices {
			if t.has("blockDevices") && d.KMSKey != "" {
				templates[d.KMSKey] = t.Ref
			}
		}
	}
	maps.Copy(users, templates)
	keys := slices.Sorted(maps.Keys(users))
	return ask(ctx, keys, f, func(ctx context.Context, key string, f *Findings) error {
		out, err := c.KMS.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &key})
		switch {
		case awsapi.NotFound(err):
			f.problem(users[key], condition.Of(condition.KeyMissing, "key", key, "region", in.Region))
		case err != nil:
			return err
		default:
			judgeKey(users[key], key, out.KeyMetadata, f)
			if template, launches := templates[key]; launches && len(f.Problems) == 0 && out.KeyMetadata.KeyManager == kmstypes.KeyManagerTypeCustomer {
				return judgeLaunches(ctx, c.KMS, template, out.KeyMetadata, f)
			}
		}
		return nil
	})
}

func judgeKey(user topology.Ref, key string, is *kmstypes.KeyMetadata, f *Findings) {
	switch {
	case is.KeyState != kmstypes.KeyStateEnabled:
		f.problem(user, condition.Of(condition.KeyDisabled, "key", key, "state", is.KeyState, "id", aws.ToString(is.KeyId)))
	case is.KeySpec != kmstypes.KeySpecSymmetricDefault || is.KeyUsage != kmstypes.KeyUsageTypeEncryptDecrypt:
		f.problem(user, condition.Of(condition.KeyUnsuitable, "key", key, "usage", is.KeyUsage, "spec", is.KeySpec))
	}
}

// scalingRole is what Auto Scaling starts instances as. AWS lets it use the keys of AWS, and none of a customer's.
const scalingRole = "AWSServiceRoleForAutoScaling"

// judgeLaunches checks whether Auto Scaling may use a customer's key: by the key's own policy, or by a grant. If not, every
// instance ends while it starts, and says "Client.InternalError" or "Client.InvalidKMSKey.InvalidState".
func judgeLaunches(ctx context.Context, api *kms.Client, template topology.Ref, is *kmstypes.KeyMetadata, f *Findings) error {
	has, err := api.GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: is.KeyId})
	if err != nil {
		return err
	}
	users, err := allowedBy(aws.ToString(has.Policy), "kms:CreateGrant")
	if err != nil || slices.ContainsFunc(users, mayBeScaling) {
		return err
	}
	partition, _, _ := strings.Cut(aws.ToString(is.Arn), ":kms:")
	role := fmt.Sprintf("%s:iam::%s:role/aws-service-role/autoscaling.amazonaws.com/%s", partition, aws.ToString(is.AWSAccountId), scalingRole)
	granted, err := api.ListGrants(ctx, &kms.ListGrantsInput{KeyId: is.KeyId, GranteePrincipal: &role})
	if err != nil || len(granted.Grants) > 0 {
		return err
	}
	f.problem(template, condition.Of(condition.KeyNotGranted, "key", aws.ToString(is.KeyId), "role", role))
	return nil
}

// mayBeScaling reports whether a policy means Auto Scaling's role, or might: KMS shows some roles by their ids.
// The account as a whole is not it: IAM gives the role no keys.
func mayBeScaling(principal string) bool {
	return principal == "*" || strings.HasPrefix(principal, "AROA") || strings.Contains(principal, scalingRole)
}
