package topology

import (
	"fmt"
	"net/netip"
	"slices"
)

// VPC is a virtual private cloud, with its DHCP options association.
type VPC struct {
	// Name is the cluster name, or the ID of a shared VPC: an existing one that the cluster does not own.
	Name string       `json:"name"`
	CIDR netip.Prefix `json:"cidr"`
	// AmazonIPv6 asks for an Amazon-provided IPv6 block; kops always does for its own VPCs.
	AmazonIPv6   bool `json:"amazonIPv6"`
	DNSSupport   bool `json:"dnsSupport"`
	DNSHostnames bool `json:"dnsHostnames"`
	// DHCPOptions are associated with the VPC; zero for a shared VPC.
	DHCPOptions Ref       `json:"dhcpOptions,omitzero"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

func (v VPC) Ref() Ref { return Ref{Kind: KindVPC, Name: v.Name} }

// VPCCIDR is an additional IPv4 CIDR block of a VPC. It is a separate kind rather than a field of [VPC] because of ordering:
// the subnets in the block are created after it, and deleted before it.
type VPCCIDR struct {
	VPC  Ref          `json:"vpc"`
	CIDR netip.Prefix `json:"cidr"`
	// Ownership is that of the VPC, because AWS cannot tag a CIDR block.
	Ownership Ownership `json:"ownership"`
}

func (c VPCCIDR) Ref() Ref { return Ref{Kind: KindVPCCIDR, Name: c.CIDR.String()} }

// DHCPOptions is a DHCP option set. Option sets are immutable in AWS, so a change needs a new one.
type DHCPOptions struct {
	Name              string    `json:"name"`
	DomainName        string    `json:"domainName"`
	DomainNameServers []string  `json:"domainNameServers"`
	Tags              Tags      `json:"tags"`
	Ownership         Ownership `json:"ownership"`
}

func (d DHCPOptions) Ref() Ref { return Ref{Kind: KindDHCPOptions, Name: d.Name} }

// Subnet is one subnet in one zone.
type Subnet struct {
	// Name is "SUBNET.CLUSTER", or the ID of an existing subnet that the cluster does not own.
	Name string       `json:"name"`
	VPC  Ref          `json:"vpc"`
	Zone string       `json:"zone"`
	CIDR netip.Prefix `json:"cidr,omitzero"`
	// IPv6CIDR is a prefix, or "/64#K" for the K-th (hexadecimal) /64 of the VPC's Amazon-provided block; empty for none. A
	// subnet that was read from AWS has the second form whenever it lies in that block.
	IPv6CIDR string `json:"ipv6CIDR,omitempty"`
	// AssignIPv6 gives new network interfaces an IPv6 address.
	AssignIPv6 bool `json:"assignIPv6"`
	DNS64      bool `json:"dns64"`
	// HostnameType is "resource-name" or "ip-name".
	HostnameType string `json:"hostnameType"`
	// ResourceNameA and ResourceNameAAAA publish DNS records of host names at launch.
	ResourceNameA    bool      `json:"resourceNameA"`
	ResourceNameAAAA bool      `json:"resourceNameAAAA"`
	Tags             Tags      `json:"tags"`
	Ownership        Ownership `json:"ownership"`
}

func (s Subnet) Ref() Ref { return Ref{Kind: KindSubnet, Name: s.Name} }

// InternetGateway is an internet gateway attached to a VPC.
type InternetGateway struct {
	// Name is the cluster name. A gateway that the cluster uses but does not own is named by the ID of its VPC, because manifests
	// do not have the gateway's ID and a VPC has at most one gateway.
	Name string `json:"name"`
	// VPC is the VPC that the gateway is attached to, or zero if it is detached.
	VPC       Ref       `json:"vpc,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (g InternetGateway) Ref() Ref { return Ref{Kind: KindInternetGateway, Name: g.Name} }

// EgressOnlyGateway is an egress-only internet gateway, which allows outbound IPv6 traffic from private subnets.
type EgressOnlyGateway struct {
	// Name is the cluster name. A gateway that the cluster uses but does not own is named by the ID of its VPC, because manifests
	// do not have the gateway's ID.
	Name      string    `json:"name"`
	VPC       Ref       `json:"vpc,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (g EgressOnlyGateway) Ref() Ref { return Ref{Kind: KindEgressOnlyGateway, Name: g.Name} }

// ElasticIP is an address for a NAT gateway.
type ElasticIP struct {
	Name      string    `json:"name"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (e ElasticIP) Ref() Ref { return Ref{Kind: KindElasticIP, Name: e.Name} }

// NATGateway is a public NAT gateway of one zone.
type NATGateway struct {
	Name      string    `json:"name"`
	Subnet    Ref       `json:"subnet,omitzero"`
	ElasticIP Ref       `json:"elasticIP,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (n NATGateway) Ref() Ref { return Ref{Kind: KindNATGateway, Name: n.Name} }

// RouteTable is a route table with its routes and the subnets that use it. The
// local routes that AWS adds to every table are left out.
type RouteTable struct {
	Name      string    `json:"name"`
	VPC       Ref       `json:"vpc"`
	Routes    []Route   `json:"routes"`  // sorted by destination
	Subnets   []Ref     `json:"subnets"` // sorted
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

// Route sends a destination to a gateway.
type Route struct {
	Destination netip.Prefix `json:"destination"`
	// Target is one of the cluster's gateways, or else a literal AWS ID ([Given]). A blackhole route has the ID of its deleted
	// target.
	Target Ref `json:"target"`
}

func (r RouteTable) Ref() Ref { return Ref{Kind: KindRouteTable, Name: r.Name} }

// SortRoutes returns the routes sorted by destination.
func SortRoutes(routes []Route) []Route {
	return slices.SortedFunc(slices.Values(routes), func(a, b Route) int { return a.Destination.Compare(b.Destination) })
}

// SecurityGroup is a security group without its rules. Rules are a separate kind, because groups that refer to each other would
// otherwise form a dependency cycle.
type SecurityGroup struct {
	// Name is both the group name and the Name tag, or the ID of an existing group that the cluster does not own.
	Name        string    `json:"name"`
	Description string    `json:"description"`
	VPC         Ref       `json:"vpc"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

func (g SecurityGroup) Ref() Ref { return Ref{Kind: KindSecurityGroup, Name: g.Name} }

// A Direction says whether a rule allows inbound or outbound traffic.
type Direction string

// The directions of a rule.
const (
	Ingress Direction = "ingress"
	Egress  Direction = "egress"
)

// SecurityGroupRule allows traffic between a group and one peer. A rule is identified by its group, direction, protocol, ports
// and peer. Changing any of them, for example to narrow an access list, adds a new rule before the old one is removed.
type SecurityGroupRule struct {
	Group     Ref       `json:"group"`
	Direction Direction `json:"direction"`
	// Protocol is "tcp", "udp", "icmp", "icmpv6", a protocol number, or "-1" for all.
	Protocol string `json:"protocol"`
	// FromPort and ToPort are the port range, or the type and code for ICMP. Both are -1 to allow all, or if the protocol has
	// no ports.
	FromPort int `json:"fromPort"`
	ToPort   int `json:"toPort"`
	// Exactly one of CIDR, Peer and PrefixList is set.
	CIDR       netip.Prefix `json:"cidr,omitzero"`
	Peer       Ref          `json:"peer,omitzero"` // a security group
	PrefixList string       `json:"prefixList,omitempty"`
	// ForService is set if a controller in the cluster has added the rule for the load balancer of a Service. It is only set on a
	// rule that was read from AWS.
	ForService bool `json:"forService,omitempty"`
	// Tags is empty for the rules that kops leaves without tags.
	Tags      Tags      `json:"tags,omitempty"`
	Ownership Ownership `json:"ownership"`
}

// Ref names the rule after what it allows, as in GROUP-ingress-tcp-443-from-PEER.
func (r SecurityGroupRule) Ref() Ref {
	preposition := "from"
	if r.Direction == Egress {
		preposition = "to"
	}

	name := fmt.Sprintf("%s-%s-%s-%s-%s", r.Group.Name, r.Direction, r.formatPorts(), preposition, r.peerName())
	return Ref{Kind: KindSecurityGroupRule, Name: name}
}

func (r SecurityGroupRule) formatPorts() string {
	protocol := r.Protocol
	if protocol == "-1" {
		protocol = "all"
	}

	switch {
	case r.FromPort == -1:
		return protocol
	case r.FromPort == r.ToPort:
		return fmt.Sprintf("%s-%d", protocol, r.FromPort)
	}
	return fmt.Sprintf("%s-%dto%d", protocol, r.FromPort, r.ToPort)
}

func (r SecurityGroupRule) peerName() string {
	switch {
	case r.CIDR.IsValid():
		return r.CIDR.String()
	case r.PrefixList != "":
		return r.PrefixList
	}
	return r.Peer.Name
}
