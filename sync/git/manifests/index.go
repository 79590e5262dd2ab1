package manifests

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// document is a kops document anywhere in a repository. It is either in a unit, the set of files that are read together as a
// cluster's manifests, or in a skipped file, such as a hidden one.
type document struct {
	kopsspec.Identity
	file string
	unit string // path of the unit; empty if the file is skipped
	// skipReason says why a skipped file is not read, as a clause: "it is hidden".
	skipReason string
}

func (d document) isCluster() bool { return d.Kind == kopsspec.KindCluster && d.Name != "" }

func (d document) isSkipped() bool { return d.unit == "" }

// isClusterInUnit reports whether d is a Cluster document in a file that is read rather than skipped.
func (d document) isClusterInUnit() bool { return d.isCluster() && !d.isSkipped() }

// documentIndex finds the documents that are meant for a cluster but are outside its unit.
type documentIndex struct {
	localName func(path string) string
	byUnit    map[string][]document
	// byCluster groups the documents of units and of skipped files by the name of the cluster that they belong to.
	byCluster map[string][]document
	// orphans are the documents, other than Clusters, that name no cluster of the repository.
	orphans []document
	// owners maps a cluster to the path of the unit that the service already manages it from, if that unit still describes the
	// cluster.
	owners map[string]string
}

// newIndex indexes the kops documents of all units and skipped files. expanded has the output of each unit's templates, and
// localName translates paths for messages.
func (m *Reader) newIndex(listing gitrepo.Listing, expanded []expansion, localName func(string) string) documentIndex {
	index := documentIndex{
		localName: localName,
		byUnit:    map[string][]document{},
		byCluster: map[string][]document{},
		owners:    map[string]string{},
	}

	var all []document
	for i, unit := range listing.Units {
		documents := m.templateDocuments(unit, expanded[i])
		for _, file := range unit.Files {
			key := unit.TreeHash + " file " + file.Path // the tree's hash changes with the file's content
			for _, id := range m.identifyCached(key, file.Data) {
				documents = append(documents, document{Identity: id, file: file.Path, unit: unit.Path})
			}
		}
		index.byUnit[unit.Path] = documents
		all = append(all, documents...)
	}

	for _, file := range listing.Skipped {
		for _, id := range m.identifySkipped(file.Data) {
			isTemplate := strings.ContainsAny(id.Name+id.Cluster, "{$") // as in {{ .name }} or $NAME
			if !isTemplate {
				all = append(all, document{Identity: id, file: file.Path, skipReason: file.Reason})
			}
		}
	}

	described := map[string]bool{}
	for _, doc := range all {
		index.byCluster[doc.Cluster] = append(index.byCluster[doc.Cluster], doc)
		described[doc.Cluster] = described[doc.Cluster] || doc.isCluster()
		if doc.isClusterInUnit() && m.Owner != nil && m.Owner(doc.Name) == doc.unit {
			index.owners[doc.Name] = doc.unit
		}
	}

	orphans := slices.DeleteFunc(all, func(doc document) bool { return described[doc.Cluster] || doc.Kind == kopsspec.KindCluster })
	index.orphans = orphans[:min(len(orphans), maxOrphans)]
	return index
}

// maxOrphans bounds the documents that are compared with every cluster.
const maxOrphans = 1000

// identifyCached returns the kind, name and cluster of each document in data, cached under key. The key must change when the
// data does.
func (m *Reader) identifyCached(key string, data []byte) []kopsspec.Identity {
	return m.identities.getOrCompute(key, func() []kopsspec.Identity { return identifyDocuments(data) })
}

// identifySkipped returns the identities of the documents in a skipped file, or none if it has the comment "# quorate:
// ignore".
func (m *Reader) identifySkipped(data []byte) []kopsspec.Identity {
	return m.identities.getOrCompute(fmt.Sprintf("skipped %x", sha256.Sum256(data)), func() []kopsspec.Identity {
		if gitrepo.IgnoreMarker.Match(data) {
			return nil
		}
		return identifyDocuments(data)
	})
}

// identifyDocuments returns the kind, name and cluster of each kops document in data. It returns nil if the parser panics.
func identifyDocuments(data []byte) []kopsspec.Identity {
	// The panic is dropped. For a file in a unit, building the unit reports it. A skipped file is no manifest, so it must not be able
	// to block a cluster merely by being unreadable.
	var bug error
	defer condition.Recover(&bug)
	return kopsspec.Identify(data)
}

// clusterName matches valid cluster names. It keeps hostile text out of the names that are reported for a unit.
var clusterName = regexp.MustCompile(`^[a-z0-9][-a-z0-9.]{0,252}$`)

// clusterNames returns the valid cluster names that a unit's documents mention, sorted.
func (x documentIndex) clusterNames(unit string) []string {
	var names []string
	for _, doc := range x.byUnit[unit] {
		if clusterName.MatchString(doc.Cluster) {
			names = append(names, doc.Cluster)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
