package diff

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A SecurityFinding is a change to the manifests that widens access, weakens a protection, edits a field that is not known to
// be harmless, or has text that could leave its place in what kops renders.
type SecurityFinding struct {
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

// maxSummary is the maximum length of [SecurityFinding.Summary] in characters.
const maxSummary = 100

// ClassifySecurity sets [Plan.Security] to the security findings between the applied and the wanted manifests, according to a
// table of sensitive fields (securityrules.go). If applied has no Cluster document, the cluster is new. Fields that every new cluster
// sets, such as its network and images, are then reported only if all of peers have a safer value.
func (p *Plan) ClassifySecurity(applied, wanted Manifests, peers ...Manifests) {
	have := parseManifests(applied)
	want := parseManifests(wanted)

	existing := []parsedManifests{have}
	if have.cluster == nil {
		existing = nil
		for _, peer := range peers {
			existing = append(existing, parseManifests(peer))
		}
	}

	findings := classifyCluster(have, want, existing)
	for _, name := range slices.Sorted(maps.Keys(want.groups)) {
		findings = append(findings, classifyGroup(name, have, want, existing)...)
	}
	if have.cluster != nil {
		findings = append(findings, classifyKeyPairs(p.Changes)...)
	}
	findings = append(findings, classifyLastBastion(have, want)...)
	findings = append(findings, classifyObjects(have.objects, want.objects)...)
	findings = append(findings, classifyKept(p.Kept, have.cluster)...)

	for i, finding := range findings {
		findings[i].Summary = shortenSummary(finding.Summary)
	}

	// Unclassified findings come last, because a pull request comment only has room for the first few.
	slices.SortStableFunc(findings, func(a, b SecurityFinding) int {
		return slices.Index(securityCategories, a.Category) - slices.Index(securityCategories, b.Category)
	})
	p.Security = findings
}

// classifyCluster returns the findings for the Cluster document. A new one is compared with those of the existing clusters.
func classifyCluster(have, want parsedManifests, existing []parsedManifests) []SecurityFinding {
	c := classifier{kind: kindCluster, title: kindCluster, newCluster: have.cluster == nil}
	if have.cluster != nil {
		return c.classifyDocument(have.cluster, want.cluster)
	}

	var peers []peer
	for _, cluster := range existing {
		peers = append(peers, peer{document: cluster.cluster, cluster: cluster})
	}
	return c.classifyNew(want.cluster, peers)
}

// classifyLastBastion returns a finding if the last bastion group is removed. kops then admits sshAccess to every node instead.
func classifyLastBastion(have, want parsedManifests) []SecurityFinding {
	isBastion := func(group map[string]any) bool { return stringAt(group, "spec", "role") == "Bastion" }
	hasBastion := func(m parsedManifests) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(m.groups)), isBastion)
	}

	var sources []string
	for _, source := range asList(valueAt(want.cluster, "spec", "sshAccess")) {
		sources = append(sources, fmt.Sprint(source))
	}
	if !hasBastion(have) || hasBastion(want) || len(sources) == 0 {
		return nil
	}

	return []SecurityFinding{{
		Category: networkAccess,
		Summary:  "Without a bastion, SSH is opened on all nodes to " + printable.JoinFirst(sources, 2, ", "),
		Path:     kindCluster + " spec.sshAccess",
	}}
}

// classifyKeyPairs returns a finding for each SSH key that the changes import.
func classifyKeyPairs(changes []Change) []SecurityFinding {
	var findings []SecurityFinding
	for _, change := range changes {
		key, isKeyPair := change.Want.(topology.KeyPair)
		if !isKeyPair || key.Ownership != topology.Owned {
			continue
		}

		if change.Effect == Create || change.Effect == Replace {
			findings = append(findings, SecurityFinding{
				Category: authentication,
				Summary:  "A new SSH key can log in to the nodes",
				Path:     "SSHCredential",
				After:    key.PublicKey,
			})
		}
	}
	return findings
}

// shortenSummary returns the summary as one line of at most maxSummary characters.
func shortenSummary(summary string) string {
	line := []rune(printable.Line(summary))
	if len(line) <= maxSummary {
		return string(line)
	}
	return string(line[:maxSummary-1]) + "…"
}

// classifyGroup returns the findings for one instance group. A new one is compared with the groups of its role in the existing clusters.
func classifyGroup(name string, have, want parsedManifests, existing []parsedManifests) []SecurityFinding {
	c := classifier{
		kind:       kindGroup,
		title:      kindGroup + " " + name,
		owner:      name,
		newCluster: have.cluster == nil,
		have:       have,
		want:       want,
	}

	group := want.groups[name]
	if before, exists := have.groups[name]; exists {
		return c.classifyDocument(before, group)
	}
	return c.classifyNew(group, listPeerGroups(group, existing))
}

// ClassifyCorrections adds a security finding for each change of the drifted resources that can widen access. A correction edits no
// manifest, but it can undo what an operator has closed during an incident.
func (p *Plan) ClassifyCorrections(drifted []topology.Ref) {
	for _, change := range p.Changes {
		category, controlsAccess := correctionCategories[change.Ref.Kind]
		mayWidenAccess := controlsAccess && change.Want != nil && !change.ChangesOnlyTags()
		if !mayWidenAccess || !slices.Contains(drifted, change.Ref) {
			continue
		}

		p.Security = append(slices.Clip(p.Security), SecurityFinding{
			Category: category,
			Summary:  shortenSummary("Drift is undone in " + change.Ref.String()),
			Path:     change.Ref.String(),
		})
	}
}

// correctionCategories has the category of each kind of resource that decides who may reach a cluster, or what its nodes may do and run.
var correctionCategories = map[topology.Kind]string{
	topology.KindSecurityGroupRule: networkAccess,
	topology.KindRouteTable:        networkAccess,
	topology.KindLoadBalancer:      networkAccess,
	topology.KindClassicELB:        networkAccess,
	topology.KindListener:          networkAccess,
	topology.KindIAMRole:           iamAccess,
	topology.KindInstanceProfile:   iamAccess,
	topology.KindOIDCProvider:      iamAccess,
	topology.KindKeyPair:           authentication,
	topology.KindLaunchTemplate:    codeOnNodes,
	topology.KindStoreFile:         codeOnNodes,
}
