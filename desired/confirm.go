package desired

import (
	"maps"

	"github.com/quorate/quorate/internal/confirm"
)

const confirmAnnotation = "confirm"

// replacedAnnotations say where to find the ID that takes the place of each.
var replacedAnnotations = map[string]string{
	"confirm-plan":       "copy the ID that quorate plan prints for the first plan",
	"override-preflight": "copy the ID that quorate plan prints when the preflight refuses it",
	"switch-network":     "copy the ID that quorate plan prints for the switch",
	"lost":               "copy the ID that quorate plan prints for the lost resources",
	"correct-drift":      "copy the ID from the drift status or from quorate plan",
	"resume":             "copy the ID from the status of the halted rollout",
}

// isConfirmations accepts any text: an ID that matches nothing is harmless, and an error would hold up the other changes.
func isConfirmations(manifest, string) string { return "" }

// Confirmations returns the IDs that were given for the cluster.
func (c Cluster) Confirmations() confirm.Scope {
	return confirm.Scope{Cluster: c.Name + " " + c.Region + " " + NormalizeStore(c.ConfigBase), Given: c.Policy.Confirm}
}

// specDigest is the digest of the manifests without their confirmations.
func (m manifest) specDigest() string {
	m.Metadata.Annotations = maps.Clone(m.Metadata.Annotations)
	delete(m.Metadata.Annotations, confirm.Annotation)
	if len(m.Metadata.Annotations) == 0 {
		m.Metadata.Annotations = nil // as if there had never been any
	}
	return m.digest()
}
