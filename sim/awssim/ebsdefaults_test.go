package awssim_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/sim/awssim"
)

func TestVolumesGetTheDefaultsOfTheAccount(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.SetTraits(awssim.Traits{EncryptsVolumes: true, DefaultEBSKey: "1234"})

	key := aws.ToString(call(w.ec2.GetEbsDefaultKmsKeyId(ctx, &ec2.GetEbsDefaultKmsKeyIdInput{})).must(t).KmsKeyId)
	if !strings.HasSuffix(key, ":key/1234") {
		t.Errorf("the default key is %q, want the ARN of 1234", key)
	}
	if !*call(w.ec2.GetEbsEncryptionByDefault(ctx, &ec2.GetEbsEncryptionByDefaultInput{})).must(t).EbsEncryptionByDefault {
		t.Error("encryption by default is off")
	}
	if got := w.describeVolume(t, w.createVolume(t, "us-east-1a")); aws.ToString(got.KmsKeyId) != key {
		t.Errorf("a volume that asks for no encryption has the key %q, want %q", aws.ToString(got.KmsKeyId), key)
	}
}
