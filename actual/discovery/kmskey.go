package discovery

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/quorate/quorate/internal/awsapi"
)

// ResolveKeyAlias resolves a KMS key alias to the key's ARN. EC2 reports a volume's key only by ARN.
func ResolveKeyAlias(ctx context.Context, clients awsapi.Clients, alias string) (string, error) {
	out, err := clients.KMS.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &alias})
	if err != nil {
		return "", fmt.Errorf("describe KMS key %s: %w", alias, err)
	}
	return aws.ToString(out.KeyMetadata.Arn), nil
}
