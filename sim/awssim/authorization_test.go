package awssim_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scalingtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/sim/awssim"
)

// allowPolicy returns a policy with one Allow statement on all resources for each argument. An argument is a comma-separated list
// of actions, optionally followed by a space and JSON to append to the statement.
func allowPolicy(statements ...string) []byte {
	for i, s := range statements {
		actions, rest, _ := strings.Cut(s, " ")
		statements[i] = `{"Effect": "Allow", "Action": ["` + strings.ReplaceAll(actions, ",", `", "`) + `"], "Resource": "*"` + rest + `}`
	}
	return []byte(`{"Version": "2012-10-17", "Statement": [` + strings.Join(statements, ", ") + `]}`)
}

const clusterTagCondition = `, "Condition": {"StringEquals": {"aws:ResourceTag/KubernetesCluster": "ha"}}`

func clusterTagSpec(resource types.ResourceType, name string) []types.TagSpecification {
	return []types.TagSpecification{{ResourceType: resource, Tags: []types.Tag{{Key: aws.String("KubernetesCluster"), Value: &name}}}}
}

func TestResourceTagConditionRestrictsAccess(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	vpc := func(cluster string) *string {
		return call(w.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16"), TagSpecifications: clusterTagSpec("vpc", cluster)})).must(t).Vpc.VpcId
	}
	ours, others := vpc("ha"), vpc("other")
	if err := w.EnforceIAM(allowPolicy("ec2:DeleteVpc " + clusterTagCondition)); err != nil {
		t.Fatal(err)
	}
	_, err := w.ec2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: others})
	wantCode(t, err, "UnauthorizedOperation")
	if !strings.Contains(err.Error(), "not authorized to perform: ec2:DeleteVpc on resource: arn:aws:ec2:us-east-1:123456789012:vpc/"+*others) {
		t.Error(err)
	}
	call(w.ec2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: ours, DryRun: aws.Bool(true)})).wantCode(t, "DryRunOperation")
	call(w.ec2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: others, DryRun: aws.Bool(true)})).wantCode(t, "UnauthorizedOperation")
	call(w.ec2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: ours})).must(t)
}

func TestTaggingOnCreateRequiresCreateTagsPermission(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	plain := &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")}
	with := &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16"), TagSpecifications: clusterTagSpec("vpc", "ha")}
	if err := w.EnforceIAM(allowPolicy("ec2:CreateVpc")); err != nil {
		t.Fatal(err)
	}
	id := call(w.ec2.CreateVpc(ctx, plain)).must(t).Vpc.VpcId
	if _, err := w.ec2.CreateVpc(ctx, with); err == nil || !strings.Contains(err.Error(), "to perform: ec2:CreateTags") {
		t.Errorf("CreateVpc with tags: got error %v, want ec2:CreateTags to be denied", err)
	}
	if err := w.EnforceIAM(allowPolicy("ec2:CreateVpc", `ec2:CreateTags , "Condition": {"StringEquals": {"ec2:CreateAction": "CreateVpc"}}`)); err != nil {
		t.Fatal(err)
	}
	call(w.ec2.CreateVpc(ctx, with)).must(t)
	call(w.ec2.CreateTags(ctx, &ec2.CreateTagsInput{Resources: []string{*id}, Tags: with.TagSpecifications[0].Tags})).wantCode(t, "UnauthorizedOperation")
}

func TestCreateNLBRequiresGetSecurityGroupsForVpcPermission(t *testing.T) {
	w := newWorld(t)
	if err := w.EnforceIAM(allowPolicy("elasticloadbalancing:*,iam:CreateServiceLinkedRole,ec2:Describe*")); err != nil {
		t.Fatal(err)
	}
	_, err := elb.NewFromConfig(w.aws).CreateLoadBalancer(t.Context(), &elb.CreateLoadBalancerInput{Name: aws.String("api"), Type: "network", SecurityGroups: []string{"sg-00000001"}})
	if err == nil || !strings.Contains(err.Error(), "to perform: ec2:GetSecurityGroupsForVpc") {
		t.Errorf("got error %v, want ec2:GetSecurityGroupsForVpc to be denied", err)
	}
}

