package topology

// InternetGateway is an internet gateway attached to a VPC.
type InternetGateway struct {
	// Name is the cluster name. A gateway that the cluster uses but does not own is named by the ID of its VPC, because manifests
	// do not have the gateway's ID and a VPC has at most one gateway.
	Name string `json:"name"`
	// VPC is the VPC that the gateway is attached to, or zero if it is detached.
	VPC       Ref       `json:"vpc,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (g InternetGateway) Ref() Ref { return Ref{Kind: KindInternetGateway, Name: g.Name} }
