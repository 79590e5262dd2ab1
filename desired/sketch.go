package desired

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/cidr"
	"github.com/quorate/quorate/internal/topology"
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
		if group.Spec.IAM.Profile != "" {
			name := instanceProfileName(group)
			request.Profiles[name] = name
		}

		if group.Spec.Image == "" {
			continue
		}

		// Of the groups that share an image, those with a listed instance type give the better guess of its architecture.
		_, hasListedType := firstListedType(group)
		_, isDescribed := request.Images[group.Spec.Image]
		if hasListedType || !isDescribed {
			request.Images[group.Spec.Image] = rendering.Image{
				ID:           group.Spec.Image,
				RootDevice:   rendering.DefaultRootDevice,
				Architecture: m.guessArchitecture(group),
			}
		}
	}
	return request
}

// PreviewRequest is like [Cluster.SketchRequest], and also asks for the user data and the files.
func (c Cluster) PreviewRequest(account string) rendering.Request {
	request := c.SketchRequest(account)
	request.WithFiles = true

	// Instances boot with the name and the addresses of the API's load balancer. Their placeholders must change when those would.
	if balancer := c.manifest.apiBalancer(); balancer != nil {
		request.LoadBalancer.Classic = balancer.Class == classClassic
		request.LoadBalancer.DNSName = strings.ToLower(balancer.Class) + ".placeholder.invalid"
		for i := range cmp.Or(len(balancer.Subnets), len(request.Account.Zones)) {
			request.LoadBalancer.Addresses = append(request.LoadBalancer.Addresses, fmt.Sprintf("198.18.0.%d", i+1))
		}
	}
	return request
}

// sketchExistingNetwork describes the existing VPC and subnets that the manifest refers to by ID. It makes up the CIDRs that
// the manifest omits, avoiding those of the other subnets.
func (m manifest) sketchExistingNetwork() rendering.Network {
	vpcCIDR := cmp.Or(m.Spec.NetworkCIDR, m.placeholderNetwork())
	network := rendering.Network{ID: m.Spec.NetworkID, CIDR: vpcCIDR}

	free := slices.DeleteFunc(splitCIDR(vpcCIDR), m.overlapsSubnet)
	for _, subnet := range m.Spec.Subnets {
		if subnet.ID == "" {
			continue
		}

		if subnet.CIDR == "" && len(free) > 0 {
			subnet.CIDR = free[0].String()
			free = free[1:]
		}
		network.Subnets = append(network.Subnets, rendering.Subnet{ID: subnet.ID, Zone: subnet.Zone, CIDR: subnet.CIDR})
	}
	return network
}

// overlapsSubnet reports whether a range overlaps the CIDR of any subnet in the manifest.
func (m manifest) overlapsSubnet(prefix netip.Prefix) bool {
	return slices.ContainsFunc(m.Spec.Subnets, func(s kopsspec.Subnet) bool { return parseCIDR(s.CIDR).Overlaps(prefix) })
}

// placeholderNetwork makes up a CIDR for an existing VPC. If every subnet has a CIDR, it returns the smallest range that
// contains them. The real CIDR contains that range, so any overlap that kops reports is also true of the real one. If a subnet
// has no CIDR, it returns a /16 to leave room for it.
func (m manifest) placeholderNetwork() string {
	var network netip.Prefix
	for _, spec := range m.Spec.Subnets {
		subnet := parseCIDR(spec.CIDR)
		isInAdditionalCIDR := slices.ContainsFunc(m.Spec.AdditionalNetworkCIDRs, func(text string) bool {
			return parseCIDR(text).Overlaps(subnet)
		})
		if subnet.Addr().Is4() && !isInAdditionalCIDR {
			network = widenToContain(cmp.Or(network, subnet), subnet)
		}
	}
	if !network.IsValid() {
		return fallbackNetworkCIDR
	}

	if slices.ContainsFunc(m.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.CIDR == "" }) {
		network = netip.PrefixFrom(network.Addr(), minVPCPrefixLength)
	}
	return network.Masked().String()
}

// ipv4Range matches an IPv4 CIDR, such as 10.0.0.0/16, anywhere in a text.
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
		isDerived := m.Spec.NetworkCIDR == "" && cidr.Contains(vpcCIDR, parseCIDR(found))
		isSubnet := slices.ContainsFunc(network.Subnets, func(s rendering.Subnet) bool { return s.CIDR == found })
		if !slices.Contains(inManifests, found) && (isDerived || isSubnet) {
			return "(read from AWS)"
		}
		return found
	})
}

// minVPCPrefixLength is the prefix length of the largest IPv4 CIDR that AWS allows for a VPC.
const minVPCPrefixLength = 16

// widenToContain widens network until it contains subnet, or has the largest size that AWS allows for a VPC.
func widenToContain(network, subnet netip.Prefix) netip.Prefix {
	for network.Bits() > minVPCPrefixLength && !cidr.Contains(network, subnet) {
		network = netip.PrefixFrom(network.Addr(), network.Bits()-1).Masked()
	}
	return network
}

// splitCIDR splits an IPv4 CIDR into 64 equal parts. It returns nil if the CIDR is invalid, IPv6 or too small.
func splitCIDR(text string) []netip.Prefix {
	const extraBits = 6

	whole := parseCIDR(text)
	partBits := whole.Bits() + extraBits
	if !whole.IsValid() || !whole.Addr().Is4() || partBits > 32 {
		return nil
	}

	start := binary.BigEndian.Uint32(whole.Masked().Addr().AsSlice())
	partSize := uint32(1) << (32 - partBits)

	var parts []netip.Prefix
	for i := range uint32(1 << extraBits) {
		var address [4]byte
		binary.BigEndian.PutUint32(address[:], start+i*partSize)
		parts = append(parts, netip.PrefixFrom(netip.AddrFrom4(address), partBits))
	}
	return parts
}
