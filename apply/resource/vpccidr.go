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

// Ranges are bound to the ids of their associations.
func (e env) vpcCIDRs() row {
	c := vpcCIDRs{e}
	return handled(handler[topology.VPCCIDR]{make: c.make, remove: c.remove, late: vpcNew, inUse: usedBy("a subnet")})
}

type vpcCIDRs struct{ env }

// make lets the VPC remember the range before it adds it, for an association takes
// no tags: were it the other way round, a range could be left that is not known to be
// the cluster's. AWS refuses a range that the VPC has, so it checks before it adds.
func (c vpcCIDRs) make(ctx context.Context, t task[topology.VPCCIDR]) (string, error) {
	vpc := aws.ToString(t.idOf(t.want.VPC))
	if err := c.tag(ctx, vpc, tagChange{set: t.want.Tags}); err != nil {
		return "", err
	}
	found, err := c.find(ctx, vpc, t.want)
	if err == nil && found.AssociationId == nil {
		_, err = c.clients.EC2.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{VpcId: &vpc, CidrBlock: aws.String(t.want.CIDR.String())})
		if err == nil {
			found, err = c.find(ctx, vpc, t.want) // AWS mostly is done by then
		}
	}
	if err == nil && (found.CidrBlockState == nil || found.CidrBlockState.State != ec2types.VpcCidrBlockStateCodeAssociated) {
		err = condition.Wait(BusyWith("the range"))
	}
	return aws.ToString(found.AssociationId), err
}

// find is the association of the range that is there or on its way; it has no id if
// there is none.
func (c vpcCIDRs) find(ctx context.Context, vpc string, want topology.VPCCIDR) (none ec2types.VpcCidrBlockAssociation, err error) {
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

// remove makes the VPC forget the range only when it is gone.
func (c vpcCIDRs) remove(ctx context.Context, t task[topology.VPCCIDR]) error {
	vpc, err := RequireID(t.ids, t.have.VPC)
	if err != nil {
		return err
	}
	_, err = c.clients.EC2.DisassociateVpcCidrBlock(ctx, &ec2.DisassociateVpcCidrBlockInput{AssociationId: &t.id})
	if err != nil && !awsapi.NotFound(err) {
		return err
	}
	return c.tag(ctx, vpc, tagChange{drop: []string{topology.VPCCIDRTag(t.have.CIDR)}})
}
