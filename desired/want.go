package desired

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/topology"
)

// WithTopology returns the cluster with its Topology set. The topology has the resources that kops generated (rendered), plus
// those that Quorate adds: the DNS records and zone associations that kops creates as a side effect, alarms and scaling
// policies. It returns an error if a resource has more tags than AWS allows, or if the resources form no valid topology.
func (c Cluster) WithTopology(rendered topology.Topology) (Cluster, error) {
	m := c.manifest
	var resources []topology.Resource
	for _, r := range rendered.All() {
		if n := len(topology.TagsOf(r)); n > maxTags {
			return c, fmt.Errorf("%s would have %d tags, and AWS takes %d; remove some of cloudLabels or nodeLabels", r.Ref(), n, maxTags)
		}
		resources = append(resources, m.customizeResource(r))
	}
	resources = slices.Concat(resources, m.dnsRecords(rendered), m.zoneAssociations(), m.scalingPolicies(), m.buildAlarms(rendered))

	var err error
	c.Topology, err = topology.New(resources...)
	return c, err
}

// customizeResource adds Quorate's own settings to a resource that kops rendered: the chosen AMI to a launch template,
// and the tags for alarms and scaling to an Auto Scaling group.
func (m manifest) customizeResource(r topology.Resource) topology.Resource {
	switch typed := r.(type) {
	case topology.LaunchTemplate:
		typed.Image = cmp.Or(m.images[typed.Name].Image, typed.Image)
		return typed
	case topology.AutoScalingGroup:
		for _, g := range m.groups {
			if m.groupRef(g) == typed.Ref() {
				typed.Tags = m.withAlarmsTag(g, withScalingTag(g, typed.Tags))
			}
		}
		return typed
	}
	return r
}
