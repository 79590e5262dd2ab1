package awsapi

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func TestAWriteIsDescribedByItsIdentifiersOnly(t *testing.T) {
	secret := "secret"
	for want, input := range map[string]any{
		"InstanceIds=i-1 InstanceIds=i-2": &ec2.TerminateInstancesInput{InstanceIds: []string{"i-1", "i-2"}},
		"Name=prod": &ec2.CreateVpcInput{
			TagSpecifications: TagSpecifications(ec2types.ResourceTypeVpc, map[string]string{"Name": "prod", "token": secret}),
		},
		"LaunchTemplateId=lt-1": &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateId:   new("lt-1"),
			LaunchTemplateData: &ec2types.RequestLaunchTemplateData{UserData: &secret},
		},
		"ResourceId=nodes": &autoscaling.CreateOrUpdateTagsInput{Tags: []asgtypes.Tag{
			{ResourceId: new("nodes"), Key: new("a"), Value: &secret},
			{ResourceId: new("nodes"), Key: new("b")},
		}},
		"RoleName=nodes": &iam.PutRolePolicyInput{RoleName: new("nodes"), PolicyDocument: &secret},
		"Bucket=state Key=pki/keyset.yaml": &s3.PutObjectInput{
			Bucket:         new("state"),
			Key:            new("pki/keyset.yaml"),
			Body:           strings.NewReader(secret),
			SSECustomerKey: &secret,
		},
	} {
		if got := describeResource(input); got != want {
			t.Errorf("%T: got %q, want %q", input, got, want)
		}
	}
}
