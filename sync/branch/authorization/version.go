package authorization

import (
	"fmt"
	"maps"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// RulesKey stands for quorate.yaml where the name of a cluster is expected. No cluster can have this name.
const RulesKey = "the rules"

// A Version is what one commit says of one cluster, or of the rules. It is zero if the commit has no such cluster, or no quorate.yaml.
type Version struct {
	Cluster desired.Cluster
	// Files are those that Cluster was read from.
	Files []desired.File
	// Rules is the text of a valid quorate.yaml.
	Rules string
}

// FindCluster returns the version of a cluster among the units of a commit. It returns false unless the cluster is there, and valid.
func FindCluster(units map[string]manifests.Unit, name string) (Version, bool) {
	for _, unit := range units {
		for _, cluster := range unit.Clusters {
			if cluster.Name == name && len(unit.Errors()) == 0 && !unit.NotExpanded {
				return Version{Cluster: cluster, Files: unit.Files}, true
			}
		}
	}
	return Version{}, false
}

// ListEdits returns what a reviewer approves: the fields that differ, and a move, because the path selects the environment. A comment
// is no edit.
func ListEdits(from, to Version) []manifest.Edit {
	edits := manifest.Edits(from.manifests(), to.manifests())
	others := manifest.Edit{Old: from.otherFields(), New: to.otherFields()}
	return append(edits, others.Leaves(manifest.Fields)...)
}

// Digest identifies the difference between two versions. It is empty if there is none.
func Digest(from, to Version) string { return manifest.Digest(ListEdits(from, to)...) }

// clusterOrNil returns nil for a version without a cluster.
func (v Version) clusterOrNil() *desired.Cluster {
	if v.Cluster.Name == "" {
		return nil
	}
	return &v.Cluster
}

func (v Version) manifests() manifest.Set {
	if v.Cluster.Name == "" {
		return manifest.Set{}
	}
	return manifest.Set{Documents: v.Cluster.Documents(), Annotations: v.Cluster.Annotations()}
}

// fields returns the value to which the paths of [ListEdits] lead.
func (v Version) fields() map[string]any {
	all := manifest.Parse(v.manifests()).AsMap()
	maps.Copy(all, v.otherFields())
	return all
}

func (v Version) otherFields() map[string]any {
	fields := map[string]any{"file": v.Cluster.File}
	for i, document := range manifest.Decode(v.Rules) {
		fields[fmt.Sprint(rules.File, " ", i)] = document
	}
	return fields
}

// identity differs whenever a cluster's manifests or their path do. It is empty for the zero value.
func (v Version) identity() string {
	if v.Cluster.Name == "" {
		return v.Rules
	}
	return v.Cluster.Digest + " " + v.Cluster.File
}

// parseRules returns the rules of a version, which are none for the zero value.
func (v Version) parseRules() rules.Rules {
	if v.Rules == "" {
		return rules.Rules{}
	}
	parsed, _ := rules.Read([]byte(v.Rules)) // they were valid when they became a version
	return parsed
}
