package desired

import (
	"cmp"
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

// A Size is the minSize and the maxSize of a group. Each is zero if the manifest does not set it.
type Size struct {
	Min int `json:"min"`
	Max int `json:"max"`
}

// WorkerSizes returns the size of each group of workers, by name.
func (c Cluster) WorkerSizes() map[string]Size {
	sizes := map[string]Size{}
	for _, group := range c.manifest.groups {
		if group.Raw["role"] == "Node" {
			sizes[group.Name()] = Size{Min: *cmp.Or(group.Spec.MinSize, new(0)), Max: *cmp.Or(group.Spec.MaxSize, new(0))}
		}
	}
	return sizes
}

// IsAnyLowered reports whether a group has a lower minSize or maxSize in the second of two results of [Cluster.WorkerSizes].
func IsAnyLowered(before, after map[string]Size) bool {
	for group, size := range before {
		if after[group].Min < size.Min || after[group].Max < size.Max {
			return true
		}
	}
	return false
}

// WithAtLeast returns the cluster with each minSize and maxSize of its workers raised to that in sizes.
func (c Cluster) WithAtLeast(sizes map[string]Size) Cluster {
	m := c.manifest
	m.groups = slices.Clone(m.groups)

	isRaised := func(size *int, next int) bool { return size != nil && next > *size }
	for i, group := range m.groups {
		if group.Raw["role"] != "Node" {
			continue
		}

		// Each maxSize is at least its minSize, so the higher of each are a valid pair.
		next := sizes[group.Name()]
		group.Raw = maps.Clone(group.Raw)
		if isRaised(group.Spec.MaxSize, next.Max) {
			group.Spec.MaxSize, group.Raw["maxSize"] = new(next.Max), int64(next.Max)
		}
		if isRaised(group.Spec.MinSize, next.Min) && !isRaised(group.Spec.MaxSize, next.Min) {
			group.Spec.MinSize, group.Raw["minSize"] = new(next.Min), int64(next.Min)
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
