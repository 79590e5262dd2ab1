package desired

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

func annotationRule(m manifest, r *report) {
	checkAnnotations(m, m.Source, m.Metadata.Annotations, clusterAnnotations, r)
	checkLabels(m.Source, m.Metadata.Labels, r)
	for _, g := range m.groups {
		checkAnnotations(m, g.Source, g.Metadata.Annotations, groupAnnotations, r)
		checkLabels(g.Source, g.Metadata.Labels, r)
	}
}

// checkLabels reports the annotations that one document has among its labels, where they would have no effect.
func checkLabels(source kopsspec.Source, labels map[string]string, r *report) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		shortName, hasPrefix := strings.CutPrefix(name, annotationPrefix)
		_, isForCluster := clusterAnnotations[shortName]
		_, isForGroup := groupAnnotations[shortName]
		if hasPrefix && (isForCluster || isForGroup) {
			r.errorf(source, kopsspec.JoinYAMLPath("metadata.labels", name), "it belongs under metadata.annotations; move it there")
		}
	}
}

// checkAnnotations reports the annotations of one document that are unknown or have an invalid value. Misspelt ones
// have already been reported and corrected; see [decodeFiles].
func checkAnnotations(m manifest, source kopsspec.Source, annotations map[string]string, known map[string]annotation, r *report) {
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		shortName, hasPrefix := strings.CutPrefix(name, annotationPrefix)
		if !hasPrefix {
			continue
		}

		path := annotationPath(shortName)
		definition, isKnown := known[shortName]
		if !isKnown {
			r.errorf(source, path, "%s", unknownAnnotationMessage(shortName, known))
		} else if problem := definition.validate(m, annotations[name]); problem != "" {
			r.errorf(source, path, "%s", problem)
		}
	}
}

// annotationPath returns the YAML path of an annotation, given its name without the prefix.
func annotationPath(name string) string {
	return `metadata.annotations["` + annotationPrefix + name + `"]`
}

// unknownAnnotationMessage returns the error message for an unknown annotation. Unknown annotations are errors, because a
// misspelt one would silently leave its policy unset.
func unknownAnnotationMessage(name string, known map[string]annotation) string {
	if _, isClusterAnnotation := clusterAnnotations[name]; isClusterAnnotation {
		return "it belongs on the Cluster; move it there"
	}
	if _, isGroupAnnotation := groupAnnotations[name]; isGroupAnnotation {
		return "it belongs on an InstanceGroup; move it there"
	}

	names := slices.Sorted(maps.Keys(known))
	return "there is no such annotation; write one of " + annotationPrefix + strings.Join(names, ", "+annotationPrefix)
}
