package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// ClassifySecurity sets [Plan.Security] to the findings of [security.Classify], and to those for the access that the plan's new SSH
// keys give, or that stays with what it keeps.
func (p *Plan) ClassifySecurity(applied, wanted manifest.Set) {
	have := manifest.Parse(applied)
	findings := security.Classify(have, manifest.Parse(wanted))
	if have.Cluster != nil {
		findings = append(findings, classifyKeyPairs(p.Changes)...)
	}
	findings = append(findings, classifyKept(p.Kept, have.Cluster)...)

	for i, finding := range findings {
		findings[i].Summary = security.ShortenSummary(finding.Summary)
	}
	security.Sort(findings)
	p.Security = findings
}

// LocateFindings tells reviewers where to read the values that the findings do not quote. locate gets [security.Finding.Path].
func (p *Plan) LocateFindings(locate func(path string) string) {
	for i, finding := range p.Security {
		if strings.Contains(finding.After, redact.Hidden) {
			p.Security[i].At = locate(finding.Path)
		}
	}
}

// classifyKeyPairs returns a finding for each SSH key that the changes import.
func classifyKeyPairs(changes []Change) []security.Finding {
	var findings []security.Finding
	for _, change := range changes {
		key, isKeyPair := change.Want.(topology.KeyPair)
		if !isKeyPair || key.Ownership != topology.Owned {
			continue
		}

		if change.Effect == Create || change.Effect == Replace {
			findings = append(findings, security.Finding{
				Category: security.Authentication,
				Summary:  "A new SSH key can log in to the nodes",
				Path:     "SSHCredential",
				After:    key.PublicKey,
			})
		}
	}
	return findings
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

		p.Security = append(slices.Clip(p.Security), security.Finding{
			Category: category,
			Summary:  security.ShortenSummary("Drift is undone in " + change.Ref.String()),
			Path:     change.Ref.String(),
		})
	}
}

// correctionCategories has the category of each kind of resource that decides who may reach a cluster, or what its nodes may do and run.
var correctionCategories = map[topology.Kind]string{
	topology.KindSecurityGroupRule: security.NetworkAccess,
	topology.KindRouteTable:        security.NetworkAccess,
	topology.KindLoadBalancer:      security.NetworkAccess,
	topology.KindClassicELB:        security.NetworkAccess,
	topology.KindListener:          security.NetworkAccess,
	topology.KindIAMRole:           security.IAMAccess,
	topology.KindInstanceProfile:   security.IAMAccess,
	topology.KindOIDCProvider:      security.IAMAccess,
	topology.KindKeyPair:           security.Authentication,
	topology.KindLaunchTemplate:    security.CodeOnNodes,
	topology.KindStoreFile:         security.CodeOnNodes,
}

// classifyKept returns a finding for all access that the manifests remove and that stays. applied is the Cluster document in the
// state store.
func classifyKept(all []Kept, applied map[string]any) []security.Finding {
	var findings []security.Finding
	for _, kept := range all {
		// A route is listed until it is deleted, but concerns only the commit that removes it.
		wasRemovedEarlier := kept.Route != "" && !hasAdditionalRoute(applied, kept.Route)
		if kept.Access.Summary != "" && !wasRemovedEarlier {
			findings = append(findings, kept.Access)
		}
	}
	return findings
}

func hasAdditionalRoute(cluster map[string]any, destination string) bool {
	for _, subnet := range yamldoc.AsList(yamldoc.Value(cluster, "spec", "subnets")) {
		for _, route := range yamldoc.AsList(yamldoc.Value(subnet, "additionalRoutes")) {
			if yamldoc.String(route, "cidr") == destination {
				return true
			}
		}
	}
	return false
}
