package awssim

import "cmp"

// managedKeyID is the ID of the AWS managed key for EBS, which every caller in the account may use through EC2.
const managedKeyID = "0eb50eb5-0000-4000-8000-000000000000"

// defaultKeyARN returns the key of an encrypted volume that names none.
func (w *world) defaultKeyARN() string {
	return w.arn("kms", "key/"+cmp.Or(w.region.traits.DefaultEBSKey, managedKeyID))
}

type ebsDefaultKeyOutput struct {
	KeyID string `xml:"kmsKeyId"`
}

// getEBSDefaultKey names the AWS managed key by its alias, and any other by its ARN.
func (w *world) getEBSDefaultKey(struct{}) (ebsDefaultKeyOutput, error) {
	if w.region.traits.DefaultEBSKey == "" {
		return ebsDefaultKeyOutput{KeyID: "alias/aws/ebs"}, nil
	}
	return ebsDefaultKeyOutput{KeyID: w.defaultKeyARN()}, nil
}

type ebsEncryptionOutput struct {
	IsEnabled bool `xml:"ebsEncryptionByDefault"`
}

func (w *world) getEBSEncryptionByDefault(struct{}) (ebsEncryptionOutput, error) {
	return ebsEncryptionOutput{IsEnabled: w.region.traits.EncryptsVolumes}, nil
}
