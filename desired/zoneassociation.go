package desired

import (
	"cmp"

	"github.com/quorate/quorate/internal/topology"
)

// zoneAssociations associates the cluster's VPC with its hosted zone if the zone is private, so that instances can resolve the
// cluster's names.
func (m manifest) zoneAssociations() []topology.Resource {
	zone := m.hostedZone()
	if !m.publishesDNS() || !zone.Private {
		return nil
	}

	association := topology.ZoneAssociation{
		Zone:      zone,
		VPC:       topology.Ref{Kind: topology.KindVPC, Name: cmp.Or(m.Spec.NetworkID, m.Name())},
		Ownership: topology.Owned,
	}
	return []topology.Resource{association}
}
