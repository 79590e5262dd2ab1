package preflight

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

// fakeKMS holds the metadata, policy and grantee of each key, by key ID.
type fakeKMS struct {
	keys             map[string]kmstypes.KeyMetadata
	policies, grants map[string]string
}

func (f fakeKMS) DescribeKey(_ context.Context, in *kms.DescribeKeyInput, _ ...func(*kms.Options)) (*kms.DescribeKeyOutput, error) {
	key, ok := f.keys[*in.KeyId]
	if !ok {
		return nil, &kmstypes.NotFoundException{}
	}
	return &kms.DescribeKeyOutput{KeyMetadata: &key}, nil
}

func (f fakeKMS) GetKeyPolicy(_ context.Context, in *kms.GetKeyPolicyInput, _ ...func(*kms.Options)) (*kms.GetKeyPolicyOutput, error) {
	return &kms.GetKeyPolicyOutput{Policy: aws.String(f.policies[*in.KeyId])}, nil
}

func (f fakeKMS) ListGrants(_ context.Context, in *kms.ListGrantsInput, _ ...func(*kms.Options)) (*kms.ListGrantsOutput, error) {
	out := &kms.ListGrantsOutput{}
	if grantee := f.grants[*in.KeyId]; grantee != "" && grantee == aws.ToString(in.GranteePrincipal) {
		out.Grants = []kmstypes.GrantListEntry{{GranteePrincipal: &grantee}}
	}
	return out, nil
}

func (fakeKMS) GetCallerIdentity(context.Context, *sts.GetCallerIdentityInput, ...func(*sts.Options)) (*sts.GetCallerIdentityOutput, error) {
	return &sts.GetCallerIdentityOutput{Account: aws.String("123456789012")}, nil
}

//nolint:revive // the name is the SDK's
func (fakeKMS) GetEbsDefaultKmsKeyId(context.Context, *ec2.GetEbsDefaultKmsKeyIdInput, ...func(*ec2.Options)) (*ec2.GetEbsDefaultKmsKeyIdOutput, error) {
	return &ec2.GetEbsDefaultKmsKeyIdOutput{KmsKeyId: aws.String("alias/aws/ebs")}, nil
}

// keyProblems runs checkKeys for the creation of an encrypted resource, and returns the problems, one per line.
func keyProblems(t *testing.T, keys fakeKMS, user topology.Resource) string {
	t.Helper()
	var found Findings
	in := inputCreating(t, actual.Facts{}, user)
	in.ReadOnly = true // TestTheDefaultKeyOfTheAccountIsChecked covers the caller's own access
	if err := checkKeys(t.Context(), fakeClients(keys), in, &found); err != nil {
		t.Fatal(err)
	}
	return strings.Join(reasons(found), "\n")
}

func volumeWith(key string) topology.Volume {
	return topology.Volume{Name: "a.etcd-main.ha.example.com", Zone: "us-east-1a", Encrypted: true, KMSKey: key, Ownership: topology.Owned}
}

func templateWith(key string) topology.LaunchTemplate {
	return topology.LaunchTemplate{Name: "nodes", BlockDevices: []topology.BlockDevice{{Device: topology.RootDevice, Encrypted: true, KMSKey: key}}, Ownership: topology.Owned}
}

func TestUnusableKMSKeyIsReported(t *testing.T) {
	good := kmstypes.KeyMetadata{KeyId: aws.String("1234"), KeyState: kmstypes.KeyStateEnabled, KeySpec: kmstypes.KeySpecSymmetricDefault, KeyUsage: kmstypes.KeyUsageTypeEncryptDecrypt}
	deleting, signing := good, good
	deleting.KeyState = kmstypes.KeyStatePendingDeletion
	signing.KeyUsage, signing.KeySpec = kmstypes.KeyUsageTypeSignVerify, kmstypes.KeySpecRsa2048
	keys := fakeKMS{keys: map[string]kmstypes.KeyMetadata{"good": good, "ends": deleting, "signs": signing}}
	for key, want := range map[string]string{
		"":      "",
		"good":  "",
		"gone":  "there is no KMS key gone in us-east-1",
		"ends":  "KMS key ends is PendingDeletion",
		"signs": "KMS key signs is for SIGN_VERIFY with RSA_2048",
	} {
		t.Run(key, func(t *testing.T) {
			for _, user := range []topology.Resource{volumeWith(key), templateWith(key)} {
				if got := keyProblems(t, keys, user); (got == "") != (want == "") || !strings.Contains(got, want) {
					t.Errorf("%s: unexpected findings %q", user.Ref(), got)
				}
			}
		})
	}
}

