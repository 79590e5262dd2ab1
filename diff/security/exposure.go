package security

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/cidr"
	"github.com/quorate/quorate/internal/topology"
)

// sensitivePorts is the TCP port range of a sensitive service.
type sensitivePorts struct {
	service  string
	from, to int
	// groups lists the name prefixes of the security groups in which the range is sensitive. Nil means all security groups.
	groups []string
}

const (
	kubernetesAPI = "the Kubernetes API"
	sshPort       = 22
	// The ports of the Kubernetes API's load balancer.
	apiPort            = 443
	apiPassthroughPort = 8443
	// allProtocols is the protocol of a security group rule that allows all protocols and ports.
	allProtocols = "-1"
)

// sensitivePortRanges takes its port numbers from the kops package wellknownports.
var sensitivePortRanges = []sensitivePorts{
	{service: "SSH", from: sshPort, to: sshPort},
	{service: kubernetesAPI, from: apiPort, to: apiPort, groups: []string{"masters", "api-elb"}},
	{service: kubernetesAPI, from: apiPassthroughPort, to: apiPassthroughPort, groups: []string{"masters", "api-elb"}},
	{service: "etcd", from: 2379, to: 2383, groups: []string{"masters"}}, // peers
	{service: "etcd", from: 3991, to: 3997, groups: []string{"masters"}}, // etcd-manager and quarantined members
	{service: "etcd", from: 4001, to: 4005, groups: []string{"masters"}}, // clients
}

// DescribeExposure returns the sensitive services, such as "SSH, etcd", that the security group rule r opens to a source that
// no desired rule allows. It returns "" if there are none, or if r is not an ingress rule.
func DescribeExposure(r topology.Resource, want topology.Topology) string {
	rule, _ := r.(topology.SecurityGroupRule)
	if rule.Direction != topology.Ingress {
		return ""
	}
	// The cloud controller allows all traffic from the security group of each Service's load balancer.
	if rule.Protocol == allProtocols && rule.Peer.Kind == topology.KindGiven {
		return ""
	}

	groupPrefix, _, _ := strings.Cut(rule.Group.Name, ".")
	var services []string
	for _, ports := range sensitivePortRanges {
		if ports.groups != nil && !slices.Contains(ports.groups, groupPrefix) {
			continue
		}
		for port := ports.from; port <= ports.to; port++ {
			if allowsPort(rule, port) && !isAccessDesired(rule, port, want) {
				services = append(services, ports.service)
			}
		}
	}
	return strings.Join(slices.Compact(services), ", ")
}

// maxWorldBits is the longest prefix that counts as the world. It is shorter than that of any private IPv4 range, and catches those who
// write 0.0.0.0/0 as two halves.
const maxWorldBits = 7

// DescribeOpenPorts returns the ports that the security group rule r opens to the world, such as "tcp port 10250". It returns "" for
// any other resource, for a rule of a Service's load balancer, and if the manifests open those ports too.
func DescribeOpenPorts(r topology.Resource, want topology.Topology) string {
	rule, _ := r.(topology.SecurityGroupRule)
	isWorld := rule.CIDR.IsValid() && rule.CIDR.Bits() <= maxWorldBits && !rule.CIDR.Addr().IsPrivate()
	if rule.Direction != topology.Ingress || !isWorld || rule.ForService {
		return ""
	}

	for _, desired := range topology.Of[topology.SecurityGroupRule](want) {
		if desired.Group == rule.Group && coversPorts(desired, rule) && coversSource(desired, rule) {
			return ""
		}
	}

	switch {
	case rule.Protocol == allProtocols:
		return "all ports"
	case rule.Protocol != "tcp" && rule.Protocol != "udp":
		return "the protocol " + rule.Protocol
	case rule.FromPort == rule.ToPort:
		return fmt.Sprintf("%s port %d", rule.Protocol, rule.FromPort)
	}
	return fmt.Sprintf("%s ports %d to %d", rule.Protocol, rule.FromPort, rule.ToPort)
}

