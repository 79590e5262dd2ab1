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
	return newKindHandler(handler[topology.VPCCIDR]{create: c.create, remove: c.remove, notReady: vpcNotPropagated, inUse: usedBy("a subnet")})
}

type vpcCIDRs struct{ env }

// create records the CIDR in a tag on the VPC, and then associates it. An association cannot be tagged, so in the opposite order
// a crash could leave a CIDR that is not known to belong to the cluster. AWS rejects a CIDR that the VPC already has, so create
// checks for that first.
func (c vpcCIDRs) create(ctx context.Context, t task[topology.VPCCIDR]) (string, error) {
	vpc := aws.ToString(t.idOf(t.want.VPC))
	if err := c.tagEC2(ctx, vpc, tagChange{set: t.want.Tags}); err != nil {
		return "", err
	}
	found, err := c.findAssociation(ctx, vpc, t.want)
	if err == nil && found.AssociationId == nil {
		_, err = c.clients.EC2.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{VpcId: &vpc, CidrBlock: aws.String(t.want.CIDR.String())})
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
		for _, a := range v.CidrBlockAssociationSet {
			if aws.ToString(a.CidrBlock) != want.CIDR.String() || a.CidrBlockState == nil {
				continue
			}
			switch a.CidrBlockState.State {
			case ec2types.VpcCidrBlockStateCodeAssociated, ec2types.VpcCidrBlockStateCodeAssociating:
				return a, nil
			case ec2types.VpcCidrBlockStateCodeDisassociating:
				return none, condition.Wait(BusyWith("taking the range from the VPC, and can add it again only then"))
			}
		}
	}
	return none, nil
}

// remove disassociates the CIDR, and only then removes the tag that records it from the VPC.
func (c vpcCIDRs) remove(ctx context.Context, t task[topology.VPCCIDR]) error {
	vpc, err := RequireID(t.ids, t.have.VPC)
	if err != nil {
		return err
	}
	_, err = c.clients.EC2.DisassociateVpcCidrBlock(ctx, &ec2.DisassociateVpcCidrBlockInput{AssociationId: &t.id})
	if err != nil && !awsapi.IsNotFound(err) {
		return err
	}
	return c.tagEC2(ctx, vpc, tagChange{drop: []string{topology.VPCCIDRTag(t.have.CIDR)}})
}