// The test covers the common forms of key policies.
func TestKMSKeyThatAutoScalingCannotUseIsReported(t *testing.T) {
	const (
		role       = "arn:aws-cn:iam::123456789012:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling"
		account    = `{"Effect": "Allow", "Principal": {"AWS": "arn:aws-cn:iam::123456789012:root"}, "Action": "kms:*", "Resource": "*"}`
		uses       = `{"Effect": "Allow", "Principal": {"AWS": ["` + role + `"]}, "Action": ["kms:Decrypt", "kms:GenerateDataKey*"], "Resource": "*"}`
		attaches   = `{"Effect": "Allow", "Principal": {"AWS": ["arn:aws-cn:iam::123456789012:role/ann", "` + role + `"]}, "Action": ["kms:CreateGrant"], "Resource": "*"}`
		throughEC2 = `{"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": ["kms:Create*"], "Resource": "*", "Condition": {"StringEquals": {"kms:ViaService": "ec2.cn-north-1.amazonaws.com.cn"}}}`
		denies     = `{"Effect": "Deny", "Principal": "*", "Action": "kms:CreateGrant", "Resource": "*"}`
	)
	for name, c := range map[string]struct {
		statements, grantee string
		managed             kmstypes.KeyManagerType
		fails               bool
	}{
		"the policy that KMS gives a new key":    {statements: "[" + account + "]", fails: true},
		"the same without brackets":              {statements: account, fails: true},
		"the role may use it, and not attach":    {statements: "[" + account + "," + uses + "]", fails: true},
		"nobody is allowed by a refusal":         {statements: "[" + account + "," + denies + "]", fails: true},
		"as the guide to Auto Scaling says":      {statements: "[" + account + "," + uses + "," + attaches + "]"},
		"whoever comes through EC2":              {statements: "[" + account + "," + throughEC2 + "]"},
		"a role that KMS shows by its id":        {statements: `{"Effect": "Allow", "Principal": {"AWS": "AROAEXAMPLE"}, "Action": "kms:*"}`},
		"the key is granted to the role":         {statements: account, grantee: role},
		"the key is granted to somebody else":    {statements: account, grantee: "arn:aws-cn:iam::123456789012:role/ann", fails: true},
		"a key of AWS's own, which everyone has": {statements: account, managed: kmstypes.KeyManagerTypeAws},
	} {
		t.Run(name, func(t *testing.T) {
			key := kmstypes.KeyMetadata{
				KeyId: aws.String("1"), Arn: aws.String("arn:aws-cn:kms:cn-north-1:123456789012:key/1"), AWSAccountId: aws.String("123456789012"), KeyManager: kmstypes.KeyManagerTypeCustomer,
				KeyState: kmstypes.KeyStateEnabled, KeySpec: kmstypes.KeySpecSymmetricDefault, KeyUsage: kmstypes.KeyUsageTypeEncryptDecrypt,
			}
			if c.managed != "" {
				key.KeyManager = c.managed
			}
			keys := fakeKMS{map[string]kmstypes.KeyMetadata{"1": key}, map[string]string{"1": `{"Statement": ` + c.statements + `}`}, map[string]string{"1": c.grantee}}
			if got := keyProblems(t, keys, templateWith("1")); (got != "") != c.fails || c.fails && !strings.Contains(got, "aws kms create-grant --key-id 1 --grantee-principal "+role+" --operations") {
				t.Errorf("problems = %q, want a create-grant command only if Auto Scaling cannot use the key", got)
			}
			if got := keyProblems(t, keys, volumeWith("1")); got != "" { // Auto Scaling does not use etcd volumes
				t.Errorf("problems for a volume = %q, want none", got)
			}
		})
	}
}
