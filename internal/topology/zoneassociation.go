package topology

// ZoneAssociation associates a private hosted zone with a VPC, so that the VPC's instances can resolve its names.
type ZoneAssociation struct {
	Zone HostedZone `json:"zone"`
	VPC  Ref        `json:"vpc"`
	// Ownership is Shared if the cluster does not own the VPC, because its other users may rely on the association.
	Ownership Ownership `json:"ownership"`
}

// Ref names the association after the zone, because a cluster has only one VPC.
func (a ZoneAssociation) Ref() Ref { return Ref{Kind: KindZoneAssociation, Name: a.Zone.Name} }
