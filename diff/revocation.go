package diff

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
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

		// Clients need a rule that has moved until they have moved too, unless the user has asked to remove it.
		moved := hasMoved(rule, wanted)
		isRemovalRequested := c.Reason.Is(condition.UnmanagedRemovalRequested)
		isNeededByClients := moved && !isRemovalRequested
		p.Changes[i].Revokes = !isNeededByClients && !isUsedByNodes(rule, wanted, instances)

		if isAPIRule(rule) && !moved && describeExposure(rule, want) != "" {
			apiSources = append(apiSources, cmp.Or(rule.PrefixList, rule.CIDR.String()))
		}
	}

	if len(apiSources) > 0 {
		slices.Sort(apiSources)
		sources := strings.Join(slices.Compact(apiSources), ", ")
		p.warnf("the Kubernetes API is closed to %s; if Quorate connects from there, it loses its access, "+
			"and replaces no node until kubernetesApiAccess has its address again", sources)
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
	return isAPIRule(rule) && rule.FromPort == apiPassthroughPort && rule.ToPort == apiPassthroughPort
}

// isUsedByNodes reports whether a running instance relies on the rule: its address is in the rule's CIDR, and no desired rule
// gives it the same access. Rules for SSH or for the whole internet never count: nodes do not need SSH, and kops does not admit
// nodes through a /0 range.
func isUsedByNodes(rule topology.SecurityGroupRule, wanted []topology.SecurityGroupRule, instances []topology.Instance) bool {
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
