package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
)

// IsResourceGone reports whether the EC2 resource with the given ID does not exist, has failed or is being deleted. It describes the
// resource by ID, because being absent from a list does not prove that a resource is gone. It supports volumes, and the network
// resources that AWS would create a second time if asked.
func IsResourceGone(ctx context.Context, clients awsapi.Clients, id string) (bool, error) {
	output, err := describeByID(ctx, clients.EC2, id)
	if awscall.IsNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("describe %s: %w", id, err)
	}
	if awsapi.CountEntries(output) == 0 {
		return false, fmt.Errorf("describe %s: AWS returned neither the resource nor an error", id)
	}

	var state string
	switch out := output.(type) {
	case *ec2.DescribeVolumesOutput:
		state = string(out.Volumes[0].State)
	case *ec2.DescribeNatGatewaysOutput:
		state = string(out.NatGateways[0].State)
	}
	return slices.Contains([]string{"error", "failed", "deleting", "deleted"}, state), nil
}

// describeByID makes the Describe call that matches the ID's prefix. Any other ID is treated as a volume ID.
func describeByID(ctx context.Context, api *ec2.Client, id string) (any, error) {
	ids := []string{id}
	prefix, _, _ := strings.Cut(id, "-")

	switch prefix {
	case "vpc":
		return api.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: ids})
	case "dopt":
		return api.DescribeDhcpOptions(ctx, &ec2.DescribeDhcpOptionsInput{DhcpOptionsIds: ids})
	case "igw":
		return api.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{InternetGatewayIds: ids})
	case "rtb":
		return api.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{RouteTableIds: ids})
	case "nat":
		return api.DescribeNatGateways(ctx, &ec2.DescribeNatGatewaysInput{NatGatewayIds: ids})
	case "eipalloc":
		return api.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{AllocationIds: ids})
	}
	return api.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: ids})
}
