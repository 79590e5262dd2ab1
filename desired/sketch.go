package desired

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// fallbackNetworkCIDR is the placeholder for the CIDR of an existing VPC if the manifest gives no hint. RFC 2544 reserves this
// range for benchmarks.
const fallbackNetworkCIDR = "198.18.0.0/15"

// SketchRequest returns a request for kops to compute the cluster's AWS resources without access to AWS. It assumes that
// everything the manifest refers to by ID exists, and uses placeholders for values that only AWS knows. account is the AWS
// account ID, which manifests do not contain.
func (c Cluster) SketchRequest(account string) rendering.Request {
	m := c.manifest
	request := rendering.Request{
		Sketch:        true,
		Manifests:     c.Documents(),
		StateStore:    c.StateStore(),
		Account:       rendering.Account{ID: account, Partition: m.partition(), Region: m.region},
		Images:        map[string]rendering.Image{},
		Profiles:      map[string]string{},
		InstanceTypes: m.placeholderTypes(),
	}

	for _, s := range m.Spec.Subnets {
		request.Account.Zones = append(request.Account.Zones, s.Zone)
	}
	slices.Sort(request.Account.Zones)
	request.Account.Zones = slices.Compact(request.Account.Zones)

	if m.Spec.NetworkID != "" {
		request.Network = m.sketchExistingNetwork()
	}
	if m.publishesDNS() {
		zone := m.hostedZone()
		request.HostedZone = rendering.HostedZone{ID: topology.ZoneIDPlaceholder, Name: m.Name(), Private: zone.Private}
		if zone.IsID() {
			request.HostedZone.ID = zone.Name
		}
	}

	for _, group := range m.groups {
		if profile := group.Spec.IAM.Profile; profile != "" {
			name := profile[strings.LastIndex(profile, "/")+1:]
			request.Profiles[name] = name
		}

		if group.Spec.Image == "" {
			continue
		}
		if _, listed := firstListedType(group); listed || request.Images[group.Spec.Image].ID == "" {
			request.Images[group.Spec.Image] = rendering.Image{
				ID:           group.Spec.Image,
				RootDevice:   rendering.DefaultRootDevice,
				Architecture: m.guessArchitecture(group),
			}
		}
	}
	return request
}

// StateStore returns the URL of the state store that contains the cluster's folder, as for kops's --state.
func (c Cluster) StateStore() string {
	base := strings.TrimRight(c.ConfigBase, "/")
	if strings.HasSuffix(base, "://"+c.Name) { // a bucket named after the cluster; kops would read "s3:/" as a local path
		return base
	}
	return strings.TrimSuffix(base, "/"+c.Name)
}

// sketchExistingNetwork describes the existing VPC and subnets that the manifest refers to by ID. It makes up the CIDRs that
// the manifest omits, avoiding those of the other subnets.
func (m manifest) sketchExistingNetwork() rendering.Network {
	vpcCIDR := cmp.Or(m.Spec.NetworkCIDR, m.placeholderNetwork())
	network := rendering.Network{ID: m.Spec.NetworkID, CIDR: vpcCIDR}

	free := splitCIDR(vpcCIDR)
	for _, s := range m.Spec.Subnets {
		if s.ID == "" {
			continue
		}

		for s.CIDR == "" && len(free) > 0 {
			if !slices.ContainsFunc(m.Spec.Subnets, func(other kopsspec.Subnet) bool {
				return parseCIDR(other.CIDR).Overlaps(free[0])
			}) {
				s.CIDR = free[0].String()
			}
			free = free[1:]
		}
		network.Subnets = append(network.Subnets, rendering.Subnet{ID: s.ID, Zone: s.Zone, CIDR: s.CIDR})
	}
	return network
}

// minVPCPrefixLength is the prefix length of the largest IPv4 CIDR that AWS allows for a VPC.
const minVPCPrefixLength = 16

// placeholderNetwork makes up a CIDR for an existing VPC. If every subnet has a CIDR, it returns the smallest range that
// contains them. The real CIDR contains that range, so any overlap that kops reports is also true of the real one. If a subnet
// has no CIDR, it returns a /16 to leave room for it.
func (m manifest) placeholderNetwork() string {
	var network netip.Prefix
	hasSubnetWithoutCIDR := false
	for _, s := range m.Spec.Subnets {
		subnet := parseCIDR(s.CIDR)
		hasSubnetWithoutCIDR = hasSubnetWithoutCIDR || s.CIDR == ""
		if !subnet.Addr().Is4() ||
			slices.ContainsFunc(m.Spec.AdditionalNetworkCIDRs, func(text string) bool { return parseCIDR(text).Overlaps(subnet) }) {
			continue
		}

		network = cmp.Or(network, subnet)
		// Widen the range until it contains the subnet.
		for network.Bits() > minVPCPrefixLength && (network.Bits() > subnet.Bits() || !network.Contains(subnet.Addr())) {
			network = netip.PrefixFrom(network.Addr(), network.Bits()-1).Masked()
		}
	}

	switch {
	case !network.IsValid():
		return fallbackNetworkCIDR
	case hasSubnetWithoutCIDR:
		network = netip.PrefixFrom(network.Addr(), minVPCPrefixLength)
	}
	return network.Masked().String()
}

var ipv4Range = regexp.MustCompile(`\b\d{1,3}(\.\d{1,3}){3}/\d{1,2}\b`)

// HidePlaceholders replaces the address ranges that [Cluster.SketchRequest] makes up, and those that kops derives from them, with
// "(read from AWS)". text describes the resources that kops computed for that request.
func (c Cluster) HidePlaceholders(text string) string {
	m := c.manifest
	if m.Spec.NetworkID == "" {
		return text
	}

	network := m.sketchExistingNetwork()
	inManifests := ipv4Range.FindAllString(strings.Join(c.Documents(), "\n"), -1)
	vpcCIDR := parseCIDR(network.CIDR)

	return ipv4Range.ReplaceAllStringFunc(text, func(found string) string {
		isDerived := m.Spec.NetworkCIDR == "" && vpcCIDR.Overlaps(parseCIDR(found)) && vpcCIDR.Bits() <= parseCIDR(found).Bits()
		isSubnet := slices.ContainsFunc(network.Subnets, func(s rendering.Subnet) bool { return s.CIDR == found })
		if !slices.Contains(inManifests, found) && (isDerived || isSubnet) {
			return "(read from AWS)"
		}
		return found
	})
}

// splitCIDR splits an IPv4 CIDR into 64 equal parts. It returns nil if the CIDR is invalid, IPv6 or too small.
func splitCIDR(cidr string) []netip.Prefix {
	p := parseCIDR(cidr)
	bits := p.Bits() + 6
	if !p.IsValid() || !p.Addr().Is4() || bits > 32 {
		return nil
	}

	first := p.Masked().Addr().As4()
	var parts []netip.Prefix
	for i := range uint32(64) {
		var address [4]byte
		binary.BigEndian.PutUint32(address[:], binary.BigEndian.Uint32(first[:])+i<<(32-bits))
		parts = append(parts, netip.PrefixFrom(netip.AddrFrom4(address), bits))
	}
	return parts
}

// parseCIDR returns an invalid prefix if text is not a CIDR. kops reports such values.
func parseCIDR(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p
}
