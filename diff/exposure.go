package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// sensitivePorts is the TCP port range of a sensitive service. groups lists the name prefixes of the security groups in which
// the range is sensitive; nil means all security groups.
type sensitivePorts struct {
	service  string
	from, to int
	groups   []string
}

const kubernetesAPI = "the Kubernetes API"

// sensitivePortRanges takes its port numbers from the kops package wellknownports.
var sensitivePortRanges = []sensitivePorts{
	{"SSH", 22, 22, nil},
	{kubernetesAPI, apiPort, apiPort, []string{"masters", "api-elb"}},
	{kubernetesAPI, apiPassthroughPort, apiPassthroughPort, []string{"masters", "api-elb"}},
	{"etcd", 2379, 2383, []string{"masters"}}, // peers
	{"etcd", 3991, 3997, []string{"masters"}}, // etcd-manager and quarantined members
	{"etcd", 4001, 4005, []string{"masters"}}, // clients
}

// describeExposure returns the sensitive services, such as "SSH, etcd", that the security group rule r opens to a source that
// no desired rule allows. It returns "" if there are none, or if r is not an ingress rule.
func describeExposure(r topology.Resource, want topology.Topology) string {
	rule, _ := r.(topology.SecurityGroupRule)
	// The cloud controller allows all traffic from the security group of each Service's load balancer.
	if rule.Direction != topology.Ingress || (rule.Protocol == "-1" && rule.Peer.Kind == topology.KindGiven) {
		return ""
	}

	var services []string
	for _, ports := range sensitivePortRanges {
		prefix, _, _ := strings.Cut(rule.Group.Name, ".")
		if ports.groups != nil && !slices.Contains(ports.groups, prefix) {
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

// isAccessDesired reports whether a desired ingress rule of the same security group opens the port to the source of rule.
func isAccessDesired(rule topology.SecurityGroupRule, port int, want topology.Topology) bool {
	return slices.ContainsFunc(topology.Of[topology.SecurityGroupRule](want), func(w topology.SecurityGroupRule) bool {
		if w.Group != rule.Group || w.Direction != topology.Ingress {
			return false
		}
		return allowsPort(w, port) && coversSource(w, rule)
	})
}

// allowsPort reports whether the rule applies to TCP traffic on the port.
func allowsPort(r topology.SecurityGroupRule, port int) bool {
	if r.Protocol == "-1" { // all protocols and ports
		return true
	}
	return r.Protocol == "tcp" && r.FromPort <= port && port <= r.ToPort
}

// coversSource reports whether the source of rule wide includes the source of rule narrow.
func coversSource(wide, narrow topology.SecurityGroupRule) bool {
	if wide.CIDR.IsValid() && narrow.CIDR.IsValid() {
		return wide.CIDR.Bits() <= narrow.CIDR.Bits() && wide.CIDR.Contains(narrow.CIDR.Addr())
	}
	return wide.CIDR == narrow.CIDR && wide.Peer == narrow.Peer && wide.PrefixList == narrow.PrefixList
}
