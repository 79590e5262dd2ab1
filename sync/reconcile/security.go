package reconcile

import (
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
)

// classifySecurity adds the security-relevant changes to the plan. It compares the manifests with those in the state store, so
// that a pull request, quorate plan and the reconcile after the merge all agree. Manifests that an earlier reconcile already
// allowed to proceed have no findings, because reapplying them grants no new access.
func (p *draft) classifySecurity(c desired.Cluster) {
	if p.accepted.Digest == c.Digest {
		return
	}
	p.Plan.ClassifySecurity(
		diff.Manifests{Documents: p.Cluster.StoredManifests, Annotations: p.accepted.Annotations},
		diff.Manifests{Documents: p.Cluster.RenderedManifests, Annotations: c.Annotations()},
	)

	// A restore that ran ahead of its manifests leaves an annotation that asks for nothing any more.
	if p.WasRestored() && !p.restore.isActive() {
		p.Plan.Security = slices.DeleteFunc(p.Plan.Security, func(f diff.SecurityFinding) bool {
			return f.Path == "Cluster metadata.annotations[quorate.dev/restore]"
		})
	}
}
