package manifests

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/condition"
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
func (m *Reader) newIndex(listing layout.Listing, expanded []expansion, localName func(string) string) documentIndex {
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

	for _, doc := range m.skippedDocuments(listing) {
		all = append(all, doc)
		if !doc.isSkipped() {
			index.byUnit[doc.unit] = append(index.byUnit[doc.unit], doc)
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

// skippedDocuments returns the documents of the files that are not read. Those of a file that a unit has refused, for example for
// its size, count as the unit's. Otherwise their cluster would seem to be removed, and not to have an error.
func (m *Reader) skippedDocuments(listing layout.Listing) []document {
	refusedBy := map[string]string{}
	for _, unit := range listing.Units {
		for _, file := range unit.Refused {
			refusedBy[file.Path] = unit.Path
		}
	}

	var documents []document
	for _, file := range listing.Skipped {
		for _, id := range m.identifySkipped(file.Data) {
			isTemplate := strings.ContainsAny(id.Name+id.Cluster, "{$") // as in {{ .name }} or $NAME
			if !isTemplate {
				documents = append(documents, document{Identity: id, file: file.Path, unit: refusedBy[file.Path], skipReason: file.Reason})
			}
		}
	}
	return documents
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
		if layout.HasIgnoreMarker(data) {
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

// maxConflicts bounds the report for one unit.
const maxConflicts = 20

// findConflicts returns an error for each document outside the unit that is meant for one of its clusters. duplicates has, by
// cluster, the errors for clusters that another unit describes too.
func (x documentIndex) findConflicts(unit string) (problems []desired.Problem, duplicates map[string]desired.Problem) {
	duplicates = map[string]desired.Problem{}
	for _, cluster := range x.byUnit[unit] {
		if !cluster.isCluster() {
			continue
		}

		if problem, ok := x.findDuplicate(cluster); ok && x.owners[cluster.Name] != unit {
			problems = append(problems, problem)
			duplicates[cluster.Name] = problem
			continue
		}

		for _, doc := range slices.Concat(x.byCluster[cluster.Name], x.orphans) {
			if len(problems) < maxConflicts && x.isStray(doc, cluster) {
				problems = append(problems, x.strayProblem(doc, cluster))
			}
		}
	}
	return problems, duplicates
}

func (x documentIndex) isOwnedElsewhere(cluster, unit string) bool {
	return x.owners[cluster] != "" && x.owners[cluster] != unit
}

// findDuplicate returns an error and true if several units describe the cluster, because it is unclear which one is meant.
func (x documentIndex) findDuplicate(cluster document) (desired.Problem, bool) {
	var units []string
	for _, doc := range x.byCluster[cluster.Name] {
		if !doc.isClusterInUnit() || len(units) == maxConflicts {
			continue
		}
		if unit := x.localName(doc.unit); !slices.Contains(units, unit) {
			units = append(units, unit)
		}
	}
	if len(units) < 2 {
		return desired.Problem{}, false
	}

	slices.Sort(units)
	message := fmt.Sprintf("cluster %s is described in %s; keep one", cluster.Name, strings.Join(units, " and "))
	return errorAt(x.localName(cluster.file), cluster.Line, message), true
}

// isStray reports whether doc is meant for the cluster and is not read with it.
func (x documentIndex) isStray(doc, cluster document) bool {
	if doc.unit == cluster.unit || doc.Kind == kopsspec.KindCluster {
		return false
	}
	if !doc.isSkipped() && doc.Cluster == cluster.Name {
		// A document beside a second Cluster of the name is part of that copy, which is refused.
		return !slices.ContainsFunc(x.byUnit[doc.unit], func(other document) bool {
			return other.isCluster() && other.Name == cluster.Name
		})
	}

	// For other documents the evidence is weaker, so they count only if the cluster's own unit lacks them.
	return mayBelongTo(doc, cluster) && !x.isCopy(doc, cluster) && !x.hasOwnVersion(doc, cluster)
}

// mayBelongTo reports whether doc names the cluster, perhaps with a typo, or names no cluster and is below the cluster's folder.
func mayBelongTo(doc, cluster document) bool {
	switch doc.Cluster {
	case cluster.Name:
		return true
	case "":
		return doc.Name != "" && isBelow(doc.file, path.Dir(cluster.file))
	}
	return kopsspec.IsTypo(doc.Cluster, cluster.Name)
}

// hasOwnVersion reports whether the cluster's unit has a document for it with the kind and name of doc.
func (x documentIndex) hasOwnVersion(doc, cluster document) bool {
	return slices.ContainsFunc(x.byUnit[cluster.unit], func(own document) bool {
		return own.Cluster == cluster.Name && own.Kind == doc.Kind && own.Name == doc.Name
	})
}

// isCopy reports whether doc is part of a skipped copy of the whole cluster, such as a backup. That is so if doc shares a file
// with a skipped Cluster document of that name, or shares a folder with it that does not contain the cluster's own file.
func (x documentIndex) isCopy(doc, cluster document) bool {
	return slices.ContainsFunc(x.byCluster[cluster.Name], func(other document) bool {
		dir := path.Dir(other.file)
		isSkippedCluster := other.isCluster() && other.isSkipped()
		inCopyFolder := isBelow(doc.file, dir) && !isBelow(cluster.file, dir)
		return isSkippedCluster && (other.file == doc.file || inCopyFolder)
	})
}

func isBelow(file, dir string) bool { return dir == "." || strings.HasPrefix(file, dir+"/") }

// strayProblem returns the error for a document that is meant for the cluster but is not read with it.
func (x documentIndex) strayProblem(doc, cluster document) desired.Problem {
	// The kind and the name are not validated, so each is cut to 60 characters.
	what := fmt.Sprintf("%.60s %.60s of cluster %s", cmp.Or(doc.Kind, "document"), doc.Name, cluster.Name)
	if doc.Name == "" {
		what = "a document of cluster " + cluster.Name
	}

	message := fmt.Sprintf("%s is not with its cluster; move it into %s, or delete it", what, x.localName(cluster.unit))
	if doc.isSkipped() {
		const remedy = `keep it in a .yaml file in %s and have that folder read, or delete it, or add the line "# quorate: ignore"`
		message = fmt.Sprintf("%s is not read, because %s; "+remedy, what, doc.skipReason, x.localName(path.Dir(cluster.file)))
	}
	return errorAt(x.localName(doc.file), doc.Line, message)
}

// errorAt returns an error about a whole line of a file.
func errorAt(file string, line int, message string) desired.Problem {
	return desired.Problem{File: file, Line: line, Column: 1, Severity: desired.Error, Message: message}
}