// isAccessDesired reports whether a desired ingress rule of the same security group opens the port to the source of rule.
func isAccessDesired(rule topology.SecurityGroupRule, port int, want topology.Topology) bool {
	for _, desired := range topology.Of[topology.SecurityGroupRule](want) {
		isIngressOfGroup := desired.Group == rule.Group && desired.Direction == topology.Ingress
		if isIngressOfGroup && allowsPort(desired, port) && coversSource(desired, rule) {
			return true
		}
	}
	return false
}

// allowsPort reports whether the rule applies to TCP traffic on the port.
func allowsPort(r topology.SecurityGroupRule, port int) bool {
	if r.Protocol == allProtocols {
		return true
	}
	return r.Protocol == "tcp" && r.FromPort <= port && port <= r.ToPort
}

// coversSource reports whether the source of rule wide includes the source of rule narrow.
func coversSource(wide, narrow topology.SecurityGroupRule) bool {
	if wide.CIDR.IsValid() && narrow.CIDR.IsValid() {
		return cidr.Contains(wide.CIDR, narrow.CIDR)
	}
	return wide.CIDR == narrow.CIDR && wide.Peer == narrow.Peer && wide.PrefixList == narrow.PrefixList
}

// IsAPIRule reports whether the rule covers a Kubernetes API port in the security group of the control plane or its load
// balancer.
func IsAPIRule(rule topology.SecurityGroupRule) bool {
	prefix, _, _ := strings.Cut(rule.Group.Name, ".")
	return slices.ContainsFunc(sensitivePortRanges, func(s sensitivePorts) bool {
		return s.service == kubernetesAPI && slices.Contains(s.groups, prefix) && allowsPort(rule, s.from)
	})
}

// HasMoved reports whether a desired rule gives the same source the same access elsewhere: in another security group, such as
// that of a new load balancer, or on the API's main port. Clients need the old rule until the DNS record or listener has moved
// too.
func HasMoved(rule topology.SecurityGroupRule, wanted []topology.SecurityGroupRule) bool {
	return slices.ContainsFunc(wanted, func(successor topology.SecurityGroupRule) bool {
		if !coversSource(successor, rule) {
			return false
		}
		if successor.Group != rule.Group {
			return coversPorts(successor, rule)
		}
		return isPassthroughRule(rule) && successor.Direction == topology.Ingress && allowsPort(successor, apiPort)
	})
}

// isPassthroughRule reports whether a rule is for the port that the API has only while its load balancer has a certificate.
func isPassthroughRule(rule topology.SecurityGroupRule) bool {
	return IsAPIRule(rule) && rule.FromPort == apiPassthroughPort && rule.ToPort == apiPassthroughPort
}

// IsUsedByNodes reports whether a running instance relies on the rule: its address is in the rule's CIDR, and no desired rule
// gives it the same access. Rules for SSH or for the whole internet never count: nodes do not need SSH, and kops does not admit
// nodes through a /0 range.
func IsUsedByNodes(rule topology.SecurityGroupRule, wanted []topology.SecurityGroupRule, instances []topology.Instance) bool {
	isSSH := rule.FromPort == sshPort && rule.ToPort == sshPort
	if rule.CIDR.Bits() <= 0 || isSSH {
		return false
	}

	for _, instance := range instances {
		if instance.IsGone() || !rule.CIDR.Contains(instance.PrivateIP) {
			continue
		}

		staysAdmitted := slices.ContainsFunc(wanted, func(other topology.SecurityGroupRule) bool {
			return other.Group == rule.Group && coversPorts(other, rule) && other.CIDR.Contains(instance.PrivateIP)
		})
		if !staysAdmitted {
			return true
		}
	}
	return false
}

// coversPorts reports whether rule wide includes the direction, protocol and ports of rule narrow.
func coversPorts(wide, narrow topology.SecurityGroupRule) bool {
	if wide.Direction != narrow.Direction {
		return false
	}
	if wide.Protocol == allProtocols {
		return true
	}
	return wide.Protocol == narrow.Protocol && wide.FromPort <= narrow.FromPort && narrow.ToPort <= wide.ToPort
}
