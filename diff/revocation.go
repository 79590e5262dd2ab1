package diff

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// markRevocations finds the rules whose deletion only revokes access from outside, so that it need not wait for a rollout.
func (p *Plan) markRevocations(want topology.Topology, instances []topology.Instance) {
	wanted := topology.Of[topology.SecurityGroupRule](want)
	var apiSources []string
	for i, c := range p.Changes {
		rule, isRule := c.Have.(topology.SecurityGroupRule)
		if !isRule || c.Effect != Delete || rule.Direction != topology.Ingress || !rule.Peer.IsZero() {
			continue
		}
		foreign := c.Reason.Code == condition.UnmanagedRemovalRequested
		p.Changes[i].Revokes = !isUsedByNodes(rule, wanted, instances) && (foreign || !hasMoved(rule, wanted))
		if isAPIRule(rule) && !hasMoved(rule, wanted) && describeExposure(rule, want) != "" {
			apiSources = append(apiSources, cmp.Or(rule.PrefixList, rule.CIDR.String()))
		}
	}
	if slices.Sort(apiSources); len(apiSources) > 0 {
		p.Warnings = append(p.Warnings, "the Kubernetes API is closed to "+strings.Join(slices.Compact(apiSources), ", ")+
			"; if Quorate connects from there, it loses its access, and replaces no node until kubernetesApiAccess has its address again")
	}
}

func isAPIRule(rule topology.SecurityGroupRule) bool {
	prefix, _, _ := strings.Cut(rule.Group.Name, ".")
	return slices.ContainsFunc(sensitive, func(s sensitivePorts) bool {
		return s.service == kubernetesAPI && slices.Contains(s.groups, prefix) && allowsPort(rule, s.from)
	})
}

// hasMoved reports that the source gets the same access at another security group, such as that of a new load balancer,
// or at the API's main port. Its clients need the old rule until their name or listener has moved, too.
func hasMoved(rule topology.SecurityGroupRule, wanted []topology.SecurityGroupRule) bool {
	return slices.ContainsFunc(wanted, func(w topology.SecurityGroupRule) bool {
		if !coversSource(w, rule) {
			return false
		}
		if w.Group != rule.Group {
			return coversPorts(w, rule)
		}
		return isPassthroughRule(rule) && w.Direction == topology.Ingress && allowsPort(w, apiPort)
	})
}

// isPassthroughRule reports whether a rule is for the port that the API has only while its load balancer has a certificate.
func isPassthroughRule(rule topology.SecurityGroupRule) bool {
	return isAPIRule(rule) && rule.FromPort == apiPassthroughPort && rule.ToPort == apiPassthroughPort
}

// isUsedByNodes reports that a running instance is in the rule's range, and in none that stays. Nodes never need SSH, and kops
// never admits them by the range of the whole internet.
func isUsedByNodes(rule topology.SecurityGroupRule, wanted []topology.SecurityGroupRule, instances []topology.Instance) bool {
	const sshPort = 22
	if rule.CIDR.Bits() <= 0 || rule.FromPort == sshPort && rule.ToPort == sshPort {
		return false
	}
	return slices.ContainsFunc(instances, func(m topology.Instance) bool {
		stays := func(w topology.SecurityGroupRule) bool {
			return w.Group == rule.Group && coversPorts(w, rule) && w.CIDR.Contains(m.PrivateIP)
		}
		return !m.Gone() && rule.CIDR.Contains(m.PrivateIP) && !slices.ContainsFunc(wanted, stays)
	})
}

func coversPorts(wide, narrow topology.SecurityGroupRule) bool {
	if wide.Direction != narrow.Direction {
		return false
	}
	return wide.Protocol == "-1" || wide.Protocol == narrow.Protocol && wide.FromPort <= narrow.FromPort && narrow.ToPort <= wide.ToPort
}
