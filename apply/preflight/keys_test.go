package preflight

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/topology"
)

// locksmith knows keys by their ids, and their policies and to whom they are granted.
type locksmith struct {
	keys             map[string]kmstypes.KeyMetadata
	policies, grants map[string]string
}

func (l locksmith) DescribeKey(_ context.Context, in *kms.DescribeKeyInput, _ ...func(*kms.Options)) (*kms.DescribeKeyOutput, error) {
	key, there := l.keys[*in.KeyId]
	if !there {
		return nil, &kmstypes.NotFoundException{}
	}
	return &kms.DescribeKeyOutput{KeyMetadata: &key}, nil
}

func (l locksmith) GetKeyPolicy(_ context.Context, in *kms.GetKeyPolicyInput, _ ...func(*kms.Options)) (*kms.GetKeyPolicyOutput, error) {
	return &kms.GetKeyPolicyOutput{Policy: aws.String(l.policies[*in.KeyId])}, nil
}

func (l locksmith) ListGrants(_ context.Context, in *kms.ListGrantsInput, _ ...func(*kms.Options)) (*kms.ListGrantsOutput, error) {
	out := &kms.ListGrantsOutput{}
	if who := l.grants[*in.KeyId]; who != "" && who == aws.ToString(in.GranteePrincipal) {
		out.Grants = []kmstypes.GrantListEntry{{GranteePrincipal: &who}}
	}
	return out, nil
}

// toldOf checks a key that somebody wants to encrypt with, and joins what is found.
func toldOf(t *testing.T, keys locksmith, user topology.Resource) string {
	t.Helper()
	var found Findings
	if err := checkKeys(t.Context(), answeredBy(keys), creating(t, actual.Facts{}, user), &found); err != nil {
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

func TestAKeyThatCannotBeUsedIsFoundBeforeADiskIsMade(t *testing.T) {
	good := kmstypes.KeyMetadata{KeyId: aws.String("1234"), KeyState: kmstypes.KeyStateEnabled, KeySpec: kmstypes.KeySpecSymmetricDefault, KeyUsage: kmstypes.KeyUsageTypeEncryptDecrypt}
	ends, signs := good, good
	ends.KeyState = kmstypes.KeyStatePendingDeletion
	signs.KeyUsage, signs.KeySpec = kmstypes.KeyUsageTypeSignVerify, kmstypes.KeySpecRsa2048
	keys := locksmith{keys: map[string]kmstypes.KeyMetadata{"good": good, "ends": ends, "signs": signs}}
	for key, want := range map[string]string{
		"":      "",
		"good":  "",
		"gone":  "there is no KMS key gone in us-east-1",
		"ends":  "KMS key ends is PendingDeletion",
		"signs": "KMS key signs is for SIGN_VERIFY with RSA_2048",
	} {
		t.Run(key, func(t *testing.T) {
			for _, user := range []topology.Resource{volumeWith(key), templateWith(key)} {
				if told := toldOf(t, keys, user); (told == "") != (want == "") || !strings.Contains(told, want) {
					t.Errorf("%s: %q", user.Ref(), told)
				}
			}
		})
	}
}

// TestAKeyThatAutoScalingMayNotUseIsFoundBeforeInstancesEndWhileTheyStart goes through what policies of keys look like.
func TestAKeyThatAutoScalingMayNotUseIsFoundBeforeInstancesEndWhileTheyStart(t *testing.T) {
	const (
		role       = "arn:aws-cn:iam::123456789012:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling"
		account    = `{"Effect": "Allow", "Principal": {"AWS": "arn:aws-cn:iam::123456789012:root"}, "Action": "kms:*", "Resource": "*"}`
		uses       = `{"Effect": "Allow", "Principal": {"AWS": ["` + role + `"]}, "Action": ["kms:Decrypt", "kms:GenerateDataKey*"], "Resource": "*"}`
		attaches   = `{"Effect": "Allow", "Principal": {"AWS": ["arn:aws-cn:iam::123456789012:role/ann", "` + role + `"]}, "Action": ["kms:CreateGrant"], "Resource": "*"}`
		throughEC2 = `{"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": ["kms:Create*"], "Resource": "*", "Condition": {"StringEquals": {"kms:ViaService": "ec2.cn-north-1.amazonaws.com.cn"}}}`
		refuses    = `{"Effect": "Deny", "Principal": "*", "Action": "kms:CreateGrant", "Resource": "*"}`
	)
	for name, c := range map[string]struct {
		statements, grantee string
		managed             kmstypes.KeyManagerType
		fails               bool
	}{
		"the policy that KMS gives a new key":    {statements: "[" + account + "]", fails: true},
		"the same without brackets":              {statements: account, fails: true},
		"the role may use it, and not attach":    {statements: "[" + account + "," + uses + "]", fails: true},
		"nobody is allowed by a refusal":         {statements: "[" + account + "," + refuses + "]", fails: true},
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
			keys := locksmith{map[string]kmstypes.KeyMetadata{"1": key}, map[string]string{"1": `{"Statement": ` + c.statements + `}`}, map[string]string{"1": c.grantee}}
			if told := toldOf(t, keys, templateWith("1")); (told != "") != c.fails || c.fails && !strings.Contains(told, "aws kms create-grant --key-id 1 --grantee-principal "+role+" --operations") {
				t.Errorf("%q", told)
			}
			if told := toldOf(t, keys, volumeWith("1")); told != "" { // which Auto Scaling has nothing to do with
				t.Errorf("a volume: %q", told)
			}
		})
	}
}
