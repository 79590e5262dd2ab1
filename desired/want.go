package desired

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/topology"
)

// Want is the cluster with what kops makes of it on AWS, and with what only Quorate has beside that: records that kops
// writes on its way, alarms, scaling, and the tags by which these are found again.
func (c Cluster) Want(made topology.Topology) (Cluster, error) {
	m := c.manifest
	var resources []topology.Resource
	for _, r := range made.All() {
		if n := len(topology.Labels(r)); n > maxTags {
			return c, fmt.Errorf("%s would have %d tags, and AWS takes %d; remove some of cloudLabels or nodeLabels", r.Ref(), n, maxTags)
		}
		resources = append(resources, m.dress(r))
	}
	resources = slices.Concat(resources, m.dnsRecords(made), m.zoneAssociations(), m.scalingPolicies(), m.scheduledActions(), m.alarms(made))
	var err error
	c.Topology, err = topology.New(resources...)
	return c, err
}

// dress adds to a resource of kops's what kops does not mind.
func (m manifest) dress(r topology.Resource) topology.Resource {
	switch typed := r.(type) {
	case topology.SecurityGroup:
		if typed.Name == m.qualified("masters") {
			typed.Network = m.plugin()
		}
		return typed
	case topology.LaunchTemplate:
		typed.Image = cmp.Or(m.images[typed.Name].Image, typed.Image)
		return typed
	case topology.AutoScalingGroup:
		for _, g := range m.groups {
			if m.groupRef(g) == typed.Ref() {
				typed.Tags = m.markWatched(g, markScaled(g, typed.Tags))
			}
		}
		return typed
	}
	return r
}
