package main

import (
	"cmp"

	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/cloudup/awstasks"
	"k8s.io/utils/ptr"

	"github.com/quorate/quorate/topology"
)

// securityGroupRule has -1 for what kops leaves open: all protocols, or all ports.
func (ts tasks) securityGroupRule(t *awstasks.SecurityGroupRule) (topology.SecurityGroupRule, error) {
	r := topology.SecurityGroupRule{
		Group: ts.securityGroupRef(t.SecurityGroup), Direction: topology.Ingress,
		Protocol: cmp.Or(fi.ValueOf(t.Protocol), "-1"), FromPort: int(ptr.Deref(t.FromPort, -1)), ToPort: int(ptr.Deref(t.ToPort, -1)),
		CIDR: cmp.Or(prefix(t.CIDR), prefix(t.IPv6CIDR)), PrefixList: fi.ValueOf(t.PrefixList), Tags: t.Tags, Ownership: topology.Owned,
	}
	if fi.ValueOf(t.Egress) {
		r.Direction = topology.Egress
	}
	if t.SourceGroup != nil {
		r.Peer = ts.securityGroupRef(t.SourceGroup)
	}
	return r, nil
}
