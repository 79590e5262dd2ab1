package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// vpcCIDRs returns the handler for a VPC's additional CIDR blocks. A block's ID is the ID of its association.
func (e env) vpcCIDRs() kindHandler {
	c := vpcCIDRs{e}
	return newKindHandler(handler[topology.VPCCIDR]{
		create:   c.create,
		remove:   c.remove,
		notReady: vpcNotPropagated,
		inUse:    usedBy("a subnet"),
	})
}

type vpcCIDRs struct{ env }

// create associates the CIDR. AWS rejects one that the VPC already has, so create checks for that first.
func (c vpcCIDRs) create(ctx context.Context, t task[topology.VPCCIDR]) (string, error) {
	vpc := aws.ToString(t.idOf(t.want.VPC))
	found, err := c.findAssociation(ctx, vpc, t.want)
	if err == nil && found.AssociationId == nil {
		_, err = c.clients.EC2.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{
			VpcId:     &vpc,
			CidrBlock: aws.String(t.want.CIDR.String()),
		})
		if err == nil {
			found, err = c.findAssociation(ctx, vpc, t.want) // the association is usually complete by now
		}
	}

	if err == nil && (found.CidrBlockState == nil || found.CidrBlockState.State != ec2types.VpcCidrBlockStateCodeAssociated) {
		err = condition.Wait(BusyWith("the range"))
	}
	return aws.ToString(found.AssociationId), err
}

// findAssociation returns the CIDR's complete or pending association, or the zero value if there is none. It returns a wait
// error while the CIDR is being disassociated.
func (c vpcCIDRs) findAssociation(ctx context.Context, vpc string, want topology.VPCCIDR) (none ec2types.VpcCidrBlockAssociation, err error) {
	out, err := c.clients.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: []string{vpc}})
	if err != nil {
		return none, err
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
				return none, condition.Wait(BusyWith("taking the range from the VPC, and can add it again only then"))
			case ec2types.VpcCidrBlockStateCodeDisassociated, ec2types.VpcCidrBlockStateCodeFailing, ec2types.VpcCidrBlockStateCodeFailed:
			}
		}
	}
	return none, nil
}

func (c vpcCIDRs) remove(ctx context.Context, t task[topology.VPCCIDR]) error {
	_, err := c.clients.EC2.DisassociateVpcCidrBlock(ctx, &ec2.DisassociateVpcCidrBlockInput{AssociationId: &t.id})
	if awsapi.IsNotFound(err) {
		return nil
	}
	return err
}
