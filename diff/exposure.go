package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// A sensitivePorts is a range of TCP ports in the security groups whose names begin with one of the prefixes; without any, in all.
type sensitivePorts struct {
	service  string
	from, to int
	groups   []string
}

const kubernetesAPI = "the Kubernetes API"

// sensitive has the numbers of kops's package wellknownports.
var sensitive = []sensitivePorts{
	{"SSH", 22, 22, nil},
	{kubernetesAPI, apiPort, apiPort, []string{"masters", "api-elb"}},
	{kubernetesAPI, apiPassthroughPort, apiPassthroughPort, []string{"masters", "api-elb"}},
	{"etcd", 2379, 2383, []string{"masters"}}, // peers
	{"etcd", 3991, 3997, []string{"masters"}}, // etcd-manager and quarantined members
	{"etcd", 4001, 4005, []string{"masters"}}, // clients
}

// describeExposure names the services that a resource opens to a source which the wanted rules do not allow, as in "SSH, etcd".
func describeExposure(r topology.Resource, want topology.Topology) string {
	rule, _ := r.(topology.SecurityGroupRule)
	// The cloud controller allows all traffic from the security group of each Service's load balancer.
	if rule.Direction != topology.Ingress || rule.Protocol == "-1" && rule.Peer.Kind == topology.KindGiven {
		return ""
	}
	var services []string
	for _, s := range sensitive {
		if prefix, _, _ := strings.Cut(rule.Group.Name, "."); s.groups != nil && !slices.Contains(s.groups, prefix) {
			continue
		}
		for port := s.from; port <= s.to; port++ {
			if allowsPort(rule, port) && !slices.ContainsFunc(topology.Of[topology.SecurityGroupRule](want), func(w topology.SecurityGroupRule) bool {
				return w.Group == rule.Group && w.Direction == topology.Ingress && allowsPort(w, port) && coversSource(w, rule)
			}) {
				services = append(services, s.service)
			}
		}
	}
	return strings.Join(slices.Compact(services), ", ")
}

func allowsPort(r topology.SecurityGroupRule, port int) bool {
	return r.Protocol == "-1" || r.Protocol == "tcp" && r.FromPort <= port && port <= r.ToPort
}

func coversSource(wide, narrow topology.SecurityGroupRule) bool {
	if wide.CIDR.IsValid() && narrow.CIDR.IsValid() {
		return wide.CIDR.Bits() <= narrow.CIDR.Bits() && wide.CIDR.Contains(narrow.CIDR.Addr())
	}
	return wide.CIDR == narrow.CIDR && wide.Peer == narrow.Peer && wide.PrefixList == narrow.PrefixList
}
