package desired

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// A Copy is the manifests of one cluster in a form that can be stored, so that they can be planned when Git has moved on.
type Copy struct {
	// Documents and Annotations are those of the [Cluster].
	Documents   []string                     `json:"documents"`
	Annotations map[string]map[string]string `json:"annotations,omitempty"`
	// Digest and SpecDigest are those of the original, which may have had fields that kops ignores.
	Digest     string `json:"digest"`
	SpecDigest string `json:"specDigest"`
}

// Copy returns a copy of the manifests.
func (c Cluster) Copy() Copy {
	return Copy{Documents: c.Documents(), Annotations: c.Annotations(), Digest: c.Digest, SpecDigest: c.SpecDigest}
}

// Cluster reads the manifests, and returns false if it cannot. It does not validate them again.
func (c Copy) Cluster() (Cluster, bool) {
	var r report
	file := File{Name: "manifests.yaml", Data: []byte(strings.Join(c.Documents, "\n---\n"))}
	manifests := assembleManifests("", []File{file}, nil, &r)
	if len(manifests) != 1 || slices.ContainsFunc(r.problems, isError) {
		return Cluster{}, false
	}

	m := manifests[0]
	addAnnotations(&m.Metadata, c.Annotations[""])
	for i, group := range m.groups {
		addAnnotations(&m.groups[i].Metadata, c.Annotations[group.Name()])
	}

	cluster := m.toCluster()
	cluster.Digest = c.Digest
	cluster.SpecDigest = c.SpecDigest
	return cluster, true
}

func addAnnotations(metadata *kopsspec.Metadata, added map[string]string) {
	if len(added) > 0 {
		all := maps.Clone(added)
		maps.Copy(all, metadata.Annotations)
		metadata.Annotations = all
	}
}

// WithHeldPools returns the cluster as if Karpenter's groups had drainAndTerminate: false, so that a new addon replaces no node.
func (c Cluster) WithHeldPools() Cluster {
	c.Rolling = maps.Clone(c.Rolling)
	for _, pool := range topology.NodePoolsIn(c.Rolling) {
		settings := c.Rolling[pool]
		settings.Held = true
		c.Rolling[pool] = settings
	}
	return c
}
