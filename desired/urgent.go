package desired

import (
	"maps"
	"slices"
)

// WithPauseOf returns the cluster with the quorate.dev/paused of a later version of its manifests.
func (c Cluster) WithPauseOf(later Cluster) Cluster {
	m := c.manifest
	if c.Policy.Paused == later.Policy.Paused {
		return c
	}

	m.Metadata.Annotations = maps.Collect(maps.All(m.Metadata.Annotations))
	m.Metadata.Annotations[annotationPrefix+pausedAnnotation] = later.manifest.annotationValue(pausedAnnotation)
	if later.Policy.Paused == "" {
		delete(m.Metadata.Annotations, annotationPrefix+pausedAnnotation)
	}
	return c.withManifest(m)
}

// WithGrowthOf returns the cluster with each minSize and maxSize of its workers that a later version of its manifests raises.
func (c Cluster) WithGrowthOf(later Cluster) Cluster {
	m := c.manifest
	m.groups = slices.Clone(m.groups)

	isRaised := func(size, next *int) bool { return size != nil && next != nil && *next > *size }
	for i, group := range m.groups {
		next := later.manifest.findGroup(group.Name())
		if group.Raw["role"] != "Node" || next.Raw["role"] != "Node" {
			continue
		}

		// The later maxSize is at least the later minSize, so the higher of each are a valid pair.
		group.Raw = maps.Clone(group.Raw)
		if isRaised(group.Spec.MaxSize, next.Spec.MaxSize) {
			group.Spec.MaxSize, group.Raw["maxSize"] = next.Spec.MaxSize, next.Raw["maxSize"]
		}
		if isRaised(group.Spec.MinSize, next.Spec.MinSize) && !isRaised(group.Spec.MaxSize, next.Spec.MinSize) {
			group.Spec.MinSize, group.Raw["minSize"] = next.Spec.MinSize, next.Raw["minSize"]
		}
		m.groups[i] = group
	}
	return c.withManifest(m)
}

func (c Cluster) withManifest(m manifest) Cluster {
	edited := m.toCluster()
	edited.File = c.File // that of a template is not the file of the document
	return edited
}
