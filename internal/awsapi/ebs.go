package awsapi

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// EBSDefaults say whether an account's own KMS key encrypts the volumes in a region that name no key. The zero value means that it
// does not. Volumes may still get the AWS managed key, which needs no permission.
type EBSDefaults struct {
	// Key is the ARN of the default key.
	Key string
	// EncryptsAll is set if a volume gets it without asking for encryption.
	EncryptsAll bool
}

// ReadEBSDefaults reads the defaults. After an error, the result has what could be read.
func ReadEBSDefaults(ctx context.Context, api *ec2.Client) (EBSDefaults, error) {
	key, err := api.GetEbsDefaultKmsKeyId(ctx, &ec2.GetEbsDefaultKmsKeyIdInput{})
	if err != nil {
		return EBSDefaults{}, fmt.Errorf("read the account's default key for EBS: %w", err)
	}

	defaults := EBSDefaults{Key: aws.ToString(key.KmsKeyId)}
	if defaults.Key == "" || strings.HasSuffix(defaults.Key, "alias/aws/ebs") {
		return EBSDefaults{}, nil
	}

	setting, err := api.GetEbsEncryptionByDefault(ctx, &ec2.GetEbsEncryptionByDefaultInput{})
	if err != nil {
		return defaults, fmt.Errorf("check whether the account encrypts all volumes: %w", err)
	}
	defaults.EncryptsAll = aws.ToBool(setting.EbsEncryptionByDefault)
	return defaults, nil
}

// KeyFor returns the key of a new volume with the given request, or "" if that needs no permission.
func (d EBSDefaults) KeyFor(isEncrypted bool, namedKey string) string {
	switch {
	case namedKey != "":
		return namedKey
	case isEncrypted || d.EncryptsAll:
		return d.Key
	}
	return ""
}
