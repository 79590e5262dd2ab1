package desired

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

// Found is the cluster with the images that its groups have in AWS, where the manifest names none. Otherwise a newer
// default image would replace instances without a commit.
func (c Cluster) Found(have topology.Topology) Cluster {
	c.manifest.groups = slices.Clone(c.manifest.groups)
	for i, g := range c.manifest.groups {
		name := topology.Ref{Kind: topology.KindLaunchTemplate, Name: c.manifest.groupRef(g).Name}
		if template, there := topology.Find[topology.LaunchTemplate](have, name); there && g.Spec.Image == "" {
			c.manifest.groups[i].Spec.Image = template.Image
		}
	}
	return c
}

// DefaultImages are the launch templates whose image kops has chosen: neither the manifest nor [Cluster.Found] gave one.
func (c Cluster) DefaultImages() (templates []topology.LaunchTemplate) {
	for _, g := range c.manifest.groups {
		name := topology.Ref{Kind: topology.KindLaunchTemplate, Name: c.manifest.groupRef(g).Name}
		if template, wanted := topology.Find[topology.LaunchTemplate](c.Topology, name); wanted && g.Spec.Image == "" {
			templates = append(templates, template)
		}
	}
	return templates
}
