//go:build integration

package kops

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/test/framework/kopstest"
)

// createExistingResources creates the AWS resources that users may have before they create a cluster. It returns a replacer
// that expands placeholders such as $vpc to their IDs. Subnets are optional, because they would overlap with the subnets that
// kops creates.
func createExistingResources(t *testing.T, w *kopstest.World, withSubnets bool) *strings.Replacer {
	t.Helper()
	w.Region.SetQuotas(map[string]float64{"L-0263D0A3": 20}) // Elastic IP addresses
	api := w.Clients.EC2
	vpc := *must(api.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})).of(t).Vpc.VpcId
	must(api.ModifyVpcAttribute(t.Context(), &ec2.ModifyVpcAttributeInput{VpcId: &vpc, EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: aws.Bool(true)}})).of(t)
	gateway := must(api.CreateInternetGateway(t.Context(), &ec2.CreateInternetGatewayInput{})).of(t).InternetGateway.InternetGatewayId
	must(api.AttachInternetGateway(t.Context(), &ec2.AttachInternetGatewayInput{VpcId: &vpc, InternetGatewayId: gateway})).of(t)
	subnets := make([]string, 0, 6) // three public, then three private
	for i := range cap(subnets) {
		if !withSubnets {
			subnets = append(subnets, "")
			continue
		}
		subnet := must(api.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{
			VpcId: &vpc, CidrBlock: aws.String(fmt.Sprintf("10.0.%d.0/20", 128+16*i)), AvailabilityZone: aws.String("us-east-1" + string("abc"[i%3])),
		})).of(t)
		subnets = append(subnets, *subnet.Subnet.SubnetId)
	}
	group := must(api.CreateSecurityGroup(t.Context(), &ec2.CreateSecurityGroupInput{VpcId: &vpc, GroupName: aws.String("given"), Description: aws.String("given")})).of(t)
	address := must(api.AllocateAddress(t.Context(), &ec2.AllocateAddressInput{Domain: ec2types.DomainTypeVpc})).of(t)
	must(api.ImportKeyPair(t.Context(), &ec2.ImportKeyPairInput{KeyName: aws.String("given"), PublicKeyMaterial: []byte(publicKey)})).of(t)
	target := must(w.Clients.ELB.CreateTargetGroup(t.Context(), &elbv2.CreateTargetGroupInput{
		Name: aws.String("given"), VpcId: &vpc, Protocol: elbv2types.ProtocolEnumTcp, Port: aws.Int32(80),
	})).of(t)
	w.Region.AddClassicLoadBalancer("given")
	must(w.Clients.IAM.CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: aws.String("given"), AssumeRolePolicyDocument: aws.String(
		`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}]}`)})).of(t)
	must(w.Clients.IAM.CreateInstanceProfile(t.Context(), &iam.CreateInstanceProfileInput{InstanceProfileName: aws.String("given")})).of(t)
	must(w.Clients.IAM.AddRoleToInstanceProfile(t.Context(), &iam.AddRoleToInstanceProfileInput{InstanceProfileName: aws.String("given"), RoleName: aws.String("given")})).of(t)
	nat := createNATGateway(t, w, vpc) // last, because the resources that AWS creates for it asynchronously also use up IDs
	return strings.NewReplacer(
		"$vpc", vpc, "$public", strings.Join(subnets[:3], ","), "$private", strings.Join(subnets[3:], ","),
		"$group", *group.GroupId, "$address", *address.AllocationId, "$gateway", *gateway, "$nat", nat, "$target", *target.TargetGroups[0].TargetGroupArn,
	)
}

// createNATGateway creates a NAT gateway in a separate CIDR block, which no cluster subnet uses.
func createNATGateway(t *testing.T, w *kopstest.World, vpc string) (id string) {
	t.Helper()
	api := w.Clients.EC2
	must(api.AssociateVpcCidrBlock(t.Context(), &ec2.AssociateVpcCidrBlockInput{VpcId: &vpc, CidrBlock: aws.String("10.1.0.0/16")})).of(t)
	var subnet *ec2.CreateSubnetOutput
	for subnet == nil && t.Context().Err() == nil { // the CIDR block is associated asynchronously
		subnet, _ = api.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{VpcId: &vpc, CidrBlock: aws.String("10.1.0.0/24"), AvailabilityZone: aws.String("us-east-1a")})
	}
	address := must(api.AllocateAddress(t.Context(), &ec2.AllocateAddressInput{Domain: ec2types.DomainTypeVpc})).of(t)
	made := must(api.CreateNatGateway(t.Context(), &ec2.CreateNatGatewayInput{SubnetId: subnet.Subnet.SubnetId, AllocationId: address.AllocationId})).of(t)
	return *made.NatGateway.NatGatewayId
}

const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJPhmvfhcFxFoTyVKnaGM4bpzxIrqIyvF6vtGSQ2M5vW me@example.com"

// publicKeyFingerprint ends the name that kops gives to the key pair.
const publicKeyFingerprint = "38:40:27:75:5c:71:1c:73:62:64:b0:9b:4b:d7:bd:fc"

// callResult is the result of a call that must succeed.
type callResult[T any] struct {
	value T
	err   error
}

func must[T any](value T, err error) callResult[T] { return callResult[T]{value, err} }

func (a callResult[T]) of(t *testing.T) T {
	t.Helper()
	if a.err != nil {
		t.Fatal(a.err)
	}
	return a.value
}
