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

// unknownNetwork stands for the range of a VPC that only AWS knows: it is one for tests of networks (RFC 2544).
const unknownNetwork = "198.18.0.0/15"

// Sketch is the question to kops before AWS was asked, as if AWS had all that the manifest gives by id. The account is
// handed in, for a manifest does not say which it is.
func (c Cluster) Sketch(account string) rendering.Request {
	m := c.manifest
	r := rendering.Request{
		Sketch: true, Manifests: c.Documents(), StateStore: c.StateStore(),
		Account: rendering.Account{ID: account, Partition: m.partition(), Region: m.region},
		Images:  map[string]rendering.Image{}, Profiles: map[string]string{}, InstanceTypes: m.placeholderTypes(),
	}
	for _, s := range m.Spec.Subnets {
		r.Account.Zones = append(r.Account.Zones, s.Zone)
	}
	slices.Sort(r.Account.Zones)
	r.Account.Zones = slices.Compact(r.Account.Zones)
	if m.Spec.NetworkID != "" {
		r.Network = m.givenNetwork()
	}
	if m.publishesDNS() {
		zone := m.hostedZone()
		r.HostedZone = rendering.HostedZone{ID: topology.UnknownZone, Name: m.Name(), Private: zone.Private}
		if zone.IsID() {
			r.HostedZone.ID = zone.Name
		}
	}
	for _, g := range m.groups {
		if profile := g.Spec.IAM.Profile; profile != "" {
			name := profile[strings.LastIndex(profile, "/")+1:]
			r.Profiles[name] = name
		}
		if g.Spec.Image == "" {
			continue
		}
		if _, listed := listedType(g); listed || r.Images[g.Spec.Image].ID == "" {
			r.Images[g.Spec.Image] = rendering.Image{ID: g.Spec.Image, RootDevice: rendering.UsualDevice, Architecture: m.guessArchitecture(g)}
		}
	}
	return r
}

// StateStore is the URL that the cluster's folder is in, as in kops's --state.
func (c Cluster) StateStore() string {
	base := strings.TrimRight(c.ConfigBase, "/")
	if strings.HasSuffix(base, "://"+c.Name) { // a bucket of the cluster's name: kops would take "s3:/" for a local path
		return base
	}
	return strings.TrimSuffix(base, "/"+c.Name)
}

// givenNetwork makes up the ranges that the manifest leaves to AWS.
func (m manifest) givenNetwork() rendering.Network {
	whole := cmp.Or(m.Spec.NetworkCIDR, m.placeholderNetwork())
	network := rendering.Network{ID: m.Spec.NetworkID, CIDR: whole}
	free := parts(whole)
	for _, s := range m.Spec.Subnets {
		if s.ID == "" {
			continue
		}
		for s.CIDR == "" && len(free) > 0 {
			if !slices.ContainsFunc(m.Spec.Subnets, func(other kopsspec.Subnet) bool { return parseRange(other.CIDR).Overlaps(free[0]) }) {
				s.CIDR = free[0].String()
			}
			free = free[1:]
		}
		network.Subnets = append(network.Subnets, rendering.Subnet{ID: s.ID, Zone: s.Zone, CIDR: s.CIDR})
	}
	return network
}

// largestVPC is the shortest prefix that AWS gives a range of a VPC.
const largestVPC = 16

// placeholderNetwork stands for the range of a VPC that is given by id. If every subnet has its range, it is the smallest
// that holds them: the real one contains it, so what kops has against it is true of the real one, too.
func (m manifest) placeholderNetwork() string {
	var network netip.Prefix
	needsRoom := false
	for _, s := range m.Spec.Subnets {
		subnet := parseRange(s.CIDR)
		needsRoom = needsRoom || s.CIDR == ""
		if !subnet.Addr().Is4() || slices.ContainsFunc(m.Spec.AdditionalNetworkCIDRs, func(text string) bool { return parseRange(text).Overlaps(subnet) }) {
			continue
		}
		network = cmp.Or(network, subnet)
		for network.Bits() > largestVPC && (network.Bits() > subnet.Bits() || !network.Contains(subnet.Addr())) {
			network = netip.PrefixFrom(network.Addr(), network.Bits()-1).Masked()
		}
	}
	switch {
	case !network.IsValid():
		return unknownNetwork
	case needsRoom:
		network = netip.PrefixFrom(network.Addr(), largestVPC)
	}
	return network.Masked().String()
}

var ipv4Range = regexp.MustCompile(`\b\d{1,3}(\.\d{1,3}){3}/\d{1,2}\b`)

// HidePlaceholders replaces the address ranges that [Cluster.Sketch] makes up, and those that kops derives from them, in
// a text that was rendered from a sketch.
func (c Cluster) HidePlaceholders(text string) string {
	m := c.manifest
	if m.Spec.NetworkID == "" {
		return text
	}
	network := m.givenNetwork()
	written := ipv4Range.FindAllString(strings.Join(c.Documents(), "\n"), -1)
	whole := parseRange(network.CIDR)
	return ipv4Range.ReplaceAllStringFunc(text, func(found string) string {
		derived := m.Spec.NetworkCIDR == "" && whole.Overlaps(parseRange(found)) && whole.Bits() <= parseRange(found).Bits()
		if !slices.Contains(written, found) && (derived || slices.ContainsFunc(network.Subnets, func(s rendering.Subnet) bool { return s.CIDR == found })) {
			return "(read from AWS)"
		}
		return found
	})
}

// parts cuts an IPv4 range into 64 equal ones; one that is too small gives none.
func parts(whole string) []netip.Prefix {
	p := parseRange(whole)
	bits := p.Bits() + 6
	if !p.IsValid() || !p.Addr().Is4() || bits > 32 {
		return nil
	}
	first := p.Masked().Addr().As4()
	var all []netip.Prefix
	for i := range uint32(64) {
		var address [4]byte
		binary.BigEndian.PutUint32(address[:], binary.BigEndian.Uint32(first[:])+i<<(32-bits))
		all = append(all, netip.PrefixFrom(netip.AddrFrom4(address), bits))
	}
	return all
}

// parseRange is invalid for a text that is no range, as kops tells.
func parseRange(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p
}
