package topology

import (
	"fmt"
	"net/netip"
)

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
