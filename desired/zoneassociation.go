package desired

import (
	"cmp"

	"github.com/quorate/quorate/topology"
)

// zoneAssociations let the instances see the private zone that their names are in.
func (m manifest) zoneAssociations() []topology.Resource {
	if zone := m.hostedZone(); m.publishesDNS() && zone.Private {
		return []topology.Resource{topology.ZoneAssociation{Zone: zone, VPC: topology.Ref{Kind: topology.KindVPC, Name: cmp.Or(m.Spec.NetworkID, m.Name())}, Ownership: topology.Owned}}
	}
	return nil
}
