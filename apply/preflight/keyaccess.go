package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// generateDataKey is what EC2 does first with a volume's key, in the name of the role that creates the volume.
const generateDataKey = "kms:GenerateDataKeyWithoutPlaintext"

// checkOwnKeyAccess checks that the caller may encrypt a volume with a customer managed key. It reports a problem only if neither
// IAM, nor the key's policy, nor a grant can allow that.
func checkOwnKeyAccess(
	ctx context.Context,
	clients awsapi.Clients,
	in Input,
	volume topology.Ref,
	metadata *kmstypes.KeyMetadata,
	findings *Findings,
) error {
	callerARN, err := callerPrincipalARN(ctx, clients)
	if err != nil || callerARN == "" {
		return err
	}

	key := aws.ToString(metadata.Arn)
	sim := &simulation{
		resource:  topology.Volume{},
		arnSuffix: key,
		actions:   map[string]int{generateDataKey: 1},
	}
	if err := sim.simulate(ctx, clients.IAM, in, callerARN); err != nil {
		return err
	}
	if err := sim.confirmDenials(ctx, clients.IAM, in, callerARN); err != nil || len(sim.denied) == 0 {
		return err
	}

	mayAdmit, err := mayKeyAdmit(ctx, clients.KMS, metadata, callerARN)
	if err != nil {
		return fmt.Errorf("IAM does not let this role use KMS key %s; check whether the key does: %w", key, err)
	}
	if !mayAdmit {
		findings.addProblem(volume, condition.Of(condition.PermissionMissing,
			"action", generateDataKey,
			"changes", "a new volume with KMS key "+key+" needs",
			"how", awscall.AccessDeniedRemedy(generateDataKey),
		))
	}
	return nil
}

// mayKeyAdmit reports whether the policy of a key, or a grant, may let a principal use it without any permission in IAM.
func mayKeyAdmit(ctx context.Context, api *kms.Client, metadata *kmstypes.KeyMetadata, principalARN string) (bool, error) {
	principal, err := arn.Parse(principalARN)
	if err != nil {
		return false, err
	}
	principals, err := listAdmittedByPolicy(ctx, api, metadata, principal.AccountID, generateDataKey)
	if err != nil {
		return false, err
	}

	// A session of the role and its unique ID are not known here.
	mayBePrincipal := func(named string) bool {
		return named == "*" || named == principalARN || strings.HasPrefix(named, "AROA") || strings.Contains(named, ":assumed-role/")
	}
	if slices.ContainsFunc(principals, mayBePrincipal) {
		return true, nil
	}

	pages := kms.NewListGrantsPaginator(api, &kms.ListGrantsInput{KeyId: metadata.Arn, GranteePrincipal: &principalARN})
	grants, err := awsapi.CollectPages(ctx, pages, func(p *kms.ListGrantsOutput) []kmstypes.GrantListEntry { return p.Grants })
	return len(grants) > 0, err
}
