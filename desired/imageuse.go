package desired

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// An ImageUse is all that the manifests say about the choice of a group's AMI, in terms that hold across clusters. It is stored.
type ImageUse struct {
	// Image is spec.image. It is empty for kops's default, whose name depends on the versions of kops and Kubernetes.
	Image string `json:"image,omitempty"`
	// Architecture is that of the group's instance types. A wildcard or the default may stand for an image of each.
	Architecture string `json:"architecture"`
	// Refresh has the values of quorate.dev/refresh-image, and Follow is that of quorate.dev/follow-image.
	Refresh string `json:"refresh,omitempty"`
	Follow  bool   `json:"follow,omitempty"`
}

// IsSameImage reports whether an AMI that was tested for one use is also right for the other.
func (u ImageUse) IsSameImage(other ImageUse) bool {
	return u.Image == other.Image && u.Architecture == other.Architecture
}

// ImageUses returns the distinct uses of the groups whose AMI Quorate chooses. It needs only the manifests, not kops's output.
func (c Cluster) ImageUses() []ImageUse {
	if c.Policy.Deletion {
		return nil
	}

	var uses []ImageUse
	for _, group := range c.manifest.groups {
		if use := c.manifest.imageUse(group); !group.UsesKarpenter() && !slices.Contains(uses, use) {
			uses = append(uses, use)
		}
	}
	return uses
}

func (m manifest) imageUse(group kopsspec.InstanceGroup) ImageUse {
	return ImageUse{
		Image:        group.Spec.Image,
		Architecture: architectureOf(group),
		Refresh:      m.annotationValue(refreshImage) + "\n" + group.Metadata.Annotations[annotationPrefix+refreshImage],
		Follow:       m.followsImage(group),
	}
}

// IsPublicParameter reports whether the image is named by one of the SSM parameters that AWS has for publishers in every region.
func (u ImageUse) IsPublicParameter() bool { return strings.HasPrefix(u.Image, "ssm:/aws/service/") }
