package topology

// ZoneAssociation lets the instances of a network resolve names in a private zone.
type ZoneAssociation struct {
	Zone HostedZone `json:"zone"`
	VPC  Ref        `json:"vpc"`
	// Ownership is Shared where the network is: others may resolve names too.
	Ownership Ownership `json:"ownership"`
}

// Ref names the association by the zone: a cluster has one network.
func (a ZoneAssociation) Ref() Ref { return Ref{KindZoneAssociation, a.Zone.Name} }
