package desired

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/instancetype"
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
		Images:  map[string]rendering.Image{}, Profiles: map[string]string{},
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
		image := rendering.Image{ID: g.Spec.Image, RootDevice: rendering.UsualDevice, Architecture: "x86_64"}
		if t, known := instancetype.Find(g.Spec.MachineType); known && t.Runs("arm64") {
			image.Architecture = "arm64"
		}
		r.Images[g.Spec.Image] = image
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
	whole := cmp.Or(m.Spec.NetworkCIDR, unknownNetwork)
	network, free := rendering.Network{ID: m.Spec.NetworkID, CIDR: whole}, parts(whole)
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
