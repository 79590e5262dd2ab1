// Package security finds the edits of a cluster's manifests that a reviewer must see because they can widen access. Start with
// [Classify] and the table in rules.go. A field that has no rule there is reported too, as unclassified. exposure.go judges security
// group rules in AWS instead of manifests.
//
// Where the direction of an edit can be decided, narrowing is harmless. Text that is not plain is a finding and not an error,
// because kops accepts it. Comparing kops's output instead would miss the flags that nodeup builds on the node.
// TestPlainValuesStayInPlace does not run nodeup, so it allows no space, quote or $ in what nodeup reads.
package security

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/yamldoc"
)

// A Finding is a change to the manifests that widens access, weakens a protection, edits a field that is not known to
// be harmless, or has text that could leave its place in what kops renders.
type Finding struct {
	// Category is a short noun phrase, such as "network access".
	Category string `json:"category"`
	// Summary is one sentence of at most 100 characters, without a full stop: "SSH is opened to 0.0.0.0/0".
	Summary string `json:"summary"`
	// Path names the document and the field: "Cluster spec.sshAccess", or "ClusterRoleBinding metrics" for a whole object.
	Path string `json:"path"`
	// Before and After are the complete values as YAML, with secret values redacted. One is empty if the field is added or
	// removed. They come from a pull request: escape them before display.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// maxSummary is the maximum length of [Finding.Summary] in characters.
const maxSummary = 100

// The values of [Finding.Category]. A finding tells reviewers that a change to the manifests is security-sensitive. A
// harmless field gives none.
const (
	harmless         = ""
	injection        = "injection"
	NetworkAccess    = "network access"
	IAMAccess        = "IAM"
	Authentication   = "authentication"
	encryption       = "encryption"
	CodeOnNodes      = "code on nodes"
	PrivilegedObject = "privileged object"
	enforcement      = "enforcement"
	unclassified     = "unclassified"
)

// categories lists the categories in the order in which findings are sorted.
var categories = []string{
	injection, NetworkAccess, IAMAccess, PrivilegedObject, Authentication, encryption, CodeOnNodes, enforcement, unclassified,
}

// Classify returns the findings between the applied and the wanted manifests, according to [fieldRules]. If have has no Cluster
// document, the cluster is new. Fields that every new cluster sets, such as its network and images, are then reported only if all of
// peers have a safer value. The caller shortens the summaries, and sorts the findings.
func Classify(have, want manifest.Parsed, peers []manifest.Set) []Finding {
	existing := []manifest.Parsed{have}
	if have.Cluster == nil {
		existing = nil
		for _, peer := range peers {
			existing = append(existing, manifest.Parse(peer))
		}
	}

	findings := classifyCluster(have, want, existing)
	for _, name := range slices.Sorted(maps.Keys(want.Groups)) {
		findings = append(findings, classifyGroup(name, have, want, existing)...)
	}
	return slices.Concat(findings, classifyLastBastion(have, want), classifyObjects(have.Objects, want.Objects))
}

// Sort orders findings by category. Unclassified ones come last, because a pull request comment only has room for the first few.
func Sort(findings []Finding) {
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return slices.Index(categories, a.Category) - slices.Index(categories, b.Category)
	})
}

// ShortenSummary returns the summary as one line of at most maxSummary characters.
func ShortenSummary(summary string) string {
	line := []rune(printable.Line(summary))
	if len(line) <= maxSummary {
		return string(line)
	}
	return string(line[:maxSummary-1]) + "…"
}

// classifyCluster returns the findings for the Cluster document. A new one is compared with those of the existing clusters.
func classifyCluster(have, want manifest.Parsed, existing []manifest.Parsed) []Finding {
	c := classifier{kind: manifest.KindCluster, title: manifest.KindCluster, newCluster: have.Cluster == nil}
	if have.Cluster != nil {
		return c.classifyDocument(have.Cluster, want.Cluster)
	}

	var peers []peer
	for _, cluster := range existing {
		peers = append(peers, peer{document: cluster.Cluster, cluster: cluster})
	}
	return c.classifyNew(want.Cluster, peers)
}

// classifyGroup returns the findings for one instance group. A new one is compared with the groups of its role in the existing clusters.
func classifyGroup(name string, have, want manifest.Parsed, existing []manifest.Parsed) []Finding {
	c := classifier{
		kind:       manifest.KindGroup,
		title:      manifest.KindGroup + " " + name,
		owner:      name,
		newCluster: have.Cluster == nil,
		have:       have,
		want:       want,
	}

	group := want.Groups[name]
	if before, exists := have.Groups[name]; exists {
		return c.classifyDocument(before, group)
	}
	return c.classifyNew(group, listPeerGroups(group, existing))
}

// classifyLastBastion returns a finding if the last bastion group is removed. kops then admits sshAccess to every node instead.
func classifyLastBastion(have, want manifest.Parsed) []Finding {
	isBastion := func(group map[string]any) bool { return yamldoc.String(group, "spec", "role") == "Bastion" }
	hasBastion := func(m manifest.Parsed) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(m.Groups)), isBastion)
	}

	var sources []string
	for _, source := range yamldoc.AsList(yamldoc.Value(want.Cluster, "spec", "sshAccess")) {
		sources = append(sources, fmt.Sprint(source))
	}
	if !hasBastion(have) || hasBastion(want) || len(sources) == 0 {
		return nil
	}

	return []Finding{{
		Category: NetworkAccess,
		Summary:  "Without a bastion, SSH is opened on all nodes to " + printable.JoinFirst(sources, 2, ", "),
		Path:     manifest.KindCluster + " spec.sshAccess",
	}}
}

// A peer is an existing document that a new one is compared with: a group of the same role, or a cluster of the same environment.
type peer struct {
	document map[string]any
	// cluster has all manifests of its cluster.
	cluster manifest.Parsed
}

// listPeerGroups returns the groups of the clusters that have the role of group.
func listPeerGroups(group map[string]any, clusters []manifest.Parsed) (peers []peer) {
	for _, cluster := range clusters {
		for _, name := range slices.Sorted(maps.Keys(cluster.Groups)) {
			if other := cluster.Groups[name]; yamldoc.String(other, "spec", "role") == yamldoc.String(group, "spec", "role") {
				peers = append(peers, peer{document: other, cluster: cluster})
			}
		}
	}
	return peers
}

// classifyNew returns the findings for a document that did not exist before.
func (c classifier) classifyNew(document map[string]any, peers []peer) []Finding {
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
func (c classifier) findSharedProtections(document map[string]any, peers []peer) (shared []Finding) {
	c.isNew = false
	c.newCluster = false
	c.onlyWeakened = true

	for i, peer := range peers {
		c.have = peer.cluster
		root := fieldEdit{classifier: c, before: peer.document, after: document}
		weakened := root.classify(fieldRule{category: unclassified})
		if i == 0 {
			shared = weakened
		}
		shared = slices.DeleteFunc(shared, func(finding Finding) bool { return !hasFindingAt(weakened, finding.Path) })
	}
	return shared
}

func hasFindingAt(findings []Finding, path string) bool {
	return slices.ContainsFunc(findings, func(finding Finding) bool { return finding.Path == path })
}
