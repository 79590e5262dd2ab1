package desired

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

func subnetPath(i int, field string) string { return itemPath("spec.subnets", i) + "." + field }

var zoneName = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-[0-9]+[a-z]$`)

// zoneRule requires every subnet to have a valid zone, all in one region. It is strict because the region becomes part of the
// URLs of AWS endpoints.
func zoneRule(m manifest, r *report) {
	if m.region == "" {
		r.errorf(m.Source, "spec.subnets", "the cluster has no subnet with a zone; list at least one, with name, type and zone")
	}

	for i, subnet := range m.Spec.Subnets {
		path := subnetPath(i, "zone")
		switch {
		case subnet.Zone == "":
			r.errorf(m.Source, path,
				"subnet %s has no zone, and kops needs one even for a subnet given by id; write one such as us-east-1a",
				subnet.Name)
		case !zoneName.MatchString(subnet.Zone):
			r.errorf(m.Source, path, "%q is not an availability zone; write one such as us-east-1a", subnet.Zone)
		case regionOf(subnet.Zone) != m.region:
			r.errorf(m.Source, path,
				"zone %s is not in region %s, where the cluster's first subnet is; a cluster cannot span regions",
				subnet.Zone, m.region)
		}
	}
}

// A cidrField is a CIDR and its YAML path in the Cluster document.
type cidrField struct{ path, cidr string }

func (a cidrField) overlaps(b cidrField) bool {
	return a.cidr == b.cidr || parseCIDR(a.cidr).Overlaps(parseCIDR(b.cidr)) // /64#K does not parse, so compare the text too
}

// amazonIPv6Subnet matches kops's notation /64#K: the K-th /64 of the /56 that Amazon assigns to the VPC. K is hexadecimal.
var amazonIPv6Subnet = regexp.MustCompile(`^/64#[0-9a-f]{1,2}$`)

// cidrRule checks that the CIDRs of the VPC and of new subnets have sizes that AWS allows, and do not overlap. It skips
// existing subnets, and leaves it to kops to report malformed CIDRs.
func cidrRule(m manifest, r *report) {
	network := []cidrField{{path: "spec.networkCIDR", cidr: m.Spec.NetworkCIDR}}
	for i, cidr := range m.Spec.AdditionalNetworkCIDRs {
		network = append(network, cidrField{path: itemPath("spec.additionalNetworkCIDRs", i), cidr: cidr})
	}
	checkCIDRs(m.Source, network, r)

	var subnets []cidrField
	for i, subnet := range m.Spec.Subnets {
		if subnet.ID == "" {
			subnets = append(subnets,
				cidrField{path: subnetPath(i, "cidr"), cidr: subnet.CIDR},
				cidrField{path: subnetPath(i, "ipv6CIDR"), cidr: subnet.IPv6CIDR},
			)
		}
	}
	checkCIDRs(m.Source, subnets, r)
}

// checkCIDRs reports each CIDR that has a size which AWS does not allow, or that overlaps an earlier one.
func checkCIDRs(source kopsspec.Source, fields []cidrField, r *report) {
	for i, field := range fields {
		if field.cidr == "" {
			continue
		}

		if isRejectedByAWS(field.cidr) {
			r.errorf(source, field.path,
				"%s is not a valid CIDR for a VPC or subnet; "+
					"AWS accepts IPv4 ranges from /16 to /28, IPv6 ranges from /44 to /64 in steps of four, "+
					"and /64#0 to /64#ff for parts of the range that it assigns",
				field.cidr)
		}
		if other := slices.IndexFunc(fields[:i], field.overlaps); other >= 0 {
			r.errorf(source, field.path,
				"%s overlaps %s of %s; AWS does not allow overlapping ranges",
				field.cidr, fields[other].cidr, fields[other].path)
		}
	}
}

// isRejectedByAWS reports whether text is a CIDR of a size that AWS does not allow, or starts with a slash without being a
// valid /64#K.
func isRejectedByAWS(text string) bool {
	if strings.HasPrefix(text, "/") {
		return !amazonIPv6Subnet.MatchString(text)
	}
	prefix := parseCIDR(text)
	return prefix.IsValid() && !isValidAWSPrefixLength(prefix)
}

// isValidAWSPrefixLength reports whether AWS allows a VPC or subnet of this size.
func isValidAWSPrefixLength(p netip.Prefix) bool {
	if p.Addr().Is4() {
		return p.Bits() >= 16 && p.Bits() <= 28
	}
	return p.Bits() >= 44 && p.Bits() <= 64 && p.Bits()%4 == 0
}

// maxServiceHostBits is the most host bits that kube-apiserver accepts in --service-cluster-ip-range. With a larger range it
// does not start.
const maxServiceHostBits = 20

func serviceRangeRule(m manifest, r *report) {
	services := parseCIDR(m.Spec.ServiceClusterIPRange)
	if !services.IsValid() {
		return
	}

	minPrefixLength := services.Addr().BitLen() - maxServiceHostBits
	if services.Bits() < minPrefixLength {
		r.errorf(m.Source, "spec.serviceClusterIPRange",
			"%s is larger than the API server supports; use /%d or smaller",
			services, minPrefixLength)
	}
}

// existingSubnetsRule requires spec.networkID if all subnets are existing ones, given by ID.
func existingSubnetsRule(m manifest, r *report) {
	hasNewSubnet := slices.ContainsFunc(m.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.ID == "" })
	if !hasNewSubnet && m.Spec.NetworkID == "" && len(m.Spec.Subnets) > 0 {
		r.errorf(m.Source, subnetPath(0, "id"), "subnet %s exists already, so its VPC does too; write networkID", m.Spec.Subnets[0].Name)
	}
}

// publicIPRule rejects a publicIP that is used for the NAT gateways of two zones.
func publicIPRule(m manifest, r *report) {
	zones := map[string]string{}
	for i, subnet := range m.Spec.Subnets {
		if subnet.PublicIP == "" {
			continue
		}

		if other, taken := zones[subnet.PublicIP]; taken && other != subnet.Zone {
			r.errorf(m.Source, subnetPath(i, "publicIP"),
				"%s is already the address of the NAT gateway of zone %s; give each its own",
				subnet.PublicIP, other)
		}
		zones[subnet.PublicIP] = subnet.Zone
	}
}

// accessRule rejects duplicates in the access lists. They would produce two security group rules with the same name, which
// makes kops exit with a fatal error.
func accessRule(m manifest, r *report) {
	listsByPath := map[string][]string{
		"spec.sshAccess":           m.Spec.SSHAccess,
		"spec.kubernetesApiAccess": m.Spec.KubernetesAPIAccess,
		"spec.nodePortAccess":      m.Spec.NodePortAccess,
	}

	for path, list := range listsByPath {
		for i, source := range list {
			if slices.Contains(list[:i], source) {
				r.errorf(m.Source, itemPath(path, i), "%s is listed twice; keep one", source)
			}
		}
	}
}

// parseCIDR returns an invalid prefix if text is not a CIDR. kops reports such values.
func parseCIDR(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p
}
