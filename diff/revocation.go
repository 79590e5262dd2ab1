package diff

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// markRevocations sets Revokes on the deletions of ingress rules that only revoke outside access, so that they need not wait
// for a rollout. It also warns if the Kubernetes API is closed to a source, since Quorate itself may connect from there.
func (p *Plan) markRevocations(want topology.Topology, instances []topology.Instance) {
	wanted := topology.Of[topology.SecurityGroupRule](want)
	var apiSources []string
	for i, c := range p.Changes {
		rule, isRule := c.Have.(topology.SecurityGroupRule)
		if !isRule || c.Effect != Delete {
			continue
		}
		if rule.Direction != topology.Ingress || !rule.Peer.IsZero() {
			continue
		}

		unmanaged := c.Reason.Code == condition.UnmanagedRemovalRequested
		p.Changes[i].Revokes = !isUsedByNodes(rule, wanted, instances) && (unmanaged || !hasMoved(rule, wanted))
		if isAPIRule(rule) && !hasMoved(rule, wanted) && describeExposure(rule, want) != "" {
			apiSources = append(apiSources, cmp.Or(rule.PrefixList, rule.CIDR.String()))
		}
	}

	slices.Sort(apiSources)
	if len(apiSources) > 0 {
		p.Warnings = append(p.Warnings, "the Kubernetes API is closed to "+strings.Join(slices.Compact(apiSources), ", ")+
			"; if Quorate connects from there, it loses its access, and replaces no node until kubernetesApiAccess has its address again")
	}
}

// isAPIRule reports whether the rule covers a Kubernetes API port in the security group of the control plane or its load
// balancer.
func isAPIRule(rule topology.SecurityGroupRule) bool {
	prefix, _, _ := strings.Cut(rule.Group.Name, ".")
	return slices.ContainsFunc(sensitivePortRanges, func(s sensitivePorts) bool {
		return s.service == kubernetesAPI && slices.Contains(s.groups, prefix) && allowsPort(rule, s.from)
	})
}

// hasMoved reports whether a desired rule gives the same source the same access elsewhere: in another security group, such as
// that of a new load balancer, or on the API's main port. Clients need the old rule until the DNS record or listener has moved
// too.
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

// isUsedByNodes reports whether a running instance relies on the rule: its address is in the rule's CIDR, and no desired rule
// gives it the same access. Rules for SSH or for the whole internet never count: nodes do not need SSH, and kops does not admit
// nodes through a /0 range.
func isUsedByNodes(rule topology.SecurityGroupRule, wanted []topology.SecurityGroupRule, instances []topology.Instance) bool {
	const sshPort = 22
	if rule.CIDR.Bits() <= 0 || (rule.FromPort == sshPort && rule.ToPort == sshPort) {
		return false
	}

	return slices.ContainsFunc(instances, func(m topology.Instance) bool {
		admitsInstance := func(w topology.SecurityGroupRule) bool {
			return w.Group == rule.Group && coversPorts(w, rule) && w.CIDR.Contains(m.PrivateIP)
		}
		return !m.IsGone() && rule.CIDR.Contains(m.PrivateIP) && !slices.ContainsFunc(wanted, admitsInstance)
	})
}

// coversPorts reports whether rule wide includes the direction, protocol and ports of rule narrow.
func coversPorts(wide, narrow topology.SecurityGroupRule) bool {
	if wide.Direction != narrow.Direction {
		return false
	}
	if wide.Protocol == "-1" { // all protocols and ports
		return true
	}
	return wide.Protocol == narrow.Protocol && wide.FromPort <= narrow.FromPort && narrow.ToPort <= wide.ToPort
}
