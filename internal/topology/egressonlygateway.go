package topology

// EgressOnlyGateway is an egress-only internet gateway, which allows outbound IPv6 traffic from private subnets.
type EgressOnlyGateway struct {
	// Name is the cluster name. A gateway that the cluster uses but does not own is named by the ID of its VPC, because manifests
	// do not have the gateway's ID.
	Name      string    `json:"name"`
	VPC       Ref       `json:"vpc,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (g EgressOnlyGateway) Ref() Ref { return Ref{Kind: KindEgressOnlyGateway, Name: g.Name} }
