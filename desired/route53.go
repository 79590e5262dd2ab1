package desired

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// placeholderTTL is the TTL, in seconds, of the placeholder records that dns-controller later updates.
const placeholderTTL = 10

// placeholderAddresses are the initial values of placeholder records, by record type.
var placeholderAddresses = map[string]string{"A": topology.PlaceholderIPv4, "AAAA": topology.PlaceholderIPv6}

// hostedZone returns the zone named by spec.dnsZone, or else the zone that encloses the cluster's name.
func (m manifest) hostedZone() topology.HostedZone {
	zone := topology.HostedZone{Name: m.Spec.DNSZone, Private: m.Spec.Topology.DNS.Type == "Private"}
	if zone.Name == "" {
		zone.Name = m.Name()
		zone.Enclosing = true
	} else if !zone.IsID() {
		zone.Name = normalizeDNSName(zone.Name)
	}
	return zone
}

// HostedZone returns the Route 53 zone of the cluster's records, or the zero value if the cluster has no records.
func (c Cluster) HostedZone() topology.HostedZone {
	if !c.manifest.publishesDNS() {
		return topology.HostedZone{}
	}
	return c.manifest.hostedZone()
}

// dnsRecords returns the cluster's DNS records. As in kops, a name that points to a load balancer gets both an A and an AAAA
// alias, whichever addresses the load balancer has. Other names get placeholders for dns-controller to update.
func (m manifest) dnsRecords(rendered topology.Topology) []topology.Resource {
	if !m.publishesDNS() {
		return nil
	}

	publicTypes := []string{"A"}
	internalType := "A"
	if m.isIPv6Only() {
		publicTypes = append(publicTypes, "AAAA")
		internalType = "AAAA"
	}

	api := m.findLoadBalancer(rendered, "api")
	internalTarget := topology.Ref{}
	if lb := m.Spec.API.LoadBalancer; lb != nil && lb.UseForInternalAPI {
		internalTarget = api
	}

	records := slices.Concat(
		m.recordsForName(m.publicName(), api, publicTypes...),
		m.recordsForName(m.qualifiedName("api.internal"), internalTarget, internalType),
		m.recordsForName(m.qualifiedName("kops-controller.internal"), topology.Ref{}, internalType),
	)

	bastionName := m.Spec.Topology.Bastion.PublicName
	bastion := m.findLoadBalancer(rendered, "bastion")
	if bastionName != "" && !bastion.IsZero() {
		records = append(records, m.recordsForName(bastionName, bastion)...)
	}
	return records
}

// recordsForName returns the aliases from a name to a load balancer. If loadBalancer is zero, it returns a placeholder record for
// each of placeholderTypes instead.
func (m manifest) recordsForName(name string, loadBalancer topology.Ref, placeholderTypes ...string) []topology.Resource {
	types := []string{"A", "AAAA"}
	if loadBalancer.IsZero() {
		types = placeholderTypes
	}

	var records []topology.Resource
	for _, recordType := range types {
		record := topology.DNSRecord{
			Name:      normalizeDNSName(name),
			Type:      recordType,
			Zone:      m.hostedZone(),
			Alias:     loadBalancer,
			Ownership: topology.Owned,
		}
		if loadBalancer.IsZero() {
			record.Values = []string{placeholderAddresses[recordType]}
			record.TTL = placeholderTTL
		}
		records = append(records, record)
	}
	return records
}

// findLoadBalancer returns the network or Classic load balancer NAME.CLUSTER among the resources that kops generated, or a zero
// Ref.
func (m manifest) findLoadBalancer(rendered topology.Topology, name string) topology.Ref {
	for _, kind := range []topology.Kind{topology.KindLoadBalancer, topology.KindClassicELB} {
		ref := topology.Ref{Kind: kind, Name: m.qualifiedName(name)}
		if _, found := rendered.Get(ref); found {
			return ref
		}
	}
	return topology.Ref{}
}

// publicName returns the public DNS name of the API.
func (m manifest) publicName() string { return cmp.Or(m.Spec.MasterPublicName, "api."+m.Name()) }

// normalizeDNSName returns the name in lower case and without a trailing dot.
func normalizeDNSName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// isIPv6Only reports whether pods have only IPv6 addresses.
func (m manifest) isIPv6Only() bool { return m.Spec.NonMasqueradeCIDR == "::/0" }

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
