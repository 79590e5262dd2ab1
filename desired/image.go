package desired

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// Annotations that say when the name of an image is resolved again; see docs/how-to/update-node-images.md.
const (
	refreshImage = "refresh-image"
	followImage  = "follow-image"
)

// An ImageRequest is what the manifests say about the image of one instance group.
type ImageRequest struct {
	// Group is the Auto Scaling group.
	Group topology.Ref
	// Template is its launch template.
	Template topology.Ref
	// InstanceGroup is the group's name in the manifests.
	InstanceGroup string
	// Name is spec.image. If the manifest has none, it is kops's default and Default is set.
	Name    string
	Default bool
	// Follow makes the group get newer images without a commit. It is the group's quorate.dev/follow-image, or else the
	// cluster's.
	Follow bool
	// ClusterRefresh and GroupRefresh are quorate.dev/refresh-image on the Cluster and on the InstanceGroup. A changed value
	// makes Quorate resolve Name again.
	ClusterRefresh, GroupRefresh string
	// Use is the request as other clusters know it.
	Use ImageUse
}

// ImageRequests returns one request for each group with a launch template, in the order of the manifests. It returns nil until
// c.Topology has the resources that kops generates.
func (c Cluster) ImageRequests() []ImageRequest {
	var requests []ImageRequest
	for _, group := range c.manifest.groups {
		groupRef := c.manifest.groupRef(group)
		templateRef := topology.Ref{Kind: topology.KindLaunchTemplate, Name: groupRef.Name}
		template, found := topology.Find[topology.LaunchTemplate](c.Topology, templateRef)
		if !found {
			continue
		}

		requests = append(requests, ImageRequest{
			Group:          groupRef,
			Template:       templateRef,
			InstanceGroup:  group.Name(),
			Name:           cmp.Or(group.Spec.Image, template.Image),
			Default:        group.Spec.Image == "",
			Follow:         c.manifest.followsImage(group),
			ClusterRefresh: c.manifest.annotationValue(refreshImage),
			GroupRefresh:   group.Metadata.Annotations[annotationPrefix+refreshImage],
			Use:            c.manifest.imageUse(group),
		})
	}
	return requests
}

// ImageRefreshes returns the values of quorate.dev/refresh-image that apply to each group, as one text.
func (c Cluster) ImageRefreshes() map[topology.Ref]string {
	refreshes := map[topology.Ref]string{}
	for _, group := range c.manifest.groups {
		refreshes[c.manifest.groupRef(group)] = c.manifest.imageUse(group).Refresh
	}
	return refreshes
}

// A ResolvedImage is an [ImageRequest] with the AMI that a plan has chosen for it.
type ResolvedImage struct {
	ImageRequest
	AMI string
	// Image is the value of [topology.LaunchTemplate.Image]: a name that resolves to the AMI today, or else the AMI's id.
	Image string
	// AMIName is the value of [topology.LaunchTemplate.AMIName].
	AMIName string
}

// WithImages returns a copy of the cluster whose launch templates get these images in the next call of [Cluster.WithTopology].
func (c Cluster) WithImages(images []ResolvedImage) Cluster {
	c.images = slices.Clone(images)
	return c
}

// ResolvedImages returns what [Cluster.WithImages] was given, sorted by launch template.
func (c Cluster) ResolvedImages() []ResolvedImage {
	return slices.SortedFunc(slices.Values(c.images), func(a, b ResolvedImage) int {
		return cmp.Compare(a.Template.Name, b.Template.Name)
	})
}

// FollowedAMIs returns the AMIs of the groups that get newer images without a commit (quorate.dev/follow-image), in the order
// in which [Cluster.WithImages] was given them.
func (c Cluster) FollowedAMIs() (amis []string) {
	for _, image := range c.images {
		if image.Follow {
			amis = append(amis, image.AMI)
		}
	}
	return amis
}

// Architecture returns the CPU architecture of an instance group's instance types: arm64 or x86_64. It is the fallback for when
// AWS no longer describes the group's image.
func (c Cluster) Architecture(instanceGroup string) string {
	return architectureOf(c.manifest.findGroup(instanceGroup))
}

// IsFloatingImage reports whether an image name can resolve to different AMIs over time: it is an SSM parameter, or has a
// wildcard.
func IsFloatingImage(name string) bool {
	return strings.HasPrefix(name, "ssm:") || strings.ContainsAny(name, "*?")
}

// imageRule reports groups without spec.image, and Karpenter groups whose image can change without a commit.
func imageRule(m manifest, r *report) {
	for _, group := range m.groups {
		switch {
		case group.Spec.Image == "" && group.UsesKarpenter():
			r.errorf(group.Source, "spec.image",
				"group %s names no image, so Karpenter would replace its nodes without a commit whenever kops's default changes; "+
					"set spec.image",
				group.Name())
		case group.Spec.Image == "":
			r.warnf(group.Source, "spec.image",
				"group %s names no image, so it gets kops's current default (shown in the plan) and keeps it; set spec.image to change it",
				group.Name())
		case group.UsesKarpenter() && IsFloatingImage(group.Spec.Image):
			r.warnf(group.Source, "spec.image",
				"group %s is managed by Karpenter, which resolves this name itself and replaces the nodes without a commit when a "+
					"newer image appears; write an AMI id to pin it",
				group.Name())
		}
	}
}

// A WrittenImage is the spec.image of an instance group.
type WrittenImage struct {
	InstanceGroup string
	// Group is its Auto Scaling group or node pool.
	Group topology.Ref
	// Image is empty if the group names none.
	Image string
	// Architecture is that of the group's instance types, as kops's channel spells it: amd64 or arm64.
	Architecture string
}

// WrittenImages returns spec.image of each instance group, in the order of the manifests. It needs only the manifests, not kops's
// output.
func (c Cluster) WrittenImages() (images []WrittenImage) {
	for _, g := range c.manifest.groups {
		images = append(images, WrittenImage{
			InstanceGroup: g.Name(),
			Group:         c.manifest.ownerRef(g),
			Image:         g.Spec.Image,
			Architecture:  strings.Replace(architectureOf(g), "x86_64", "amd64", 1),
		})
	}
	return images
}

// followsImage reports whether the group has quorate.dev/follow-image. Its own annotation overrides the cluster's.
func (m manifest) followsImage(g kopsspec.InstanceGroup) bool {
	const key = annotationPrefix + followImage
	return cmp.Or(g.Metadata.Annotations[key], m.Metadata.Annotations[key]) == "true"
}
