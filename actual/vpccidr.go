package actual

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/topology"
)

// convertVPCCIDRs adds the secondary IPv4 CIDR blocks of the cluster's VPCs to the observed resources. It skips blocks that are
// still being associated or disassociated.
func convertVPCCIDRs(o *discovery) {
	for _, v := range o.vpcs.found {
		vpc, known := o.resources[o.refByID(v.VpcId)].(topology.VPC)
		if !known {
			continue
		}
		for _, a := range v.CidrBlockAssociationSet {
			isPrimary := aws.ToString(a.CidrBlock) == aws.ToString(v.CidrBlock)
			isAssociated := a.CidrBlockState != nil && a.CidrBlockState.State == ec2types.VpcCidrBlockStateCodeAssociated
			if isPrimary || !isAssociated {
				continue
			}
			cidr := o.parseCIDR(vpc.Name, a.CidrBlock)
			o.addResource(aws.ToString(a.AssociationId), o.withCIDROwnership(vpc, topology.VPCCIDR{VPC: vpc.Ref(), CIDR: cidr, Ownership: topology.Shared}))
		}
	}
}

// withCIDROwnership sets the tags and ownership of a CIDR block. The cluster owns the block if it owns the VPC, and the block
// is either recorded in a VPC tag or listed in the manifest. Any other block was added by another tool, such as a network
// plugin.
func (o *discovery) withCIDROwnership(vpc topology.VPC, c topology.VPCCIDR) topology.VPCCIDR {
	key := topology.VPCCIDRTag(c.CIDR)
	if value, tagged := vpc.Tags[key]; tagged {
		c.Tags = topology.Tags{key: value}
	}
	if vpc.Ownership == topology.Owned && (c.Tags != nil || slices.Contains(o.scope.NamedInManifest, c.Ref())) {
		c.Ownership = topology.Owned
	}
	return c
}
