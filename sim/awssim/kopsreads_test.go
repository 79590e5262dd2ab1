package awssim_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func TestEgressOnlyGatewayIsFoundByItsVPC(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	vpc := w.network(t).vpc
	call(w.ec2.CreateEgressOnlyInternetGateway(ctx, &ec2.CreateEgressOnlyInternetGatewayInput{VpcId: &vpc})).must(t)

	for id, want := range map[string]int{vpc: 1, "vpc-other": 0} {
		in := &ec2.DescribeEgressOnlyInternetGatewaysInput{Filters: []types.Filter{{Name: new("attachment.vpc-id"), Values: []string{id}}}}
		if got := call(w.ec2.DescribeEgressOnlyInternetGateways(ctx, in)).must(t).EgressOnlyInternetGateways; len(got) != want {
			t.Errorf("%s has %d gateways, want %d", id, len(got), want)
		}
	}
}

func TestInstanceAttributeIsDescribed(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	const userData = "I2Nsb3VkLWNvbmZpZw=="
	launch := launchInput(w.network(t).subnets[0])
	launch.UserData = new(userData)
	id := call(w.ec2.RunInstances(ctx, launch)).must(t).Instances[0].InstanceId

	in := &ec2.DescribeInstanceAttributeInput{InstanceId: id, Attribute: types.InstanceAttributeNameUserData}
	if got := aws.ToString(call(w.ec2.DescribeInstanceAttribute(ctx, in)).must(t).UserData.Value); got != userData {
		t.Errorf("the user data is %q, want %q", got, userData)
	}

	in.InstanceId = new("i-0123456789abcdef0")
	call(w.ec2.DescribeInstanceAttribute(ctx, in)).wantCode(t, "InvalidInstanceID.NotFound")
}
