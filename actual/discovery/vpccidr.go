package discovery

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/topology"
)

// convertVPCCIDRs adds the secondary IPv4 CIDR blocks of the cluster's VPCs to the observed resources. It skips blocks that are
// still being associated or disassociated.
func convertVPCCIDRs(o *discovery) {
	for _, found := range o.vpcs.found {
		vpc, known := o.resources[o.refByID(found.VpcId)].(topology.VPC)
		if !known {
			continue
		}

		for _, association := range found.CidrBlockAssociationSet {
			isPrimary := aws.ToString(association.CidrBlock) == aws.ToString(found.CidrBlock)
			isAssociated := valueOrZero(association.CidrBlockState).State == ec2types.VpcCidrBlockStateCodeAssociated
			if isPrimary || !isAssociated {
				continue
			}

			cidr := o.parseCIDR(vpc.Name, association.CidrBlock)
			o.addResource(aws.ToString(association.AssociationId), topology.VPCCIDR{VPC: vpc.Ref(), CIDR: cidr, Ownership: vpc.Ownership})
		}
	}
}
