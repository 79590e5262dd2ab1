package desired

import (
	"net/netip"
	"regexp"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

var networkRules = []rule{
	{"zones are zones of one region", zoneRule},
	{"ranges are ranges of AWS and apart from each other", rangeRule},
	{"services have no more addresses than the API server counts", serviceRangeRule},
	{"given subnets are in a given VPC", givenRule},
	{"an address serves one NAT gateway", publicIPRule},
	{"a load balancer is once in a zone", loadBalancerZoneRule},
	{"access lists say nothing twice", accessRule},
}

func subnetPath(i int, field string) string { return item("spec.subnets", i) + "." + field }

var zoneName = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+[a-z]$`)

// zoneRule is strict, as the region becomes a part of AWS's addresses.
func zoneRule(m manifest, r *report) {
	if m.region == "" {
		r.errorf(m.Source, "spec.subnets", "the cluster has no subnet with a zone; list at least one, with name, type and zone")
	}
	for i, s := range m.Spec.Subnets {
		switch path := subnetPath(i, "zone"); {
		case s.Zone == "":
			r.errorf(m.Source, path, "subnet %s has no zone, and kops needs one even for a subnet given by id; write one such as us-east-1a", s.Name)
		case !zoneName.MatchString(s.Zone):
			r.errorf(m.Source, path, "%q is not an availability zone; write one such as us-east-1a", s.Zone)
		case regionOf(s.Zone) != m.region:
			r.errorf(m.Source, path, "zone %s is not in region %s, where the cluster's first subnet is; a cluster cannot span regions", s.Zone, m.region)
		}
	}
}

// placed is a range with its place in the Cluster document.
type placed struct{ path, text string }

func (a placed) overlaps(b placed) bool {
	return a.text == b.text || parseRange(a.text).Overlaps(parseRange(b.text)) // two /64#1 are one part of the VPC's own block
}

// amazonPart is the K-th /64 of the /56 that Amazon gives a VPC, with K in hexadecimal.
var amazonPart = regexp.MustCompile(`^/64#[0-9a-f]{1,2}$`)

// rangeRule leaves alone what is there already, and what is no range at all to kops.
func rangeRule(m manifest, r *report) {
	network := []placed{{"spec.networkCIDR", m.Spec.NetworkCIDR}}
	subnets := []placed{}
	for i, text := range m.Spec.AdditionalNetworkCIDRs {
		network = append(network, placed{item("spec.additionalNetworkCIDRs", i), text})
	}
	for i, s := range m.Spec.Subnets {
		if s.ID == "" {
			subnets = append(subnets, placed{subnetPath(i, "cidr"), s.CIDR}, placed{subnetPath(i, "ipv6CIDR"), s.IPv6CIDR})
		}
	}
	for _, all := range [][]placed{network, subnets} {
		for i, p := range all {
			if p.text == "" {
				continue
			}
			if cidr := parseRange(p.text); cidr.IsValid() && !isMade(cidr) || p.text[0] == '/' && !amazonPart.MatchString(p.text) {
				r.errorf(m.Source, p.path, "%s is not a valid CIDR for a VPC or subnet; AWS accepts IPv4 ranges from /16 to /28, IPv6 ranges from /44 to /64 in steps of four, and /64#0 to /64#ff of its own", p.text)
			}
			if other := slices.IndexFunc(all[:i], p.overlaps); other >= 0 {
				r.errorf(m.Source, p.path, "%s overlaps %s of %s; AWS does not allow overlapping ranges", p.text, all[other].text, all[other].path)
			}
		}
	}
}

// isMade tells whether AWS makes ranges of that size.
func isMade(p netip.Prefix) bool {
	if p.Addr().Is4() {
		return p.Bits() >= 16 && p.Bits() <= 28
	}
	return p.Bits() >= 44 && p.Bits() <= 64 && p.Bits()%4 == 0
}

// serviceBits is how many bits of an address the API server chooses for a service (kube-apiserver,
// --service-cluster-ip-range). With more it does not start.
const serviceBits = 20

func serviceRangeRule(m manifest, r *report) {
	services := parseRange(m.Spec.ServiceClusterIPRange)
	if least := services.Addr().BitLen() - serviceBits; services.IsValid() && services.Bits() < least {
		r.errorf(m.Source, "spec.serviceClusterIPRange", "%s is larger than the API server supports; use /%d or smaller", services, least)
	}
}

func givenRule(m manifest, r *report) {
	made := slices.ContainsFunc(m.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.ID == "" })
	if !made && m.Spec.NetworkID == "" && len(m.Spec.Subnets) > 0 {
		r.errorf(m.Source, subnetPath(0, "id"), "subnet %s exists already, so its VPC does too; write networkID", m.Spec.Subnets[0].Name)
	}
}

func publicIPRule(m manifest, r *report) {
	zones := map[string]string{}
	for i, s := range m.Spec.Subnets {
		if other, taken := zones[s.PublicIP]; s.PublicIP != "" && taken && other != s.Zone {
			r.errorf(m.Source, subnetPath(i, "publicIP"), "%s is already the address of the NAT gateway of zone %s; give each its own", s.PublicIP, other)
		}
		zones[s.PublicIP] = s.Zone
	}
}

func loadBalancerZoneRule(m manifest, r *report) {
	if m.Spec.API.LoadBalancer == nil {
		return
	}
	zones := map[string]string{}
	for i, given := range m.Spec.API.LoadBalancer.Subnets {
		zone := m.subnet(given.Name).Zone
		if other, taken := zones[zone]; taken && zone != "" {
			r.errorf(m.Source, item("spec.api.loadBalancer.subnets", i)+".name", "subnets %s and %s are both in zone %s; a load balancer can use only one subnet per zone", other, given.Name, zone)
		}
		zones[zone] = given.Name
	}
}

// accessRule: kops ends itself over two rules of one name.
func accessRule(m manifest, r *report) {
	for path, list := range map[string][]string{
		"spec.sshAccess": m.Spec.SSHAccess, "spec.kubernetesApiAccess": m.Spec.KubernetesAPIAccess, "spec.nodePortAccess": m.Spec.NodePortAccess,
	} {
		for i, source := range list {
			if slices.Contains(list[:i], source) {
				r.errorf(m.Source, item(path, i), "%s is listed twice; keep one", source)
			}
		}
	}
}
