package desired

import (
	"cmp"
	"strings"

	"github.com/quorate/quorate/topology"
)

// placeholderTTL is the time to live, in seconds, of records that the dns-controller will keep.
const placeholderTTL = 10

var placeholders = map[string]string{"A": topology.PlaceholderIPv4, "AAAA": topology.PlaceholderIPv6}

// hostedZone is the zone that the manifest names, or else the one that the cluster's name lies in.
func (m manifest) hostedZone() topology.HostedZone {
	zone := topology.HostedZone{Name: m.Spec.DNSZone, Private: m.Spec.Topology.DNS.Type == "Private"}
	if zone.Name == "" {
		zone.Name = m.Name()
		zone.Enclosing = true
	} else if !zone.IsID() {
		zone.Name = recordName(zone.Name)
	}
	return zone
}

// HostedZone is where the cluster keeps its records; zero if it has none.
func (c Cluster) HostedZone() topology.HostedZone {
	if !c.manifest.publishesDNS() {
		return topology.HostedZone{}
	}
	return c.manifest.hostedZone()
}

// dnsRecords are the names under which the cluster is reached. kops writes both types for a load balancer, whatever
// addresses it has; the others are for the dns-controller to fill.
func (m manifest) dnsRecords(made topology.Topology) []topology.Resource {
	if !m.publishesDNS() {
		return nil
	}
	var records []topology.Resource
	add := func(name string, to topology.Ref, types ...string) {
		if !to.IsZero() {
			types = []string{"A", "AAAA"}
		}
		for _, typ := range types {
			r := topology.DNSRecord{Name: recordName(name), Type: typ, Zone: m.hostedZone(), Alias: to, Ownership: topology.Owned}
			if to.IsZero() {
				r.Values = []string{placeholders[typ]}
				r.TTL = placeholderTTL
			}
			records = append(records, r)
		}
	}
	public := []string{"A"}
	addresses := "A"
	if m.ipv6Only() {
		public = append(public, "AAAA")
		addresses = "AAAA"
	}
	api := m.loadBalancer(made, "api")
	internal := topology.Ref{}
	if lb := m.Spec.API.LoadBalancer; lb != nil && lb.UseForInternalAPI {
		internal = api
	}
	add(m.publicName(), api, public...)
	add(m.qualified("api.internal"), internal, addresses)
	add(m.qualified("kops-controller.internal"), topology.Ref{}, addresses)
	if bastion := m.loadBalancer(made, "bastion"); m.Spec.Topology.Bastion.PublicName != "" && !bastion.IsZero() {
		add(m.Spec.Topology.Bastion.PublicName, bastion)
	}
	return records
}

// loadBalancer is the one of that name that kops makes; zero if there is none.
func (m manifest) loadBalancer(made topology.Topology, name string) topology.Ref {
	for _, kind := range []topology.Kind{topology.KindLoadBalancer, topology.KindClassicELB} {
		if _, there := made.Get(m.ref(kind, name)); there {
			return m.ref(kind, name)
		}
	}
	return topology.Ref{}
}

// publicName is the name of the API servers.
func (m manifest) publicName() string { return cmp.Or(m.Spec.MasterPublicName, "api."+m.Name()) }

// recordName is a name as records have it: in lower case, without the dot at the end.
func recordName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// ipv6Only tells whether pods have IPv6 addresses alone.
func (m manifest) ipv6Only() bool { return m.Spec.NonMasqueradeCIDR == "::/0" }