func TestCreateAutoScalingGroupRequiresLaunchPermissions(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	vpc := call(w.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})).must(t).Vpc.VpcId
	subnet := call(w.ec2.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: vpc, CidrBlock: aws.String("10.0.0.0/24")})).must(t).Subnet.SubnetId
	w.role(t, "masters")
	roles := iam.NewFromConfig(w.aws)
	call(roles.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{InstanceProfileName: aws.String("masters")})).must(t)
	call(roles.AddRoleToInstanceProfile(ctx, &iam.AddRoleToInstanceProfileInput{InstanceProfileName: aws.String("masters"), RoleName: aws.String("masters")})).must(t)
	images := call(w.ec2.DescribeImages(ctx, &ec2.DescribeImagesInput{Filters: filterBy("name", "debian-13-amd64-*")})).must(t)
	call(w.ec2.CreateLaunchTemplate(ctx, &ec2.CreateLaunchTemplateInput{LaunchTemplateName: aws.String("masters"), LaunchTemplateData: &types.RequestLaunchTemplateData{
		ImageId: images.Images[0].ImageId, InstanceType: "t3.medium",
		IamInstanceProfile: &types.LaunchTemplateIamInstanceProfileSpecificationRequest{Name: aws.String("masters")},
	}})).must(t)
	groups, in := autoscaling.NewFromConfig(w.aws), &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String("masters"), MinSize: aws.Int32(0), MaxSize: aws.Int32(1), VPCZoneIdentifier: subnet,
		LaunchTemplate: &scalingtypes.LaunchTemplateSpecification{LaunchTemplateName: aws.String("masters"), Version: aws.String("1")},
	}
	for operation, missing := range map[string]string{"CreateServiceLinkedRole": "to perform: iam:CreateServiceLinkedRole", "PassRole": "to use launch template"} {
		w.SetDenied(func(c awssim.Call) bool { return c.Operation == operation })
		if _, err := groups.CreateAutoScalingGroup(ctx, in); err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("with %s denied to all callers: got error %v, want an authorization error for that action", operation, err)
		}
	}
	w.SetDenied(nil)
	for _, c := range []struct{ allowed, missing string }{
		{"autoscaling:*", "to perform: iam:CreateServiceLinkedRole"},
		{"autoscaling:*,iam:CreateServiceLinkedRole", "You are not authorized to use launch template: lt-"},
		{"autoscaling:*,iam:CreateServiceLinkedRole,ec2:RunInstances", "You are not authorized to use launch template: lt-"},
		{"autoscaling:*,iam:CreateServiceLinkedRole,ec2:RunInstances,iam:PassRole", ""},
	} {
		if err := w.EnforceIAM(allowPolicy(c.allowed)); err != nil {
			t.Fatal(err)
		}
		if _, err := groups.CreateAutoScalingGroup(ctx, in); (err == nil) != (c.missing == "") || err != nil && !strings.Contains(err.Error(), c.missing) {
			t.Errorf("with %s allowed: unexpected result of CreateAutoScalingGroup: %v", c.allowed, err)
		}
	}
}

func TestAssumedRoleIsLimitedToItsPolicies(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	roles := iam.NewFromConfig(w.aws)
	if err := w.EnforceIAM(allowPolicy("*")); err != nil {
		t.Fatal(err)
	}
	role := w.role(t, "looker")
	made := call(roles.CreatePolicy(ctx, &iam.CreatePolicyInput{PolicyName: aws.String("look"), PolicyDocument: aws.String(string(allowPolicy("ec2:DescribeVpcs")))})).must(t)
	call(roles.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: role.RoleName, PolicyArn: made.Policy.Arn})).must(t)
	keys := call(sts.NewFromConfig(w.aws).AssumeRole(ctx, &sts.AssumeRoleInput{RoleArn: role.Arn, RoleSessionName: aws.String("me")})).must(t).Credentials
	as := w.aws.Copy()
	as.Credentials = credentials.NewStaticCredentialsProvider(*keys.AccessKeyId, *keys.SecretAccessKey, *keys.SessionToken)
	call(ec2.NewFromConfig(as).DescribeVpcs(ctx, &ec2.DescribeVpcsInput{})).must(t)
	_, err := ec2.NewFromConfig(as).CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
	if wantCode(t, err, "UnauthorizedOperation"); err != nil && !strings.Contains(err.Error(), "assumed-role/looker/me is not authorized") {
		t.Error(err)
	}
	large := strings.Repeat("a", 6144)
	call(roles.CreatePolicy(ctx, &iam.CreatePolicyInput{PolicyName: aws.String("large"), PolicyDocument: aws.String(string(allowPolicy("ec2:" + large)))})).wantCode(t, "LimitExceeded")
}

func TestVolumeEntersErrorStateWithoutKMSPermissions(t *testing.T) {
	const key = "arn:aws:kms:us-east-1:123456789012:key/1"
	for actions, want := range map[string]types.VolumeState{
		"ec2:*":           types.VolumeStateError,
		"ec2:*,kms:*":     types.VolumeStateAvailable,
		"ec2:*,kms:Grant": types.VolumeStateError,
	} {
		w, ctx := newWorld(t), t.Context()
		if err := w.EnforceIAM(allowPolicy(actions)); err != nil {
			t.Fatal(err)
		}
		v := call(w.ec2.CreateVolume(ctx, &ec2.CreateVolumeInput{AvailabilityZone: aws.String("us-east-1a"), Size: aws.Int32(1), Encrypted: aws.Bool(true), KmsKeyId: aws.String(key)})).must(t)
		w.clock.Advance(minutes(5))
		if got := call(w.ec2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{*v.VolumeId}})).must(t).Volumes[0].State; got != want {
			t.Errorf("%s: the volume is %s, want %s", actions, got, want)
		}
	}
}
