package desired

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// WithTopology returns the cluster with its Topology set. The topology has the resources that kops generated (rendered), plus
// those that Quorate adds: the DNS records and zone associations that kops creates as a side effect, alarms and scaling
// policies. It returns an error if a resource has more tags than AWS allows, or if the resources form no valid topology.
func (c Cluster) WithTopology(rendered topology.Topology) (Cluster, error) {
	m := c.manifest
	var resources []topology.Resource
	for _, resource := range rendered.All() {
		resource = c.customizeResource(resource)
		if err := checkTagCount(resource); err != nil {
			return Cluster{}, err
		}
		resources = append(resources, resource)
	}
	resources = slices.Concat(resources, m.dnsRecords(rendered), m.zoneAssociations(), m.scalingPolicies(), m.buildAlarms(rendered))

	complete, err := topology.New(resources...)
	if err != nil {
		return Cluster{}, fmt.Errorf("add DNS records, alarms and scaling policies to kops's resources: %w", err)
	}
	c.Topology = complete
	return c, nil
}

// checkTagCount returns an error if a resource has too many tags. A group needs room for Quorate's marks: if it had 50 tags
// already, AWS would refuse quorate.dev/halted, and a failed rollout could not record its halt. Its instances inherit that room,
// and other resources have fewer tags than a group.
func checkTagCount(resource topology.Resource) error {
	ref := resource.Ref()
	count := len(topology.TagsOf(resource))
	reserved := len(topology.GroupMarkTags)

	switch {
	case ref.Kind == topology.KindAutoScalingGroup && count+reserved > maxTags:
		return fmt.Errorf("%s would have %d tags; AWS allows %d, and Quorate needs %d of them to record rollouts and repairs; "+
			"remove %d of cloudLabels or nodeLabels", ref, count, maxTags, reserved, count+reserved-maxTags)
	case count > maxTags:
		return fmt.Errorf("%s would have %d tags, and AWS allows %d; remove some of cloudLabels or nodeLabels", ref, count, maxTags)
	}
	return nil
}

// customizeResource adds Quorate's own settings to a resource that kops rendered: the chosen AMI to a launch template,
// and the tags for alarms and scaling to an Auto Scaling group.
func (c Cluster) customizeResource(r topology.Resource) topology.Resource {
	switch typed := r.(type) {
	case topology.LaunchTemplate:
		for _, image := range c.images {
			if image.Template == typed.Ref() {
				typed.Image = cmp.Or(image.Image, typed.Image)
				typed.AMIName = image.AMIName
			}
		}
		return typed
	case topology.AutoScalingGroup:
		for _, g := range c.manifest.groups {
			if c.manifest.groupRef(g) == typed.Ref() {
				typed.Tags = withScalingTag(g, typed.Tags)
				typed.Tags = c.manifest.withAlarmsTag(g, typed.Tags)
			}
		}
		return typed
	}
	return r
}
