package actual

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/quorate/quorate/internal/awsapi"
)

// KeyARN returns the ARN of the KMS key that an alias stands for. EC2 only tells the ARN of a volume's key.
func KeyARN(ctx context.Context, c awsapi.Clients, alias string) (string, error) {
	out, err := c.KMS.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &alias})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.KeyMetadata.Arn), nil
}
