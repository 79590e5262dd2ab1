package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// vpcCIDRs returns the handler for a VPC's additional CIDR blocks. A block's ID is the ID of its association.
func (e env) vpcCIDRs() kindHandler {
	c := vpcCIDRs{e}
	return newKindHandler(handler[topology.VPCCIDR]{
		create: c.create,
		remove: sdkCall(e.clients.EC2.DisassociateVpcCidrBlock, func(t task[topology.VPCCIDR], in *ec2.DisassociateVpcCidrBlockInput) {
			in.AssociationId = &t.id
		}),
		notReady: vpcNotPropagated,
		inUse:    usedBy("a subnet"),
	})
}

type vpcCIDRs struct{ env }

// create associates the CIDR. AWS rejects one that the VPC already has, so create checks for that first. While the association is
// pending, it returns both its ID and a wait error.
func (c vpcCIDRs) create(ctx context.Context, t task[topology.VPCCIDR]) (string, error) {
	vpc := aws.ToString(t.idOf(t.want.VPC))
	found, err := c.findAssociation(ctx, vpc, t.want)
	if err != nil {
		return "", err
	}

	if found.AssociationId == nil {
		_, err := c.clients.EC2.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{
			VpcId:     &vpc,
			CidrBlock: aws.String(t.want.CIDR.String()),
		})
		if err != nil {
			return "", err
		}

		// The association is usually complete by now.
		found, err = c.findAssociation(ctx, vpc, t.want)
		if err != nil {
			return "", err
		}
	}

	id := aws.ToString(found.AssociationId)
	isComplete := found.CidrBlockState != nil && found.CidrBlockState.State == ec2types.VpcCidrBlockStateCodeAssociated
	if !isComplete {
		return id, condition.Wait(BusyWith("adding the CIDR block"))
	}
	return id, nil
}

// findAssociation returns the CIDR's complete or pending association, or the zero value if there is none. It returns a wait
// error while the CIDR is being disassociated.
func (c vpcCIDRs) findAssociation(ctx context.Context, vpc string, want topology.VPCCIDR) (ec2types.VpcCidrBlockAssociation, error) {
	var none ec2types.VpcCidrBlockAssociation
	out, err := c.clients.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: []string{vpc}})
	if err != nil {
		return none, fmt.Errorf("read the VPC's CIDR blocks: %w", err)
	}

	for _, v := range out.Vpcs {
		for _, association := range v.CidrBlockAssociationSet {
			if aws.ToString(association.CidrBlock) != want.CIDR.String() || association.CidrBlockState == nil {
				continue
			}

			switch association.CidrBlockState.State {
			case ec2types.VpcCidrBlockStateCodeAssociated, ec2types.VpcCidrBlockStateCodeAssociating:
				return association, nil
			case ec2types.VpcCidrBlockStateCodeDisassociating:
				return none, condition.Wait(BusyWith("removing the same CIDR block from the VPC"))
			default:
				continue // an earlier association that has failed or ended
			}
		}
	}
	return none, nil
}
