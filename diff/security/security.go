// Package security finds the edits of a cluster's manifests that a reviewer must see because they can widen access. Start with
// [Classify] and the table in rules.go, which says what is free. Everything else is a finding, also if it is new. defaults.go exempts
// the values that kops uses anyway. exposure.go judges security group rules in AWS instead of manifests.
//
// Where the direction of an edit can be decided, narrowing is harmless. Text that is not plain is a finding and not an error,
// because kops accepts it. Comparing kops's output instead would miss the flags that nodeup builds on the node.
// TestPlainValuesStayInPlace does not run nodeup, so it allows no space, quote or $ in what nodeup reads.
package security

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/redact"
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
	// Before and After are the values as YAML, as far as they are plain. One is empty if the field is added or removed. They come
	// from a pull request: escape them before display.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
	// At is the file and line at which a reviewer finds what they leave out, if anything.
	At string `json:"at,omitempty"`
}

// maxSummary is the maximum length of [Finding.Summary] in characters.
const maxSummary = 100

// The values of [Finding.Category]. A finding tells reviewers that a change to the manifests is security-sensitive. A
// harmless field gives none.
const (
	harmless         = ""
	newCluster       = "new cluster"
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
	newCluster, injection, NetworkAccess, IAMAccess, PrivilegedObject, Authentication, encryption, CodeOnNodes, enforcement, unclassified,
}

// Classify returns the findings between the applied and the wanted manifests, according to [fieldRules]. If have has no Cluster
// document, the cluster is new. The caller shortens the summaries, and sorts the findings.
func Classify(have, want manifest.Parsed) (findings []Finding) {
	// The findings of a new cluster are to list only what its manifests ask for.
	if have.Cluster != nil && len(have.Groups) > 0 {
		have.Groups, want.Groups = withGroupDefaults(have.Groups), withGroupDefaults(want.Groups)
	}

	cluster := classifier{kind: manifest.KindCluster, title: manifest.KindCluster, isNewCluster: have.Cluster == nil, have: have, want: want}
	if cluster.isNewCluster && want.Cluster != nil {
		findings = append(findings, Finding{Category: newCluster, Summary: "The cluster is new", Path: manifest.KindCluster})
	}
	findings = append(findings, cluster.classifyDocument(have.Cluster, want.Cluster)...)

	for _, name := range lists.UnionKeys(have.Groups, want.Groups) {
		group := cluster
		group.kind, group.title, group.owner = manifest.KindGroup, manifest.KindGroup+" "+name, name

		switch before, after := have.Groups[name], want.Groups[name]; {
		case after == nil:
			findings = append(findings, group.classifyRemovedGroup()...)
		case before == nil && !cluster.isNewCluster:
			findings = append(findings, group.classifyNewGroup(after)...)
		default:
			findings = append(findings, group.classifyDocument(before, after)...)
		}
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

// copyFields are those in which a new group may differ from the group that it copies, as far as [fieldRules] accept the edit.
var copyFields = []string{
	"minSize", "maxSize", "rootVolumeSize", "machineType", "mixedInstancesPolicy", "subnets", "zones", "taints", "nodeLabels", "cloudLabels",
}

// classifyNewGroup compares a new group with the existing one that it resembles most. A comparison with several would let an author
// take the access of one group, and leave out its hardening because another has none.
func (c classifier) classifyNewGroup(group map[string]any) []Finding {
	var fewest []Finding
	for i, name := range slices.Sorted(maps.Keys(c.have.Groups)) {
		// The same commit may edit the original.
		original := c.want.Groups[name]
		if original == nil {
			original = c.have.Groups[name]
		}

		findings := c.classifyDocument(original, group)
		specs := manifest.Edit{Path: []string{"spec"}, Old: original["spec"], New: group["spec"]}
		fields, _ := specs.Parts(manifest.Fields)
		for _, field := range fields {
			edit := fieldEdit{classifier: c, Edit: field}
			isReported := slices.ContainsFunc(findings, func(f Finding) bool { return strings.HasPrefix(f.Path, edit.location()) })
			if !isReported && !slices.Contains(copyFields, field.Path[1]) {
				findings = append(findings, edit.newFinding(unclassified, "The new group "+c.owner+" differs from "+name+" in "+field.Path[1]))
			}
		}

		if i == 0 || len(findings) < len(fewest) {
			fewest = findings
		}
	}

	if len(c.have.Groups) == 0 {
		return c.classifyDocument(nil, group)
	}
	return fewest
}

// classifyRemovedGroup returns a finding if the group keeps running. Git then no longer shows what a later commit does to it: one that
// adds it again with maxSize: 0 would look like a new, empty group.
func (c classifier) classifyRemovedGroup() []Finding {
	if yamldoc.String(c.want.Cluster, "metadata", "annotations", "quorate.dev/prune") != "false" {
		return nil
	}
	return []Finding{{Category: enforcement, Summary: "The group " + c.owner + " keeps running outside the manifests", Path: c.title}}
}

// classifyObjects returns a finding for each Kubernetes object among the manifests that is edited. Any of them can configure a program
// that decides on access, as the ConfigMap argocd-rbac-cm does.
func classifyObjects(have, want map[string]map[string]any) (findings []Finding) {
	for _, key := range lists.UnionKeys(have, want) {
		before, after := have[key], want[key]
		title, verb := manifest.Title(after), " is changed"
		switch {
		case reflect.DeepEqual(before, after):
			continue
		case before == nil:
			verb = " is added"
		case after == nil:
			title, verb = manifest.Title(before), " is removed"
		}

		findings = append(findings, Finding{
			Category: PrivilegedObject,
			Summary:  title + verb,
			Path:     title,
			Before:   redact.YAML(nil, before),
			After:    redact.YAML(nil, after),
		})
	}
	return findings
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
