package desired

import (
	"fmt"
	"maps"
	"strconv"
)

const overridePreflight = "override-preflight"

// OverridesPreflight reports that quorate.dev/override-preflight names these very manifests.
func (c Cluster) OverridesPreflight() bool {
	written := c.manifest.Metadata.Annotations[annotationPrefix+overridePreflight]
	return written != "" && written == c.manifest.preflightID()
}

// PreflightOverride is the annotation that overrides the preflight for these manifests, as a line of YAML.
func (c Cluster) PreflightOverride() string {
	return fmt.Sprintf("%s%s: %q", annotationPrefix, overridePreflight, c.manifest.preflightID())
}

// preflightID identifies the manifests without the override, so that an override ends with the next change and cannot be
// copied to another cluster.
func (m manifest) preflightID() string {
	m.Metadata.Annotations = maps.Clone(m.Metadata.Annotations)
	if delete(m.Metadata.Annotations, annotationPrefix+overridePreflight); len(m.Metadata.Annotations) == 0 {
		m.Metadata.Annotations = nil
	}
	return m.digest()[:12]
}

func isPreflightID(_ manifest, value string) string {
	if answers.MatchString(value) {
		return ""
	}
	return strconv.Quote(value) + " is not the id of a change; write the 12 hex digits that quorate plan prints when the preflight refuses it"
}

func warnOfExpiredOverride(m manifest, r *report) {
	if written := m.Metadata.Annotations[annotationPrefix+overridePreflight]; answers.MatchString(written) && written != m.preflightID() {
		r.warnf(m.Source, annotationPath(overridePreflight), "this override was for an earlier change and has no effect; remove it")
	}
}
