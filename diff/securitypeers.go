package diff

import (
	"maps"
	"slices"
)

// A peer is an existing document that a new one is compared with: a group of the same role, or a cluster of the same environment.
type peer struct {
	document map[string]any
	// cluster has all manifests of its cluster.
	cluster parsedManifests
}

// listPeerGroups returns the groups of the clusters that have the role of group.
func listPeerGroups(group map[string]any, clusters []parsedManifests) (peers []peer) {
	for _, cluster := range clusters {
		for _, name := range slices.Sorted(maps.Keys(cluster.groups)) {
			if other := cluster.groups[name]; stringAt(other, "spec", "role") == stringAt(group, "spec", "role") {
				peers = append(peers, peer{document: other, cluster: cluster})
			}
		}
	}
	return peers
}

// classifyNew returns the findings for a document that did not exist before.
func (c classifier) classifyNew(document map[string]any, peers []peer) []SecurityFinding {
	// A copy of what exists grants nothing new, so the most similar peer decides.
	c.isNew = true
	findings := c.classifyDocument(nil, document)
	for _, peer := range peers {
		c.have = peer.cluster
		if copied := c.classifyDocument(peer.document, document); len(copied) < len(findings) {
			findings = copied
		}
	}

	// Otherwise an author could copy a group without its hardening hook, and move the workloads there.
	for _, finding := range c.findSharedProtections(document, peers) {
		if !hasFindingAt(findings, finding.Path) {
			findings = append(findings, finding)
		}
	}
	return findings
}

// findSharedProtections returns a finding for each protection that all peers have, and that the document leaves out or weakens.
func (c classifier) findSharedProtections(document map[string]any, peers []peer) (shared []SecurityFinding) {
	c.isNew = false
	c.newCluster = false
	c.onlyWeakened = true

	for i, peer := range peers {
		c.have = peer.cluster
		root := fieldEdit{classifier: c, before: peer.document, after: document}
		weakened := root.classify(securityRule{category: unclassified})
		if i == 0 {
			shared = weakened
		}
		shared = slices.DeleteFunc(shared, func(finding SecurityFinding) bool { return !hasFindingAt(weakened, finding.Path) })
	}
	return shared
}

func hasFindingAt(findings []SecurityFinding, path string) bool {
	return slices.ContainsFunc(findings, func(finding SecurityFinding) bool { return finding.Path == path })
}
